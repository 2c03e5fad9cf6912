/** Warns of options that should be the same on all nodes, and of state that is near its bound. */
import type { NodeStatus } from '../../ops/cluster/node-status.js';
import { formatDuration, formatSize } from '../../views/format.js';
import { storedResultsWarning } from '../../views/stored-results.js';

/** Equal machines report slightly different amounts of memory. */
const MEMORY_TOLERANCE = 1.1;
const NEARLY_FULL = 0.8;

const COMPARED = [
  ['heartbeat_ms', '--heartbeat-ms', formatDuration, 1],
  ['election_timeout_ms', '--election-timeout-ms', formatDuration, 1],
  ['state_bytes_max', 'the bound that --memory-max gives', formatSize, MEMORY_TOLERANCE],
] as const;

export function optionLines(statuses: readonly NodeStatus[]): string[] {
  const differences = COMPARED.flatMap(([key, name, format, tolerance]) => {
    const known = statuses.filter(({ counters }) => counters[key]);
    const values = known.map(({ counters }) => counters[key] ?? 0);
    if (Math.max(...values) <= tolerance * Math.min(...values)) return [];
    const each = known.map(({ nodeId }, at) => `${format(values[at] ?? 0)} on node ${nodeId}`);
    return [`warning: ${name} differs between the nodes: ${each.join(', ')}`];
  });
  const counters = statuses.find(({ isServing }) => isServing)?.counters ?? {};
  const nearBounds = [memoryWarning(counters), storedResultsWarning(counters)];
  return [...differences, ...nearBounds.flatMap((text) => (text === '' ? [] : `warning: ${text}`))];
}

function memoryWarning(counters: NodeStatus['counters']): string {
  const { state_bytes: used = 0, state_bytes_max: bound = 0 } = counters;
  if (bound === 0 || used < NEARLY_FULL * bound) return '';
  const size = `${formatSize(used)} of ${formatSize(bound)}`;
  return `the lock state takes ${size}; new leases get LIMIT at that bound`;
}
