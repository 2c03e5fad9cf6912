/**
 * Repeats a round of another build that lost its leader or was invalid. An older build may fail
 * under a load that this one bears, and the comparison would then never finish.
 */
import { LeaderLost } from '../cluster/target.js';

const REPEATS_MAX = 2;

/** The last attempt counts, whatever its outcome. */
export async function repeatUntilValid<T>(
  round: () => Promise<T>,
  isValid: (result: T) => boolean,
): Promise<{ result: T; repeats: number }> {
  for (let repeats = 0; ; repeats += 1) {
    try {
      const result = await round();
      if (isValid(result) || repeats === REPEATS_MAX) return { result, repeats };
    } catch (error) {
      if (!(error instanceof LeaderLost) || repeats === REPEATS_MAX) throw error;
    }
  }
}
