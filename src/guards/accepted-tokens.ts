/**
 * What a guard remembers of the tokens that its store has accepted, so that it notices a lost mark.
 * After such a loss an older holder may have written, and what the holder has read is out of date.
 *
 * Invariant: a store that has accepted token N has a mark >= N. Only the lease that relies on a
 * lost mark is refused. A later lease passes, so a store that was emptied on purpose stays usable.
 */
import { ErrorCode, HoldfastError } from '../client/errors.js';
import type { Fence } from './fence.js';
import { LockRecords } from './lock-records.js';

/** Stored in place of the writer's token while the last accepted token was a reader's. */
const ANY_WRITER = -1;

export class AcceptedTokens {
  /** For each lock, the highest confirmed token and the token of the writer that relies on it. */
  readonly #records = new LockRecords();

  /** The least value that the higher of the store's two marks must have for this fence, or 0. */
  floorOf({ lock, token, kind }: Required<Fence>): number {
    const [floor, writer] = this.#records.get(lock);
    if (writer === ANY_WRITER && kind === 'exclusive' && token > floor) {
      // The first writer after a reader may be that reader's lease, after an upgrade.
      this.#records.set(lock, floor, token);
      return floor;
    }
    return token === floor || token === writer ? floor : 0;
  }

  /** Call it once the store has committed the mark of this fence. */
  remember({ lock, token, kind }: Required<Fence>): void {
    const [floor, writer] = this.#records.get(lock);
    // Never lower the record: if token 5 passes after mark 7 was lost, 7 must still see the loss.
    if (token < floor || token < writer) return;
    this.#records.set(lock, token, kind === 'shared' ? ANY_WRITER : token);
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
