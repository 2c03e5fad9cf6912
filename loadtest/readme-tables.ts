/** Renders the README's two tables of figures from the kept runs. */
import { table } from '../test/docs/generate/markdown-table.js';
import { isSustained, isTuned } from './benchmark-targets.js';
import { currentRuns, type Kept, NOT_MEASURED } from './benchmarks-page.js';
import { FEW_IN_FLIGHT } from './peers/systems.js';
import { format } from './reports/spread.js';

/** A description, a profile, and the suffix of its measures. */
const LOADS = [
  ['a few connections with 2,048 requests in flight', 'headline', ''],
  ['1,000 connections with one request in flight each', 'connections', '_at_1000'],
  ['1,000 clients of the library, all in one process', 'fleet', ''],
  ['HTTP, 64 connections to the leader', 'http', ''],
  ['HTTP, 500 connections over all nodes', 'http-fleet', ''],
] as const;

/** The newest run of each kind of load. Runs may differ in their commit, so each row names it. */
export function loadSummary(history: readonly Kept[]): string {
  const rows = LOADS.map(([load, profile, suffix]) => {
    const current = currentRuns(history, profile);
    const run = history.findLast((each) => current.includes(each));
    const median = (name: string): string => {
      const measure = run?.measures[`${name}${suffix}`];
      return measure === undefined ? '' : format(measure.median);
    };
    const threads = run && isTuned(run.command) ? `, ${run['io_threads']} I/O threads` : '';
    const rate = median('ops_per_second') || NOT_MEASURED;
    const brief = run && !isSustained(run) ? ' (short run, before stored results expire)' : '';
    const commit = run === undefined ? '' : `\`${run.commit}\``;
    return [`${load}${threads}${brief}`, rate, median('busiest_thread_us_per_op'), commit];
  });
  const head = ['five durable nodes', 'operations/s', 'busiest thread, µs an operation', 'commit'];
  return table(head, rows);
}

/** The comparison with other services, with the commit that was measured. */
export function comparisonSummary(history: readonly Kept[]): string {
  const [run] = currentRuns(history, 'peers');
  if (run === undefined) return NOT_MEASURED;
  const rate = (system: string, inflight?: number): string => {
    const own = run.comparison?.filter(({ name }) => name === system);
    const peer = own?.find((each) => (inflight ? each.inflight === inflight : each.is_best));
    return peer === undefined ? NOT_MEASURED : format(peer.ops_per_second);
  };
  const rates = (library: string, raw: string): string[] => {
    return [rate(library, FEW_IN_FLIGHT), rate(library), rate(raw)];
  };
  const etcd = run.comparison?.find(({ name }) => name === 'etcd')?.version ?? 'etcd';
  const few = `library, ${FEW_IN_FLIGHT} in flight`;
  return table(
    ['operations/s', few, 'library at its best', 'raw protocol at its best'],
    [
      [`Holdfast at commit \`${run.commit}\``, ...rates('Holdfast client', 'Holdfast')],
      ['Redlock (no consensus, no token)', ...rates('node-redlock', 'Redlock')],
      [etcd, ...rates('etcd3', 'etcd')],
    ],
  );
}
