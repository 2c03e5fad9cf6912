/**
 * A connection to one node that sends raw operations and returns every reply, refusals included. It
 * does not retry, because the client library's retries would hide what the node answered.
 */
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { CommandKind } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import {
  beginFrame,
  endFrame,
  FRAME_HEADER_BYTES,
  FRAME_VERSION,
  frameBytesAt,
} from '../../../src/wire/client/frame.js';
import { FrameAssembler } from '../../../src/wire/client/frame-assembler.js';
import { decodeReplies, type Reply } from '../../../src/wire/client/reply-decoder.js';
import { encodeRequest } from '../../../src/wire/client/request.js';
import { type Endpoint, parseEndpoint } from '../../../src/wire/client/transport.js';
import { OutBuffer } from '../../../src/wire/msgpack/out-buffer.js';
import type { PackValue } from '../../../src/wire/msgpack/writer.js';

/** A request that is under way. Both reject when the connection ends first. */
export interface RawRequest {
  /** The first reply: Queued, or the final one. */
  readonly first: Promise<Reply>;
  /** The final reply, whatever its code. */
  readonly final: Promise<Reply>;
}

interface Waiting {
  onFirst(reply: Reply): void;
  onFinal(reply: Reply): void;
  onEnd(error: Error): void;
}

/** For a cluster with TLS and authentication. The caller also says that it can follow shards. */
export interface Login {
  readonly ca: string;
  readonly token: string;
}

const DEADLINE_DEFAULT_MS = 30_000;
const VERSION_WITH_SHARDS = 2;

/** Reads `host:port`. */
export function endpointOf(text: string): Endpoint {
  const endpoint = parseEndpoint(text);
  if (endpoint === null) throw new Error(`endpoint is ${text}, wanted host:port`);
  return endpoint;
}

export class RawConnection {
  /** Replies with correlation 0. */
  readonly notices: Reply[] = [];
  isRelayed = false;
  private readonly socket: Socket;
  private readonly assembler = new FrameAssembler(frameBytesAt);
  private readonly waiting = new Map<number, Waiting>();
  private correlation = 0;
  private endedBy: Error | null = null;

  private constructor(endpoint: Endpoint, login: Login | undefined) {
    this.socket = login ? connectTls({ ...endpoint, ca: login.ca }) : connect(endpoint);
    this.socket.setNoDelay();
    this.socket.on('data', (bytes: Buffer) => this.onBytes(bytes));
    this.socket.on('error', (error) => this.end(error));
    this.socket.on('close', () => this.end(new Error('the connection was closed')));
  }

  /** Connects to `host:port` and says hello. Rejects when the node is not reached. */
  static async open(endpoint: string, login?: Login, asksForRelay = false): Promise<RawConnection> {
    const connection = new RawConnection(endpointOf(endpoint), login);
    const [version, token] = login ? [VERSION_WITH_SHARDS, login.token] : [FRAME_VERSION, null];
    const greet = () => connection.call([CommandKind.Hello, version, 'acceptance', token]);
    let hello = await greet();
    if (asksForRelay && (await connection.call([CommandKind.Relay])).code === ErrorCode.Ok) {
      const [, , nodeId] = hello.fields;
      hello = await greet();
      connection.isRelayed = hello.fields[2] !== nodeId;
    }
    if (hello.code === ErrorCode.Ok) return connection;
    connection.close();
    throw new Error(`hello was answered ${hello.code}`);
  }

  /** Sends one operation. `deadlineMs` is the time that the node is told it has. */
  request(operation: readonly PackValue[], deadlineMs = DEADLINE_DEFAULT_MS): RawRequest {
    this.correlation += 1;
    const { correlation } = this;
    let waiting: Waiting | undefined;
    const final = new Promise<Reply>((onFinal, rejectFinal) => {
      waiting = { onFirst: () => undefined, onFinal, onEnd: rejectFinal };
    });
    const first = new Promise<Reply>((onFirst, rejectFirst) => {
      const { onFinal, onEnd } = waiting as Waiting;
      const end = (error: Error): void => {
        rejectFirst(error);
        onEnd(error);
      };
      this.waiting.set(correlation, { onFirst, onFinal, onEnd: end });
    });
    // A test may look at one of the two only.
    first.catch(() => undefined);
    final.catch(() => undefined);
    if (this.endedBy === null) this.socket.write(this.frameOf(operation, deadlineMs));
    else this.waiting.get(correlation)?.onEnd(this.endedBy);
    return { first, final };
  }

  /** Sends one operation; resolves with its final reply. */
  call(operation: readonly PackValue[], deadlineMs = DEADLINE_DEFAULT_MS): Promise<Reply> {
    return this.request(operation, deadlineMs).final;
  }

  /** Sends the first bytes of an operation's frame, as many as `keep` says, and hangs up. */
  cut(operation: readonly PackValue[], keep: (frameBytes: number) => number): void {
    this.correlation += 1;
    const frame = this.frameOf(operation, DEADLINE_DEFAULT_MS);
    this.socket.write(frame.subarray(0, keep(frame.length)), () => this.close());
    this.end(new Error('the connection was cut within a frame'));
  }

  get isOpen(): boolean {
    return this.endedBy === null;
  }

  close(): void {
    this.socket.destroy();
  }

  private frameOf(operation: readonly PackValue[], deadlineMs: number): Uint8Array {
    const out = new OutBuffer();
    const position = beginFrame(out);
    encodeRequest(out, this.correlation, deadlineMs, operation);
    endFrame(out, position, 1);
    return out.take();
  }

  private onBytes(bytes: Uint8Array): void {
    const { assembler } = this;
    assembler.push(bytes);
    while (assembler.next()) {
      const start = assembler.frameStart + FRAME_HEADER_BYTES;
      const replies = decodeReplies(assembler.bytes, start, assembler.frameEnd);
      if (replies === null) throw new Error('a node sent a frame that cannot be read');
      for (const reply of replies) this.onReply(reply);
    }
    if (assembler.broken) throw new Error('a node sent a frame of an impossible length');
  }

  private onReply(reply: Reply): void {
    const waiting = this.waiting.get(reply.correlation);
    if (waiting === undefined) {
      this.notices.push(reply);
      return;
    }
    waiting.onFirst(reply);
    if (reply.code === ErrorCode.Queued) return;
    this.waiting.delete(reply.correlation);
    waiting.onFinal(reply);
  }

  private end(error: Error): void {
    if (this.endedBy !== null) return;
    this.endedBy = error;
    for (const waiting of this.waiting.values()) waiting.onEnd(error);
    this.waiting.clear();
  }
}
