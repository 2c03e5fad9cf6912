/** The CPU time of a replica's longest turn in each worst case, at the default limits. */
import { defaultSettings } from '../src/schema/settings.js';
import { ImageMemory } from '../src/workers/state-image.js';
import { FedReplica, type WorstCase } from './fed-replica.js';
import { cost, type Measurement, threadCpuMsOf } from './measurement.js';
import { fill, WORST_CASES } from './worst-cases.js';

const TURN_CPU_MS_MAX = 50;
const HOUR_MS = 3_600_000;
/** About the largest state that a snapshot still copies in one turn. */
const COPIED_LEASES = 110_000;

function copyCpuMs(): number {
  const node = new FedReplica();
  fill(node, node.openSession(HOUR_MS), COPIED_LEASES, HOUR_MS);
  return threadCpuMsOf(() => {
    if (new ImageMemory().tryTake(node.machine) === null) throw new Error('it was not copied');
  });
}

function measureCase(worstCase: WorstCase): Measurement[] {
  const rows: Measurement[] = [];
  const node = new FedReplica();
  let longestMs = 0;
  node.around = (turn) => {
    longestMs = Math.max(longestMs, threadCpuMsOf(turn));
  };
  worstCase(node, defaultSettings().leasesPerPrincipalMax, (name, work) => {
    longestMs = 0;
    work();
    rows.push(cost(`longest turn: ${name}`, 'ms', longestMs));
  });
  return rows;
}

export async function measure(): Promise<Measurement[]> {
  const rows: Measurement[] = [];
  for (const worstCase of WORST_CASES) {
    rows.push(...measureCase(worstCase));
    // The second collection waits until the first has freed this case's gigabyte of arrays.
    globalThis.gc?.();
    globalThis.gc?.();
  }
  rows.push(cost('longest turn: the state is copied for a snapshot', 'ms', copyCpuMs()));
  return rows.map((row) => ({ ...row, below: TURN_CPU_MS_MAX }));
}
