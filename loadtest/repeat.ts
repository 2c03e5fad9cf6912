/**
 * Repeats a round of another build that lost its leader. An older build may do so under a load
 * that this one bears, and the comparison would then never finish.
 */
import { LeaderLost } from './target.js';

const ATTEMPTS_MAX = 3;

/** `onRepeat` is called before each repetition. The last attempt's error is thrown. */
export async function repeatIfLeaderLost<T>(
  round: () => Promise<T>,
  onRepeat: (error: LeaderLost) => void,
): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await round();
    } catch (error) {
      if (!(error instanceof LeaderLost) || attempt === ATTEMPTS_MAX) throw error;
      onRepeat(error);
    }
  }
}
