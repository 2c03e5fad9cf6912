/**
 * Holds refused connections until their first request has arrived, for a protocol whose refusal
 * depends on the request. Their number, time and bytes are bounded.
 */
import type { Socket } from 'node:net';
import { HTTP_HEADER_BYTES_MAX, REFUSED_WAIT_MS, REFUSED_WAITING_MAX } from './limits.js';

const HEAD_END = '\r\n\r\n';

export class LateFarewells {
  /** Oldest first. */
  private readonly waiting = new Set<Socket>();

  constructor(private readonly waitingMax = REFUSED_WAITING_MAX) {}

  /** Sends `farewell` of the HTTP request head, or of what has arrived in time, and closes. */
  add(socket: Socket, farewell: (head: string) => Uint8Array | string): void {
    const [oldest] = this.waiting;
    if (
      oldest !== undefined &&
      this.waiting.size >= Math.min(this.waitingMax, REFUSED_WAITING_MAX)
    ) {
      this.waiting.delete(oldest);
      oldest.destroy();
    }
    let head = '';
    const finish = (): void => {
      if (!socket.writable) return;
      socket.write(farewell(head));
      socket.destroySoon();
    };
    const timer = setTimeout(finish, REFUSED_WAIT_MS);
    this.waiting.add(socket);
    socket.on('data', (bytes: Buffer) => {
      if (!socket.writable) return;
      head += bytes.toString('latin1');
      if (head.includes(HEAD_END) || head.length >= HTTP_HEADER_BYTES_MAX) finish();
    });
    socket.once('end', finish);
    socket.once('close', () => {
      clearTimeout(timer);
      this.waiting.delete(socket);
    });
  }

  close(): void {
    for (const socket of this.waiting) socket.destroy();
  }
}
