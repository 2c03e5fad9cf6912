/**
 * What a guard remembers of the tokens that its store has accepted, so that it notices a lost mark.
 * After such a loss an older holder may have written, and what the holder has read is out of date.
 *
 * Invariant: a store that has accepted token N has a mark >= N. Only the lease that relies on a
 * lost mark is refused. A later lease passes, so a store that was emptied on purpose stays usable.
 */
import { ErrorCode, HoldfastError } from '../client/errors.js';
import type { Fence } from './fence.js';
import { REMEMBERED_LOCKS_MAX } from './limits.js';

interface Entry {
  /** The token of the lease that relies on `floor`. */
  token: number;
  isShared: boolean;
  /** The store has confirmed a mark of at least this. floor <= token. */
  floor: number;
}

export class AcceptedTokens {
  #recent = new Map<string, Entry>();
  #earlier = new Map<string, Entry>();

  /** The least value that the higher of the store's two marks must have for this fence, or 0. */
  floorOf({ lock, token, kind }: Required<Fence>): number {
    const entry = this.#entryOf(lock);
    if (entry === undefined) return 0;
    if (entry.isShared && kind === 'exclusive' && token > entry.token) {
      // The first writer after a reader may be that reader's lease, after an upgrade.
      entry.token = token;
      entry.isShared = false;
    }
    return token === entry.token ? entry.floor : 0;
  }

  /** Call it once the store has committed the mark of this fence. */
  remember({ lock, token, kind }: Required<Fence>): void {
    const recent = this.#recent.get(lock);
    // An older holder that passes after a loss must not hide it from the newer one.
    if (token < ((recent ?? this.#earlier.get(lock))?.token ?? 0)) return;
    if (recent !== undefined) {
      recent.token = token;
      recent.isShared = kind === 'shared';
      recent.floor = token;
      return;
    }
    if (this.#recent.size >= REMEMBERED_LOCKS_MAX / 2) {
      this.#earlier = this.#recent;
      this.#recent = new Map();
    }
    this.#recent.set(lock, { token, isShared: kind === 'shared', floor: token });
  }

  #entryOf(lock: string): Entry | undefined {
    return this.#recent.get(lock) ?? this.#earlier.get(lock);
  }
}

/** The error for a store whose higher mark, `found`, is below the `floor` of the fence. */
export function lostMark(
  resource: string,
  { lock }: Fence,
  floor: number,
  found: number,
): HoldfastError {
  const message =
    `${resource} has lost the mark of lock ${lock}, as in a crash, failover or restore: it had ` +
    `accepted token ${floor}, and the mark is now ${found}; nothing was done, and an older ` +
    'holder may have written meanwhile, so acquire the lock anew and read again';
  return new HoldfastError(ErrorCode.Conflict, { message, outcome: 'none' });
}
