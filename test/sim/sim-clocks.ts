/** The wall clocks from which simulated leaders take the floor of the revision counter. */

/** True time when a run begins. */
export const FIRST_UNIX_SECOND = 1_800_000_000;
export const YEAR_MS = 365 * 86_400_000;

export function trueUnixMs(trueUs: number): number {
  return FIRST_UNIX_SECOND * 1_000 + Math.floor(trueUs / 1_000);
}

/** The errors in ms of the clocks of node 1, 2 and so on. Other nodes have the true time. */
const CLOCK_ERRORS: readonly (readonly number[])[] = [
  [],
  [],
  [5 * YEAR_MS],
  [-60 * YEAR_MS],
  [0, 3_600_000, -3_600_000],
  [],
  [YEAR_MS, 2 * YEAR_MS, 3 * YEAR_MS, -YEAR_MS],
  [],
  [0, 500 * YEAR_MS],
  [],
  [],
  Array.from({ length: 7 }, () => 500 * YEAR_MS),
  [],
];

/** Their number is a prime, so that each meets every other kind of seed. */
export function clockErrorsOf(seed: number): readonly number[] {
  return CLOCK_ERRORS[(seed + Math.floor(seed / CLOCK_ERRORS.length)) % CLOCK_ERRORS.length] ?? [];
}
