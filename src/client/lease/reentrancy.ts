/**
 * Which locks the running async context holds: what makes an acquire reentrant when asked for.
 *
 * A context holds a lock only until the handle of its withLock is released, and only for that
 * client. Before Node 24 every enabled AsyncLocalStorage slows every promise of the process, so all
 * clients share one, which is disabled when the last of them is closed.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { ignore } from '../mark-handled.js';
import type { AcquirePlan } from '../options.js';
import type { Deferred } from '../results.js';
import type { Handle } from './handle.js';

interface Held {
  /** Identifies its client. */
  readonly owner: object;
  readonly handle: Handle;
  /** False for the handle of a reentrant acquire, which only orders the calls that follow it. */
  readonly isBlock: boolean;
}

/** The handles that enclose a reentrant acquire. */
export interface Enclosing {
  /** The handle of the innermost running withLock. */
  readonly block: Handle;
  /** `block`, or the handle of an earlier reentrant acquire that the caller made inside it. */
  readonly parent: Handle;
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

/** Work that schedules the next withLock would otherwise keep every earlier lease in memory. */
function contextWith(innermost: Held): Held[] {
  const inner = [innermost];
  for (const held of storage.getStore() ?? NOTHING) if (isOpen(held)) inner.push(held);
  return inner;
}

/** Open clients that have used the storage. */
let users = 0;

export class Reentrancy {
  #state: 'unused' | 'used' | 'closed' = 'unused';
  /** Set only while the caller of a reentrant acquire runs from its await to the next one. */
  #resumed: Handle | undefined;

  /** Undefined unless a running withLock has one of the plan's names. */
  enclosing({ name, names = [name] }: AcquirePlan): Enclosing | undefined {
    const hasName = ({ ownedLease }: Handle): boolean => names.some((each) => ownedLease.has(each));
    this.#follow();
    const found = storage.getStore() ?? NOTHING;
    const own = found.filter((held) => held.owner === this && hasName(held.handle) && isOpen(held));
    const block = own.find(({ isBlock }) => isBlock)?.handle;
    if (block === undefined) return undefined;
    const parent = own.find(({ handle }) => handle.ownedLease === block.ownedLease) as Held;
    return { block, parent: parent.handle };
  }

  /** Returns `plan` with the names of all running withLocks that enclose it. */
  withEnclosing(plan: AcquirePlan): AcquirePlan {
    this.#follow();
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
    return storage.run(contextWith({ owner: this, handle, isBlock: true }), work);
  }

  /**
   * Returns the function that resolves `result` of a reentrant acquire. The code that follows the
   * acquire then counts as inside `handle`, if it uses the lease or the client before it awaits.
   *
   * The acquire itself cannot set that context. It runs before its caller's first await, so the
   * context would also reach the caller's caller, whose next concurrent call would skip its turn.
   */
  deliverer<Value extends AsyncDisposable>(
    handle: Handle,
    result: Deferred<Value>,
  ): (lease: Value) => void {
    const resume = (resumed: Handle | undefined) => (): void => {
      this.#resumed = resumed;
    };
    // Reactions run in order, so the caller's comes between these two, and no other code does.
    result.promise.then(resume(handle), ignore);
    const resolve = (lease: Value): void => {
      result.resolve(lease);
      void Promise.resolve().then(resume(undefined));
    };
    handle.onRead = () => this.#follow();
    return (lease) => {
      const dispose = lease[Symbol.asyncDispose];
      const get = (): typeof dispose => {
        this.#follow();
        return dispose;
      };
      Object.defineProperty(lease, Symbol.asyncDispose, { get, configurable: true });
      void Promise.resolve(lease).then(resolve);
    };
  }

  #follow(): void {
    const handle = this.#resumed;
    if (handle === undefined || this.#state === 'closed') return;
    this.#resumed = undefined;
    storage.enterWith(contextWith({ owner: this, handle, isBlock: false }));
  }

  close(): void {
    if (this.#state === 'used') users -= 1;
    this.#state = 'closed';
    if (users === 0) storage.disable();
  }
}
