/** The V8 flags of a process that runs seeds. */

/** Nearly everything that a seed allocates dies with it, so collections should be rare. */
export const WORKER_FLAGS: readonly string[] = [
  '--min-semi-space-size=32',
  '--max-semi-space-size=32',
  '--heap-growing-percent=400',
  '--single-threaded-gc',
];
