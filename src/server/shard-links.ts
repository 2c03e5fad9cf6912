/**
 * Carries a leader's requests to the client ports of other shards, over one connection for each
 * address. With TLS, the other end must have a node certificate.
 */
import type { Socket } from 'node:net';
import { isLoopback } from '../net/dial.js';
import { openNodeSocket, type PeerCredentials } from '../net/peers/node-socket.js';
import type { ShardLinkPort, ShardReply } from '../replica/ports.js';
import { Commands } from '../schema/commands.js';
import { codeName, ErrorCode } from '../schema/errors.js';
import { operationOf } from '../wire/client/encode.js';
import { beginFrame, endFrame, FRAME_HEADER_BYTES, frameBytesAt } from '../wire/client/frame.js';
import { FrameAssembler } from '../wire/client/frame-assembler.js';
import { decodeReplies, type Reply } from '../wire/client/reply-decoder.js';
import { encodeRequest } from '../wire/client/request.js';
import { splitAddress } from '../wire/client/transport.js';
import { OutBuffer } from '../wire/msgpack/out-buffer.js';
import { SHARD_LINK_ANSWER_MS, SHARD_LINK_IDLE_MS } from './limits.js';

const CORRELATION = 1;

function frameOf(syncText: Uint8Array): Uint8Array {
  const out = new OutBuffer();
  const position = beginFrame(out);
  const operation = operationOf(Commands.ShardExchange, { syncText });
  encodeRequest(out, CORRELATION, SHARD_LINK_ANSWER_MS, operation);
  endFrame(out, position, 1);
  return out.take();
}

/** Resolves with the next reply, which may be a notice. */
function nextReply(socket: Socket): Promise<Reply> {
  const assembler = new FrameAssembler(frameBytesAt);
  return new Promise((resolve, reject) => {
    const onClose = (): void => reject(socket.errored ?? new Error('the connection was closed'));
    const onData = (bytes: Buffer): void => {
      assembler.push(bytes);
      if (!assembler.next() && !assembler.broken) return;
      const start = assembler.frameStart + FRAME_HEADER_BYTES;
      const replies = assembler.broken
        ? null
        : decodeReplies(assembler.bytes, start, assembler.frameEnd);
      socket.off('data', onData).off('close', onClose);
      if (replies?.[0]) resolve(replies[0]);
      else reject(new Error('it is not a client port'));
    };
    socket.on('data', onData).on('close', onClose);
  });
}

function resultOf({ code, fields: [text], message, correlation }: Reply): ShardReply {
  if (code === ErrorCode.Ok && text instanceof Uint8Array) return text;
  // A notice comes from the port, which refuses plain text or the certificate.
  return { code: correlation === CORRELATION ? code : null, message: message || codeName(code) };
}

export class ShardLinks implements ShardLinkPort {
  private readonly idle = new Map<
    string,
    { socket: Socket; abort: AbortController; needsTls: boolean }
  >();
  private readonly open = new Set<AbortController>();
  private readonly warnings = new Set<string>();
  private isClosed = false;

  constructor(
    private readonly credentials: () => PeerCredentials,
    private readonly isAuthEnabled: () => boolean,
    private readonly warn: (text: string) => void,
  ) {}

  warnOnce(text: string): void {
    if (!this.warnings.has(text)) this.warn(text);
    this.warnings.add(text);
  }

  ask(address: string, request: Uint8Array, then: (reply: ShardReply) => void): void {
    if (this.isClosed) return;
    void this.exchange(address, request)
      .catch(({ message }: Error): ShardReply => ({ code: null, message }))
      .then((reply) => this.isClosed || then(reply));
  }

  close(): void {
    this.isClosed = true;
    for (const each of this.open) each.abort(new Error('this node is stopping'));
  }

  private async exchange(address: string, request: Uint8Array): Promise<ShardReply> {
    const endpoint = splitAddress(address);
    const credentials = this.credentials();
    // Whoever could pose as that shard could add an administrator here.
    const needsTls =
      credentials.isTlsRequired || (this.isAuthEnabled() && !isLoopback(endpoint.host));
    const kept = this.idle.get(address);
    this.idle.delete(address);
    const reused = kept?.needsTls === needsTls && !kept.socket.destroyed ? kept : undefined;
    if (reused === undefined) kept?.socket.destroy();
    const abort = reused?.abort ?? new AbortController();
    const timer = setTimeout(
      () => abort.abort(new Error('no answer in time')),
      SHARD_LINK_ANSWER_MS,
    );
    try {
      const socket =
        reused?.socket ??
        (await this.dial(address, { ...credentials, isTlsRequired: needsTls }, abort));
      socket.write(frameOf(request));
      const result = resultOf(await nextReply(socket));
      if (result instanceof Uint8Array && !this.idle.has(address)) {
        this.idle.set(address, { socket, abort, needsTls });
      } else socket.destroy();
      return result;
    } catch (error) {
      abort.abort(error);
      this.open.delete(abort);
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }

  private async dial(
    address: string,
    credentials: PeerCredentials,
    abort: AbortController,
  ): Promise<Socket> {
    this.open.add(abort);
    const socket = await openNodeSocket(splitAddress(address), credentials, abort.signal);
    return socket
      .setTimeout(SHARD_LINK_IDLE_MS, () => socket.destroy())
      .once('close', () => {
        this.open.delete(abort);
        if (this.idle.get(address)?.socket === socket) this.idle.delete(address);
      });
  }
}
