/**
 * A FIFO queue of idle virtual clients, preallocated for all of them. A client is queued at most
 * once.
 */
import type { VirtualClient } from './fleet.js';

export class ClientRing {
  count = 0;
  private readonly virtualClients: (VirtualClient | null)[];
  private head = 0;

  constructor(capacity: number) {
    this.virtualClients = new Array<VirtualClient | null>(capacity).fill(null);
  }

  push(virtualClient: VirtualClient): void {
    if (this.count === this.virtualClients.length)
      throw new Error('a virtual client is queued twice');
    let at = this.head + this.count;
    if (at >= this.virtualClients.length) at -= this.virtualClients.length;
    this.virtualClients[at] = virtualClient;
    this.count += 1;
  }

  /** The one that take() would return. */
  peek(): VirtualClient | null {
    return this.virtualClients[this.head] ?? null;
  }

  /** The oldest, null when there is none. */
  take(): VirtualClient | null {
    if (this.count === 0) return null;
    const virtualClient = this.virtualClients[this.head] as VirtualClient;
    this.virtualClients[this.head] = null;
    this.head = this.head + 1 === this.virtualClients.length ? 0 : this.head + 1;
    this.count -= 1;
    return virtualClient;
  }
}
