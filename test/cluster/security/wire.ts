/** A client of the binary protocol, over TCP or WebSocket, that sends any operation as it is. */
import net from 'node:net';
import tls from 'node:tls';
import { WebSocket } from 'ws';
import { Commands } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { beginFrame, endFrame } from '../../../src/wire/client/frame.js';
import { decodeReplies, type Reply } from '../../../src/wire/client/reply-decoder.js';
import { encodeRequest } from '../../../src/wire/client/request.js';
import { parseEndpoint } from '../../../src/wire/client/transport.js';
import { OutBuffer } from '../../../src/wire/msgpack/out-buffer.js';
import type { PackValue } from '../../../src/wire/msgpack/writer.js';
import { waitFor } from '../harness/wait-for.js';

const DEADLINE_MS = 60_000;

/** Returns a function that takes the bytes of a connection, and calls `onReply` for each reply. */
export function replyReader(onReply: (reply: Reply) => void): (bytes: Uint8Array) => void {
  let unread = Buffer.alloc(0);
  return (bytes) => {
    unread = Buffer.concat([unread, bytes]);
    while (unread.length >= 4 && unread.length >= 4 + unread.readUInt32BE(0)) {
      const end = 4 + unread.readUInt32BE(0);
      for (const reply of decodeReplies(unread, 4, end) ?? []) onReply(reply);
      unread = unread.subarray(end);
    }
  };
}

export class Wire {
  /** Every reply, also the later ones of a watch, and notices. */
  readonly replies: Reply[] = [];
  isClosed = false;
  private readonly waiting = new Map<number, (reply: Reply) => void>();
  private lastCorrelation = 0;

  private constructor(
    private readonly write: (bytes: Uint8Array) => void,
    readonly close: () => void,
  ) {}

  /** With `ca`, over TLS. */
  static tcp(endpoint: string, ca?: string, pair: tls.SecureContextOptions = {}): Wire {
    const address = { ...parseEndpoint(endpoint)!, noDelay: true };
    const socket: net.Socket =
      ca === undefined ? net.connect(address) : tls.connect({ ...address, ...pair, ca });
    const wire = new Wire(
      (bytes) => socket.write(bytes),
      () => socket.destroy(),
    );
    socket.on('data', (bytes) => wire.take(bytes)).on('error', () => undefined);
    socket.on('close', () => wire.onClose());
    return wire;
  }

  /** Resolves with the status if the upgrade is refused. */
  static async webSocket(url: string, headers: Record<string, string> = {}, pem = {}) {
    const socket = new WebSocket(`${url.replace('http', 'ws')}/v1/ws`, { ...pem, headers });
    const wire = new Wire(
      (bytes) => socket.send(bytes),
      () => socket.terminate(),
    );
    socket.on('message', (bytes) => wire.take(bytes as Buffer)).on('close', () => wire.onClose());
    const status = await upgradeStatus(socket);
    return status === 101 ? wire : status;
  }

  hello(token: string | null, more = {}): Promise<Reply> {
    return this.call(operationOf(Commands.Hello, { versionMax: 1, credential: token, ...more }));
  }

  /**
   * Asks a follower to pass this connection on, and resolves with its verdict. NOT_LEADER is no
   * verdict: it means that the leader took over two seconds to accept, as on a busy machine.
   */
  relay(): Promise<Reply> {
    return waitFor('a relay', async () => {
      const reply = await this.call(operationOf(Commands.Relay, {}));
      return reply.code === ErrorCode.NotLeader ? null : reply;
    });
  }

  /** Resolves with the first reply; with UNAUTHENTICATED if the node closes the connection. */
  call(operation: readonly PackValue[]): Promise<Reply> {
    this.lastCorrelation += 1;
    const out = new OutBuffer();
    const position = beginFrame(out);
    encodeRequest(out, this.lastCorrelation, DEADLINE_MS, operation);
    endFrame(out, position, 1);
    const reply = new Promise<Reply>((resolve) => this.waiting.set(this.lastCorrelation, resolve));
    if (this.isClosed) this.onClose();
    else this.write(out.take());
    return reply;
  }

  private onClose(): void {
    this.isClosed = true;
    const last = this.replies.findLast(({ code }) => code === ErrorCode.Unauthenticated);
    for (const resolve of this.waiting.values()) resolve(last ?? ({ code: -1 } as Reply));
    this.waiting.clear();
  }

  private readonly take = replyReader((reply) => {
    this.replies.push(reply);
    this.waiting.get(reply.correlation)?.(reply);
    this.waiting.delete(reply.correlation);
  });
}

/** 101, or the status with which the upgrade was refused. */
export function upgradeStatus(socket: WebSocket): Promise<number> {
  return new Promise((resolve) => {
    socket.on('error', () => resolve(0));
    socket.once('open', () => resolve(101));
    socket.once('unexpected-response', (request, response) => {
      resolve(response.statusCode ?? 0);
      request.destroy();
    });
  });
}
