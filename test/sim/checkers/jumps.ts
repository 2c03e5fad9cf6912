/**
 * I2 across lost states: from level 13, each term begins with a jump, and so does the level itself.
 * A minority of wrong clocks moves no floor away from true time.
 */
import type { LedgerEntry } from '../ledger.js';
import { trueUnixMs } from '../sim-clocks.js';
import { floorIn, levelIn } from './logged-operation.js';
import { Verdict } from './verdict.js';

const LEVEL_JUMP = 13;
const FLOOR_MAX = 2 ** 52 - 2 ** 49;
const REVISIONS_PER_MS = 2 ** 20 / 1_000;
/** A report ages in queues and pauses, and is advanced by a clock that may run fast. */
const [BEHIND_MS_MAX, AHEAD_MS_MAX] = [10_000, 2_000];

/** `wrongClocks`: the errors in ms of the clocks that are wrong. */
export function checkJumps(entries: readonly LedgerEntry[], wrongClocks: number[]): Verdict {
  const verdict = new Verdict('jumps');
  for (const [at, { index, term, data, madeUs, revision }] of entries.entries()) {
    const before = entries[at - 1];
    const isFirst = before?.term !== term || levelIn(before.data) < LEVEL_JUMP;
    const floor = floorIn(data);
    const isDue = isFirst && levelIn(data) >= LEVEL_JUMP;
    verdict.demand(!isDue || floor > 0, () => `entry ${index} has the floor ${floor}`);
    if (floor === 0) continue;
    verdict.demand(revision >= floor, () => `entry ${index} leaves ${revision}, below ${floor}`);
    verdict.demand(floor <= FLOOR_MAX, () => `entry ${index} spends the counter: ${floor}`);
    const leadMs = floor / REVISIONS_PER_MS - trueUnixMs(madeUs);
    // A slow clock can win only while the other voters are silent, and a fast one never can.
    const isTooLow = leadMs < -BEHIND_MS_MAX && wrongClocks.every((errorMs) => errorMs > 0);
    const isTooHigh = leadMs > AHEAD_MS_MAX && wrongClocks.filter((ms) => ms > 0).length <= 1;
    verdict.demand(!isTooLow && !isTooHigh, () => `the floor of ${index} is ${leadMs} ms ahead`);
  }
  return verdict;
}
