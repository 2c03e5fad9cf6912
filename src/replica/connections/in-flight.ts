/** Counts the operations that were admitted and are not applied yet, by what they may add. */

export const Tally = {
  Operations: 0,
  Acquires: 1,
  Waits: 2,
  Sessions: 3,
  FreeResults: 4,
  SessionResults: 5,
  /** The estimated cost of the operations that cost more than 1. */
  Work: 6,
  /** The memory that the operations may add. */
  Bytes: 7,
  Disables: 8,
  Enables: 9,
} as const;
export type Tally = (typeof Tally)[keyof typeof Tally];

const TALLIES = 10;
const ZEROS: readonly number[] = Array.from({ length: TALLIES }, () => 0);

interface EntryTallies {
  readonly index: number;
  readonly counts: number[];
}

export class InFlight {
  private readonly totals = ZEROS.slice();
  /** The entries are in the order in which they were opened. */
  private readonly entries: EntryTallies[] = [];

  get isEmpty(): boolean {
    return this.entries.length === 0;
  }

  count(tally: Tally): number {
    return this.totals[tally] as number;
  }

  /**
   * Counts an operation of the entry at `index`. Bit t of `tallies` stands for Tally t. An acquire
   * and its wait count once for each of its `names`.
   */
  add(index: number, tallies: number, names = 1, bytes = 0): void {
    const { entries, totals } = this;
    let last = entries.length === 0 ? undefined : entries[entries.length - 1];
    if (last === undefined || last.index !== index) {
      last = { index, counts: ZEROS.slice() };
      entries.push(last);
    }
    const { counts } = last;
    counts[Tally.Bytes] = (counts[Tally.Bytes] as number) + bytes;
    totals[Tally.Bytes] = (totals[Tally.Bytes] as number) + bytes;
    for (let left = tallies; left !== 0; left &= left - 1) {
      const tally = 31 - Math.clz32(left & -left);
      const count = tally === Tally.Acquires || tally === Tally.Waits ? names : 1;
      counts[tally] = (counts[tally] as number) + count;
      totals[tally] = (totals[tally] as number) + count;
    }
  }

  /** Adds to one tally of the entry that was given to `add` last. */
  addMore(tally: Tally, count: number): void {
    const { counts } = this.entries[this.entries.length - 1] as EntryTallies;
    counts[tally] = (counts[tally] as number) + count;
    this.totals[tally] = this.count(tally) + count;
  }

  /** Forgets the entries up to `index`. */
  settle(index: number): void {
    const { entries, totals } = this;
    while (entries.length > 0 && (entries[0] as EntryTallies).index <= index) {
      const { counts } = entries.shift() as EntryTallies;
      for (let tally = 0; tally < TALLIES; tally += 1) {
        totals[tally] = (totals[tally] as number) - (counts[tally] as number);
      }
    }
  }
}
