/** Tells the operator when the clock alone does not keep tokens rising over restores (I2). */
import { MS_PER_S } from '../../collections/units.js';
import {
  REVISIONS_PER_SECOND,
  type RestoreInputs,
  revisionBumpOf,
} from '../../core/locks/snapshot/restored-state.js';

const ADVICE = '--revision-floor above every token granted so far (holdfast guard show)';

/** The warnings for a restore of a state whose counter is `before`. */
export function floorWarnings(before: number, inputs: RestoreInputs): string[] {
  const { unixSeconds, ageSeconds } = inputs;
  const warnings: string[] = [];
  if (ageSeconds === 0) {
    warnings.push(
      'The clock of this machine is not past the time of the restored state. Check it. A restore ' +
        `with a wrong clock, or of an older backup, will need ${ADVICE}.`,
    );
  }
  const reachedAt = Math.ceil(revisionBumpOf(before, inputs) / REVISIONS_PER_SECOND);
  if (reachedAt > unixSeconds) {
    warnings.push(
      `Tokens are ahead of the clock until ${new Date(reachedAt * MS_PER_S).toISOString()}. ` +
        `Until then, a later restore of an older backup will need ${ADVICE}.`,
    );
  }
  return warnings;
}
