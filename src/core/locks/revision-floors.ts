/**
 * The floors to which the revision counter is raised, so that tokens rise above those of a state
 * that was lost (I2). A floor follows the wall clock and grows faster than any counter, so a later
 * floor exceeds all tokens issued since an earlier one. No floor lowers the counter.
 */
import { MS_PER_S } from '../../collections/units.js';
import { RESTORED_REVISION_MAX } from '../../limits.js';

/** Revisions for each second of the wall clock: no cluster grants faster. */
export const REVISIONS_PER_SECOND = 2 ** 20;
/** Added to the counter if the clock is unreliable. It equals twelve days of the clock's floor. */
export const RESTORE_REVISION_BUMP = 2 ** 40;
/** The highest floor of an election. Clocks reach it in 2089, and it leaves room for 512 bumps. */
export const ELECTION_FLOOR_MAX = (RESTORED_REVISION_MAX / 8) * 7;
/** A restore or a rejoin allows for lost nodes whose clocks were this far ahead of its own. */
export const CLOCK_SKEW_SECONDS = 60;
/** A counter that is at most this far ahead of the clock is put down to a clock that drifts. */
const CLOCK_DRIFT_SECONDS_MAX = 3_600;

/** The floor of a leader that is elected at `unixMs`: from 0 to ELECTION_FLOOR_MAX. */
export function electionFloor(unixMs: number): number {
  const floor = Math.floor((unixMs / MS_PER_S) * REVISIONS_PER_SECOND);
  return floor > 0 ? Math.min(floor, ELECTION_FLOOR_MAX) : 0;
}

/** A revision above any that a cluster with sound clocks has reached by the end of this second. */
export function restoreFloor(unixSeconds: number): number {
  return (unixSeconds + 1 + CLOCK_SKEW_SECONDS) * REVISIONS_PER_SECOND;
}

/** The first second whose restoreFloor is at least `revision`. */
export function secondReaching(revision: number): number {
  return Math.ceil((revision - restoreFloor(0)) / REVISIONS_PER_SECOND);
}

/**
 * What to add to a counter that was found above restoreFloor(unixSeconds), and otherwise 0. The
 * counter's lead understates how fast the clocks were, since it has shrunk since the last election.
 */
export function bumpWhenAhead(revision: number, unixSeconds: number): number {
  if (revision <= restoreFloor(unixSeconds)) return 0;
  const lead = revision - unixSeconds * REVISIONS_PER_SECOND;
  return lead <= CLOCK_DRIFT_SECONDS_MAX * REVISIONS_PER_SECOND ? lead : RESTORE_REVISION_BUMP;
}

export interface FloorInputs {
  /** The wall clock of the machine that restores, in seconds. */
  readonly unixSeconds: number;
  /** Seconds since the state was saved; 0 if the clock is not past that time. */
  readonly ageSeconds: number;
  /** The counter becomes at least this. */
  readonly revisionFloor: number;
}

/**
 * The counter after a restore of a state with `revision`. It is the clock's floor, unless the state
 * was ahead of that when it was saved. Such a counter may have grown on since, so the bump grows
 * with the age, and a later restore of the same state begins higher.
 */
export function revisionBumpOf(revision: number, inputs: FloorInputs): number {
  const { unixSeconds, ageSeconds, revisionFloor } = inputs;
  const bump =
    ageSeconds > 0 ? bumpWhenAhead(revision, unixSeconds - ageSeconds) : RESTORE_REVISION_BUMP;
  const bumped = revision + bump + ageSeconds * REVISIONS_PER_SECOND;
  return Math.max(bumped, restoreFloor(unixSeconds), revisionFloor);
}
