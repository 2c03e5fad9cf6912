/**
 * Which locks the running async context holds: what makes an acquire reentrant when asked for.
 *
 * A context holds a lock only inside the work of its withLock, and only for that client. Before
 * Node 24 every enabled AsyncLocalStorage slows every promise of the process, so all clients share
 * one, which is disabled when the last of them is closed.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { OwnedLease } from './owned-lease.js';

interface Held {
  readonly owner: Reentrancy;
  readonly ownedLease: OwnedLease;
}

const storage = new AsyncLocalStorage<readonly Held[]>();
const NOTHING: readonly Held[] = [];
/** Open clients that have used the storage. */
let users = 0;

export class Reentrancy {
  #state: 'unused' | 'used' | 'closed' = 'unused';

  /**
   * What the running context holds of `name`, or undefined. A hold that was lost is still found, so
   * that entering again fails instead of hiding the loss; one that was released is not.
   */
  held(name: string): OwnedLease | undefined {
    const ownedLease = storage.getStore()?.find((held) => this.#isOwn(held, name))?.ownedLease;
    return ownedLease?.hold.state === 'released' ? undefined : ownedLease;
  }

  /** Runs `work` in a context that holds `ownership` too. */
  run<Result>(ownedLease: OwnedLease, work: () => Result): Result {
    if (this.#state === 'closed') return work();
    if (this.#state === 'unused') users += 1;
    this.#state = 'used';
    // Work that schedules the next withLock would otherwise keep every earlier lease in memory.
    const inner: Held[] = [{ owner: this, ownedLease }];
    for (const held of storage.getStore() ?? NOTHING) {
      const isReleased = held.ownedLease.hold.state === 'released';
      if (!isReleased && !this.#isOwn(held, ownedLease.name)) inner.push(held);
    }
    return storage.run(inner, work);
  }

  #isOwn({ owner, ownedLease }: Held, name: string): boolean {
    return owner === this && ownedLease.name === name;
  }

  close(): void {
    if (this.#state === 'used') users -= 1;
    this.#state = 'closed';
    if (users === 0) storage.disable();
  }
}
