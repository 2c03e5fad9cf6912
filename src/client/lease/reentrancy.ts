/**
 * Which locks the running async context holds: what makes an acquire reentrant when asked for.
 *
 * A context holds a lock only until the handle of its withLock is released, and only for that
 * client. Before Node 24 every enabled AsyncLocalStorage slows every promise of the process, so all
 * clients share one, which is disabled when the last of them is closed.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { AcquirePlan } from '../options.js';
import type { Handle } from './handle.js';

interface Held {
  /** Identifies its client. */
  readonly owner: object;
  readonly handle: Handle;
}

/** The innermost comes first. */
const storage = new AsyncLocalStorage<readonly Held[]>();
const NOTHING: readonly Held[] = [];

/**
 * A lease that was lost or closed still counts, so that entering it reports that. Otherwise a call
 * inside the old work would get a new token, and could write what that work has read.
 */
function isOpen({ handle }: Held): boolean {
  return !handle.isReleased;
}

/** Open clients that have used the storage. */
let users = 0;

export class Reentrancy {
  #state: 'unused' | 'used' | 'closed' = 'unused';

  /** The handle of the innermost running withLock that has one of the plan's names, if any. */
  enclosing({ name, names = [name] }: AcquirePlan): Handle | undefined {
    const hasName = ({ ownedLease }: Handle): boolean => names.some((each) => ownedLease.has(each));
    const found = storage.getStore() ?? NOTHING;
    return found.find((held) => held.owner === this && hasName(held.handle) && isOpen(held))
      ?.handle;
  }

  /** Returns `plan` with the names of all running withLocks that enclose it. */
  withEnclosing(plan: AcquirePlan): AcquirePlan {
    const found = storage.getStore();
    if (found === undefined) return plan;
    const names = found.filter(isOpen).flatMap(({ handle }) => handle.ownedLease.names);
    return { ...plan, enclosing: [...(plan.enclosing ?? []), ...names] };
  }

  /** Runs `work` in a context that has `handle` too. */
  run<Result>(handle: Handle, work: () => Result): Result {
    if (this.#state === 'closed') return work();
    if (this.#state === 'unused') users += 1;
    this.#state = 'used';
    // Work that schedules the next withLock would otherwise keep every earlier lease in memory.
    const inner: Held[] = [{ owner: this, handle }];
    for (const held of storage.getStore() ?? NOTHING) if (isOpen(held)) inner.push(held);
    return storage.run(inner, work);
  }

  close(): void {
    if (this.#state === 'used') users -= 1;
    this.#state = 'closed';
    if (users === 0) storage.disable();
  }
}
