/** Tells the operator when the clock alone does not keep tokens rising over restores (I2). */
import { MS_PER_S } from '../../collections/units.js';
import {
  type FloorInputs,
  revisionBumpOf,
  secondReaching,
} from '../../core/locks/revision-floors.js';
import { OptionError } from '../terminal/option-error.js';

const ADVICE = '--revision-floor above every token granted so far (holdfast guard show)';
/** Tokens may be this far ahead unreported: no restore comes sooner, and a clock may be slow. */
const SLACK_SECONDS = 5;

/**
 * The time, in ISO 8601, until which a restore by the clock would fall below `revision`. Null if
 * that is no later than a few seconds after `unixSeconds`.
 */
export function aheadUntil(revision: number, unixSeconds: number): string | null {
  const reachedAt = secondReaching(revision);
  if (reachedAt <= unixSeconds + SLACK_SECONDS) return null;
  return new Date(reachedAt * MS_PER_S).toISOString();
}

export function describeAhead(until: string): string {
  return (
    `Tokens are ahead of this machine’s clock until ${until}. Check this clock and those of the ` +
    `nodes. Until then, give a restore or a shard rejoin ${ADVICE}.`
  );
}

/** The warnings for a new counter of `revision`. */
export function aheadWarnings(revision: number, unixSeconds: number): string[] {
  const until = aheadUntil(revision, unixSeconds);
  return until === null ? [] : [describeAhead(until)];
}

/** Refuses a clock that cannot be right, unless the operator has given a floor instead. */
export function demandClockPast(savedAt: number, inputs: FloorInputs): void {
  if (inputs.ageSeconds > 0 || inputs.revisionFloor > 0) return;
  const [now, saved] = [inputs.unixSeconds, savedAt].map((seconds) =>
    new Date(seconds * MS_PER_S).toISOString(),
  );
  throw new OptionError(
    '--revision-floor',
    `this machine’s clock shows ${now}, but the state was saved at ${saved}. ` +
      `Correct the clock, or give ${ADVICE}`,
  );
}

/** The warnings for a restore of a state whose counter is `before`. */
export function floorWarnings(before: number, inputs: FloorInputs): string[] {
  return aheadWarnings(revisionBumpOf(before, inputs), inputs.unixSeconds);
}
