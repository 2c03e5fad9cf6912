/**
 * Closes WebSockets that send no acceptable hello, so that callers without credentials cannot use
 * up a node's WebSockets. While many wait, each gets less time.
 */
import { FRAME_TIMEOUT_MS } from '../../../net/limits.js';

const CROWD = 256;
const CROWDED_MS = 1_000;

export interface AwaitsHello {
  readonly isAwaitingHello: boolean;
  close(): void;
}

export class HelloTimeouts {
  /** When each was opened, oldest first. */
  private readonly waiting = new Map<AwaitsHello, number>();
  private timer: NodeJS.Timeout | undefined;

  add(socket: AwaitsHello): void {
    this.waiting.set(socket, performance.now());
    this.timer ??= setInterval(() => this.sweep(), CROWDED_MS / 2).unref();
  }

  private sweep(): void {
    const { waiting } = this;
    for (const socket of waiting.keys()) if (!socket.isAwaitingHello) waiting.delete(socket);
    const nowMs = performance.now();
    for (const [socket, sinceMs] of waiting) {
      if (nowMs - sinceMs < (waiting.size > CROWD ? CROWDED_MS : FRAME_TIMEOUT_MS)) break;
      waiting.delete(socket);
      socket.close();
    }
    if (waiting.size > 0) return;
    clearInterval(this.timer);
    this.timer = undefined;
  }
}
