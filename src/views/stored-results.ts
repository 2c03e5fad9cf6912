/** The warning about the table of stored results, for `holdfast status` and the dashboard. */

const NEARLY_FULL = 0.8;

/** `counters` are the leader's. Returns '' if all is well. */
export function storedResultsWarning(counters: Readonly<Record<string, number>>): string {
  const { free_results: stored = 0, free_results_max: bound = 0, results_paced: paced } = counters;
  if (bound === 0 || (stored < NEARLY_FULL * bound && paced !== 1)) return '';
  const table = `${stored} of ${bound} results of request ids are stored`;
  return `${table}, so the busiest callers are slowed; see freeResultsMax and memory-max`;
}
