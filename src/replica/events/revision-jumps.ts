/**
 * Numbers the events without gaps, although revisions jump at elections and when a shard takes
 * slots. An event's ordinal is its revision less all revisions that were skipped before it.
 */

interface Jump {
  /** The first event after the jump. */
  readonly revision: number;
  readonly ordinal: number;
}

/** So many jumps are remembered beyond the oldest event that is kept, to count a reader's lag. */
const JUMPS_KEPT_MIN = 1_024;

export class RevisionJumps {
  private newest: Jump;
  /** In rising order. The last is `newest`. */
  private jumps: Jump[];

  /** Ordinals count from the revision `first`, so that they are small integers in V8. */
  constructor(first: number) {
    this.newest = { revision: first, ordinal: 0 };
    this.jumps = [this.newest];
  }

  /** Ordinals are exact from this revision on. */
  get since(): number {
    return (this.jumps[0] as Jump).revision;
  }

  /** The event that would have had the revision `next` has `revision`. */
  add(next: number, revision: number, oldestKept: number): void {
    const ordinal = this.ordinalOf(next);
    const spare = Math.max(0, this.jumps.length - JUMPS_KEPT_MIN);
    this.jumps.splice(0, Math.min(spare, this.find('revision', oldestKept)));
    this.newest = { revision, ordinal };
    this.jumps.push(this.newest);
  }

  /** A skipped revision has the ordinal of the next event. */
  ordinalOf(revision: number): number {
    const { newest, jumps } = this;
    if (revision >= newest.revision) return revision - newest.revision + newest.ordinal;
    const at = this.find('revision', revision);
    const jump = jumps[at] as Jump;
    return Math.min(revision - jump.revision + jump.ordinal, jumps[at + 1]?.ordinal ?? Infinity);
  }

  revisionOf(ordinal: number): number {
    const jump = this.jumps[this.find('ordinal', ordinal)] as Jump;
    return ordinal - jump.ordinal + jump.revision;
  }

  /** The position of the last jump that is not beyond `value`, or else 0. */
  private find(key: keyof Jump, value: number): number {
    let low = 0;
    let high = this.jumps.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if ((this.jumps[middle] as Jump)[key] <= value) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}
