/**
 * The fast path of Node's engine: serves a connection's simple requests, one at a time, without
 * the streams that node:http creates for each. At the first request that is pipelined, slow to
 * arrive or not simple, it passes the connection to node:http for good.
 */

import type { Acceptor } from '../../../net/acceptor.js';
import type { ByteSocket } from '../../../net/byte-socket.js';
import { HTTP_HEADER_BYTES_MAX, UNREAD_MS_MAX } from '../../../net/limits.js';
import { originOf } from '../../../net/socket-origin.js';
import type { Origin } from '../../../replica/base/origin.js';
import { OutBuffer } from '../../../wire/msgpack/out-buffer.js';
import {
  HTTP_BEHIND_WAIT_BYTES_MAX,
  HTTP_KEEP_ALIVE_MS,
  HTTP_RECEIVE_MS_MAX,
  HTTP_SIMPLE_BYTES_MAX,
  HTTP_SIMPLE_WAIT_MS,
} from '../../limits.js';
import { type Headers, HttpCall, type ResponsePort, SSE_COMMENT } from '../requests/http-call.js';
import type { ConnectionShares } from './connection-shares.js';
import { closesConnection, closingResponse, provesCaller, responseHead } from './response-head.js';
import { parseSimpleRequest } from './simple-request.js';

/** The backlog at which an event stream applies back-pressure. */
export const STREAM_BACKLOG_BYTES = 64 * 1_024;
const REQUEST_TIMEOUT = 408;
const [CR, LF] = [0x0d, 0x0a];
const EMPTY_LINES_BYTES = 8;
const NO_BYTES: Buffer = Buffer.alloc(0);

export interface SimpleHost {
  readonly acceptor: Pick<Acceptor, 'count' | 'drop' | 'hasPlaceFor' | 'onWork'>;
  readonly shares: ConnectionShares;
  /** A connection is in it until it closes or is passed on. */
  readonly connections: Set<SimpleConnection>;
  onCall(call: HttpCall): void;
  /** Gives node:http the paused socket, with the bytes and the end that were read from it. */
  passOn(socket: ByteSocket, unread: Buffer, hasEnded: boolean): void;
}

/** A connection that is `draining` has a response that the caller has not read. */
type Phase = 'new' | 'idle' | 'busy' | 'draining' | 'closing';

export class SimpleConnection implements ResponsePort {
  private phase: Phase = 'new';
  /** The time in this phase, counted from the first sweep that saw it; -1 before that sweep. */
  private phaseMs = -1;
  private readonly origin: Origin;
  private call: HttpCall | null = null;
  private body = NO_BYTES;
  /** Input that belongs to no call yet. */
  private unread = NO_BYTES;
  /** The memory of `unread` once it is too long for a simple request. */
  private joined: OutBuffer | null = null;
  private bodyTimer: NodeJS.Timeout | undefined = undefined;
  private hasEnded = false;
  private closesOnHangUp = false;
  private isProven = false;
  /** What an event stream has written in this tick. */
  private unsent = '';
  private onWritable: (() => void) | null = null;

  constructor(
    private readonly socket: ByteSocket,
    private readonly host: SimpleHost,
  ) {
    this.origin = originOf(socket);
    this.listen('on');
    host.connections.add(this);
  }

  /** Enforces the timeouts that node:http has. It must be called every `intervalMs`. */
  sweep(intervalMs: number): void {
    this.phaseMs = this.phaseMs < 0 ? 0 : this.phaseMs + intervalMs;
    const { phase, phaseMs, socket, host } = this;
    const isUnread = phase === 'closing' || (phase !== 'busy' && socket.writableLength > 0);
    if (phase === 'new' && phaseMs >= HTTP_RECEIVE_MS_MAX) {
      host.acceptor.count(socket, 'timeout');
      socket.write(closingResponse(REQUEST_TIMEOUT));
      this.close();
    } else if (phase === 'idle' && phaseMs >= HTTP_KEEP_ALIVE_MS) socket.destroy();
    else if (isUnread && phaseMs >= UNREAD_MS_MAX) {
      host.acceptor.drop(socket, 'timeout');
    }
  }

  read(onChunk: (chunk: Buffer, isLast: boolean) => void): void {
    onChunk(this.body, true);
  }

  respond(status: number, headers: Headers, body: string | Uint8Array): void {
    const head = responseHead(status, headers, Buffer.byteLength(body));
    if (!this.isProven && provesCaller(this.call?.head.path ?? '', status, headers)) this.prove();
    const whole = typeof body === 'string' ? head + body : Buffer.concat([Buffer.from(head), body]);
    this.finish(whole);
    if (closesConnection(headers)) this.close();
  }

  beginStream(headers: Headers, onWritable: () => void): void {
    this.socket.write(responseHead(200, headers, null));
    this.onWritable = onWritable;
    this.write(SSE_COMMENT);
  }

  closeOnHangUp(): void {
    this.prove();
    this.closesOnHangUp = true;
    if (this.hasEnded) this.abort();
    else this.socket.resume();
  }

