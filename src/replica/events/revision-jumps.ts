/**
 * Numbers the events without gaps, although revisions jump at elections and when a shard takes
 * slots. An event's ordinal is its revision less all revisions that were skipped before it.
 */

interface Jump {
  /** The first event after the jump. */
  readonly revision: number;
  readonly ordinal: number;
}

export class RevisionJumps {
  private newest: Jump = { revision: 0, ordinal: 0 };
  /** In rising order. The last is `newest`. */
  private jumps = [this.newest];

  /** The event that would have had the revision `next` has `revision`. */
  add(next: number, revision: number, oldestKept: number): void {
    const ordinal = this.ordinalOf(next);
    this.newest = { revision, ordinal };
    this.jumps = [...this.jumps.slice(this.find('revision', oldestKept)), this.newest];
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
