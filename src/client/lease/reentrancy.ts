/**
 * Which locks the running async context holds: what makes an acquire reentrant when asked for.
 *
 * A context holds a lock only inside the work of its withLock, and only for that client. Before
 * Node 24 every enabled AsyncLocalStorage slows every promise of the process, so all clients share
 * one, which is disabled when the last of them is closed.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { badRequest, ErrorCode, HoldfastError } from '../errors.js';
import type { AcquirePlan } from '../options.js';
import type { LeaseTerms } from './lease-terms.js';
import type { OwnedLease } from './owned-lease.js';

interface Held {
  readonly owner: Reentrancy;
  readonly ownedLease: OwnedLease;
}

const storage = new AsyncLocalStorage<readonly Held[]>();
const NOTHING: readonly Held[] = [];
/** Open clients that have used the storage. */
let users = 0;

function covers({ mode, terms }: OwnedLease, asked: LeaseTerms): boolean {
  if (asked.capacity !== terms.capacity || asked.permits > terms.permits) return false;
  return asked.mode === mode || mode === 'exclusive';
}

function modeText({ mode, permits, capacity }: LeaseTerms): string {
  return mode === 'semaphore' ? `${permits} of ${capacity} permits` : mode;
}

export class Reentrancy {
  #state: 'unused' | 'used' | 'closed' = 'unused';

  /**
   * The lease that a reentrant acquire enters again, if any. Throws if that lease was lost, so that
   * the loss is not hidden, and if it does not cover the plan, which would then wait for itself.
   */
  entered({ name, names = [name], terms }: AcquirePlan): OwnedLease | undefined {
    const found = names.map((each) => this.#held(each));
    const ownedLease = found.find((each) => each !== undefined);
    if (ownedLease === undefined) return undefined;
    const { hold, description } = ownedLease;
    if (!hold.isLive) {
      throw hold.error ?? new HoldfastError(ErrorCode.LeaseExpired, { outcome: 'none' });
    }
    const missing = names.find((each) => !ownedLease.has(each));
    if (missing !== undefined) {
      throw badRequest('names', `the ${description} cannot be entered: it lacks ${missing}`);
    }
    if (covers(ownedLease, terms)) return ownedLease;
    const held = modeText({ ...ownedLease.terms, mode: ownedLease.mode });
    const message = `the ${description} is ${held}, which does not cover ${modeText(terms)}`;
    const details = { capacity: ownedLease.terms.capacity };
    throw new HoldfastError(ErrorCode.ModeMismatch, { message, details });
  }

  #held(name: string): OwnedLease | undefined {
    return storage
      .getStore()
      ?.find(
        ({ owner, ownedLease }) =>
          owner === this && ownedLease.has(name) && ownedLease.hold.state !== 'released',
      )?.ownedLease;
  }

  /** Runs `work` in a context that holds `ownedLease` too. */
  run<Result>(ownedLease: OwnedLease, work: () => Result): Result {
    if (this.#state === 'closed') return work();
    if (this.#state === 'unused') users += 1;
    this.#state = 'used';
    // Work that schedules the next withLock would otherwise keep every earlier lease in memory.
    const inner: Held[] = [{ owner: this, ownedLease }];
    for (const held of storage.getStore() ?? NOTHING) {
      const isReleased = held.ownedLease.hold.state === 'released';
      if (!isReleased && !this.#isReplaced(held, ownedLease)) inner.push(held);
    }
    return storage.run(inner, work);
  }

  /** A set stays, because the new lease may not have all its names. */
  #isReplaced({ owner, ownedLease }: Held, inner: OwnedLease): boolean {
    if (owner !== this || !inner.has(ownedLease.name)) return false;
    return ownedLease.names.every((name) => inner.has(name));
  }

  close(): void {
    if (this.#state === 'used') users -= 1;
    this.#state = 'closed';
    if (users === 0) storage.disable();
  }
}
