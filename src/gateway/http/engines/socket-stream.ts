/** A stream on a socket for node:http and `ws`. It first delivers what was already read. */
import { Duplex } from 'node:stream';
import type { ByteSocket } from '../../../net/byte-socket.js';
import { originOf, setOrigin } from '../../../net/socket-origin.js';

export class SocketStream extends Duplex {
  private idleTimer: NodeJS.Timeout | undefined;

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

  /** As net.Socket's. node:http ends idle connections with it. */
  setTimeout(ms: number): void {
    clearTimeout(this.idleTimer);
    this.idleTimer = ms === 0 ? undefined : setTimeout(() => this.emit('timeout'), ms).unref();
  }

  /** As net.Socket's. */
  destroySoon(): void {
    this.end(() => this.destroy());
  }

  override _read(): void {
    this.socket.resume();
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    if (this.socket.write(chunk)) done();
    else this.socket.once('drain', done);
  }

  override _writev(parts: { chunk: Buffer }[], done: () => void): void {
    this._write(Buffer.concat(parts.map(({ chunk }) => chunk)), 'buffer', done);
  }

  override _final(done: () => void): void {
    this.socket.once('finish', done).end();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    clearTimeout(this.idleTimer);
    this.socket.destroy();
    done(error);
  }
}

/** The socket that the port has accepted, below any streams. */
export function acceptedSocketOf(socket: ByteSocket): ByteSocket {
  return socket instanceof SocketStream ? acceptedSocketOf(socket.socket) : socket;
}
