/**
 * Round trips between nodes, timed by the hellos with which a link is opened and probed. Every
 * version answers each hello once and in order, and without a write to its disk.
 */

/** A probe can wait behind entries or a busy event loop, so the fastest of this many counts. */
const SAMPLES = 5;

/** Of one connection. */
export class RoundTrips {
  /** Of the unanswered hellos. A link is closed when it answers none for a few seconds. */
  private readonly sentAtMs: number[] = [];
  private readonly samplesMs: number[] = [];

  /** Infinity before the first answer. */
  get recentMs(): number {
    return Math.min(...this.samplesMs);
  }

  /** When the answer to the oldest unanswered hello was due; Infinity if there is none. */
  get dueAtMs(): number {
    return (this.sentAtMs[0] ?? Number.POSITIVE_INFINITY) + this.recentMs;
  }

  onSent(nowMs: number): void {
    this.sentAtMs.push(nowMs);
  }

  onAnswered(nowMs: number): void {
    const sentAtMs = this.sentAtMs.shift();
    if (sentAtMs === undefined) return;
    if (this.samplesMs.push(nowMs - sentAtMs) > SAMPLES) this.samplesMs.shift();
  }
}

/**
 * The round trip within which a node reaches a majority of the voters, itself included. Each
 * commit would take at least this long if it led. Null if it is no voter, or reaches too few.
 */
export function quorumRoundTripMs(
  ownId: number,
  voterIds: readonly number[],
  roundTripsMs: ReadonlyMap<number, number>,
): number | null {
  if (!voterIds.includes(ownId)) return null;
  const reached = voterIds.flatMap((id) => (id === ownId ? 0 : (roundTripsMs.get(id) ?? [])));
  return reached.sort((left, right) => left - right)[voterIds.length >> 1] ?? null;
}
