/**
 * The two sizes of the long tests: quick for `npm test`, full when HOLDFAST_TEST_SIZE=full.
 *
 * Both sizes make the same checks; the full one repeats them more often, on larger clusters. Only
 * the full size asserts upper bounds on time, so it needs an otherwise idle machine.
 */
export const isFull = process.env['HOLDFAST_TEST_SIZE'] === 'full';

/** The value for the size that runs. */
export function sized<T>(quick: T, full: T): T {
  return isFull ? full : quick;
}

/** Lets time pass between two disturbances, or while a state has to last. Never to wait for one. */
export function pass(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
