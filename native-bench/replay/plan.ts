/** The cases of the replay benchmark, and their length. A step has up to 512 operations. */
import type { Role } from './lone-node.js';
import type { LoadName } from './recording.js';

/** Enough to use every name, to fill the event ring and to compile the code. */
export const WARM_UP_STEPS = 1_200;
/** Rounds are short, because a core's speed changes within seconds. */
export const ROUND_STEPS = 48;
export const ROUNDS = 31;

export const CASES: ReadonlyMap<string, readonly [Role, LoadName]> = new Map([
  ['follower', ['follower', 'headline']],
  ['leader', ['leader', 'headline']],
  ['contended', ['follower', 'contended']],
]);
