/** Bounds the connections of one kind that a node opens for its callers, open or being dialled. */
import type { Socket } from 'node:net';

export const NO_MORE_DIALS = 'this node has reached its limit of connections to other nodes';

export class DialBound {
  /** 0 ≤ count ≤ max. */
  count = 0;

  constructor(readonly max: number) {}

  get isFull(): boolean {
    return this.count >= this.max;
  }

  /** Counts the socket until it closes. Rejects without a dial if the bound is reached. */
  async dial<Result extends Socket | null>(open: () => Promise<Result>): Promise<Result> {
    if (this.isFull) throw new Error(NO_MORE_DIALS);
    this.count += 1;
    const release = (): void => {
      this.count -= 1;
    };
    let socket: Result | null = null;
    try {
      socket = await open();
      return socket;
    } finally {
      if (socket === null || socket.closed) release();
      else socket.once('close', release);
    }
  }
}
