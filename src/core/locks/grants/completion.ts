/**
 * The final outcomes of the waits that ended in the current entry. They are copies, because the
 * stored result may be acknowledged and removed in the same entry.
 */
import { Outcome } from '../outcome.js';

export class Completion {
  /** The wait's number: the revision at which it was queued. */
  place = 0;
  /** The number of its session; 0 for none. */
  session = 0;
  /** The slot of the result of its free-form request id; -1 for a sequence. */
  freeResult = -1;
  /** Its sequence, if it has no such id. */
  sequence = 0;
  /** The slots of the locks that it left without a grant. Not set for a grant. */
  locks: readonly number[] = [];
  readonly outcome = new Outcome();
}

/** Records kept for the next entry after one that had very many. */
const COMPLETIONS_KEPT = 4_096;

/** The completions of one entry, in the order in which the waits ended. */
export class CompletionBatch {
  private readonly items: Completion[] = [];
  count = 0;

  clear(): void {
    this.count = 0;
    if (this.items.length > COMPLETIONS_KEPT) this.items.length = COMPLETIONS_KEPT;
  }

  /** Discards the completions read so far, so that their records are reused. */
  drop(): void {
    this.count = 0;
  }

  /** The next record to fill; its outcome is reset. */
  add(place: number): Completion {
    if (this.count === this.items.length) this.items.push(new Completion());
    const completion = this.items[this.count] as Completion;
    this.count += 1;
    completion.place = place;
    completion.outcome.reset();
    return completion;
  }

  at(position: number): Completion {
    return this.items[position] as Completion;
  }
}
