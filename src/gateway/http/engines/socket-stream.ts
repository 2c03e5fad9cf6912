/**
 * A stream on a socket for node:http and `ws`. It first delivers what was already read. It emits
 * `unread` if the socket still has a backlog UNREAD_MS_MAX after the last response.
 */

import { Duplex } from 'node:stream';
import type { ByteSocket } from '../../../net/byte-socket.js';
import { UNREAD_MS_MAX } from '../../../net/limits.js';
import { originOf, setOrigin } from '../../../net/socket-origin.js';

export class SocketStream extends Duplex {
  /** The write under way, which this stream and its socket both count. */
  private writingBytes = 0;
  private idleTimer: NodeJS.Timeout | undefined;
  private unreadTimer: NodeJS.Timeout | undefined;

  constructor(
    readonly socket: ByteSocket,
    unread: Buffer,
    hasEnded = false,
  ) {
    super();
    setOrigin(this, originOf(socket));
    this.push(unread);
    if (hasEnded) this.push(null);
    socket.on('data', (chunk: Buffer) => {
      this.idleTimer?.refresh();
      if (!this.push(chunk)) socket.pause();
    });
    socket.on('end', () => this.push(null)).on('close', () => this.destroy());
  }

  /** What to add to `writableLength` for all the bytes that the kernel has not taken. */
  get bytesBelow(): number {
    return this.socket.writableLength - this.writingBytes;
  }

  /** As net.Socket's. node:http ends idle connections with it. */
  setTimeout(ms: number): void {
    clearTimeout(this.idleTimer);
    clearTimeout(this.unreadTimer);
    this.idleTimer = ms === 0 ? undefined : setTimeout(() => this.emit('timeout'), ms).unref();
    if (ms > 0) this.expectReading();
  }

  /** As net.Socket's. */
  destroySoon(): void {
    this.end(() => this.destroy());
  }

  override _read(): void {
    this.socket.resume();
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    if (this.socket.write(chunk)) {
      done();
      return;
    }
    this.writingBytes = chunk.length;
    this.socket.once('drain', () => {
      this.writingBytes = 0;
      done();
    });
  }

  override _writev(parts: { chunk: Buffer }[], done: () => void): void {
    this._write(Buffer.concat(parts.map(({ chunk }) => chunk)), 'buffer', done);
  }

  override _final(done: () => void): void {
    this.socket.once('finish', done).end();
    this.expectReading();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    clearTimeout(this.idleTimer);
    clearTimeout(this.unreadTimer);
    this.socket.destroy();
    done(error);
  }

  private expectReading(): void {
    clearTimeout(this.unreadTimer);
    const check = (): boolean => this.socket.writableLength > 0 && this.emit('unread');
    this.unreadTimer = setTimeout(check, UNREAD_MS_MAX).unref();
  }
}

/** The socket that the port has accepted, below any streams. */
export function acceptedSocketOf(socket: ByteSocket): ByteSocket {
  return socket instanceof SocketStream ? acceptedSocketOf(socket.socket) : socket;
}