  write(text: string): boolean {
    if (this.unsent === '') process.nextTick(() => this.flushStream());
    this.unsent += text;
    return this.unsent.length + this.socket.writableLength < STREAM_BACKLOG_BYTES;
  }

  endStream(): void {
    this.onWritable = null;
    this.finish(`${this.takeChunk()}0\r\n\r\n`);
  }

  abort(): void {
    this.flushStream();
    this.socket.destroy();
  }

  private readonly onData = (chunk: Buffer): void => {
    if (this.phase === 'closing' || this.socket.destroyed) return;
    this.unread = this.unread.length === 0 ? chunk : this.join(chunk);
    // Only a socket that is read shows that a waiting caller has gone.
    if (!this.closesOnHangUp && this.unread.length > HTTP_HEADER_BYTES_MAX) this.socket.pause();
    else if (this.unread.length > HTTP_BEHIND_WAIT_BYTES_MAX) this.abort();
    this.serveNext();
  };

  private readonly onEnd = (): void => {
    this.hasEnded = true;
    if (this.closesOnHangUp) this.abort();
    else this.serveNext();
  };

  private readonly onDrain = (): void => {
    this.onWritable?.();
    if (this.phase !== 'draining') return;
    this.enter('idle');
    this.serveNext();
  };

  private readonly onClose = (): void => {
    this.leave();
    this.call?.disconnected();
  };

  private listen(method: 'on' | 'off'): void {
    this.socket[method]('data', this.onData)[method]('end', this.onEnd);
    this.socket[method]('drain', this.onDrain)[method]('close', this.onClose);
  }

  private join(chunk: Buffer): Buffer {
    const { unread } = this;
    const length = unread.length + chunk.length;
    // A head and its body are cheapest to copy. A long input must not be copied for each chunk.
    if (length <= HTTP_SIMPLE_BYTES_MAX) return Buffer.concat([unread, chunk]);
    const added = this.joined === null ? Buffer.concat([unread, chunk]) : chunk;
    this.joined ??= new OutBuffer();
    this.joined.reserve(added.length);
    this.joined.bytes.set(added, this.joined.length);
    this.joined.length = length;
    return Buffer.from(this.joined.bytes.buffer, 0, length);
  }

  private enter(phase: Phase): void {
    this.phase = phase;
    this.phaseMs = -1;
  }

  private serveNext(): void {
    const { phase, unread, hasEnded } = this;
    if ((phase !== 'new' && phase !== 'idle') || !this.socket.writable) return;
    // RFC 9112 §2.2: some clients send an empty line after a body.
    if (unread.length <= EMPTY_LINES_BYTES && unread.every((byte) => byte === CR || byte === LF)) {
      this.unread = NO_BYTES;
      if (hasEnded) this.close();
      return;
    }
    const request = parseSimpleRequest(unread, this.origin);
    if (request === null || hasEnded) this.passOn();
    else if (unread.length < request.bodyStart + request.head.contentLength) {
      // Some clients send the head and the body in two writes.
      this.bodyTimer ??= setTimeout(() => this.passOn(), HTTP_SIMPLE_WAIT_MS);
    } else {
      clearTimeout(this.bodyTimer);
      this.bodyTimer = undefined;
      this.body = request.head.contentLength === 0 ? NO_BYTES : unread.subarray(request.bodyStart);
      this.unread = NO_BYTES;
      this.enter('busy');
      if (!this.isProven) request.head.lacksPlace = !this.host.acceptor.hasPlaceFor(this.socket);
      this.call = new HttpCall(request.head, this);
      this.host.onCall(this.call);
    }
  }

  /** Writes the last bytes of a response. */
  private finish(last: string | Uint8Array): void {
    this.host.acceptor.onWork();
    this.call = null;
    this.body = NO_BYTES;
    this.closesOnHangUp = false;
    this.enter(this.socket.write(last) ? 'idle' : 'draining');
    // A response is written inside the replica's turn, where no request may begin.
    if (this.hasEnded || this.unread.length > 0) process.nextTick(() => this.serveNext());
  }

  private takeChunk(): string {
    const { unsent } = this;
    this.unsent = '';
    return unsent === '' ? '' : `${Buffer.byteLength(unsent).toString(16)}\r\n${unsent}\r\n`;
  }

  private flushStream(): void {
    this.host.acceptor.onWork();
    if (this.unsent !== '' && this.socket.write(this.takeChunk())) this.onWritable?.();
  }

  private prove(): void {
    this.isProven = this.host.shares.prove(this.socket, this.call?.head.identity ?? null);
  }

  private close(): void {
    const { socket } = this;
    this.enter('closing');
    socket.once('finish', () => socket.destroy());
    socket.end();
  }

  private passOn(): void {
    if (!this.socket.writable) return;
    this.leave();
    this.socket.pause();
    this.host.passOn(this.socket, this.unread, this.hasEnded);
  }

  private leave(): void {
    this.enter('closing');
    clearTimeout(this.bodyTimer);
    this.listen('off');
    this.host.connections.delete(this);
  }
}
