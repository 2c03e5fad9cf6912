/**
 * The `connections` profile: the leader's CPU per operation and its memory as connections are
 * added. Each connection has a session and one request in flight.
 */
import { CONNECTIONS_MAX } from '../../src/replica/limits.js';
import type { Target } from '../cluster/target.js';
import { anonymousMibOf } from '../meters/gauges.js';
import type { Latency } from '../meters/latency.js';
import { type Sample, sampleOf } from '../meters/sample.js';
import { record, type Window, warmUp, warmUpMsFor } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { format } from '../reports/spread.js';
import { UsageError } from '../usage-error.js';
import { type Measured, plain } from './run.js';
import { closedLoop, warmNodes } from './run-closed.js';

/** A node's limit, less a few connections for the benchmark's status requests. */
const COUNT_MAX = CONNECTIONS_MAX - 10;
export const CONNECTION_COUNTS = [1_000, 3_000, COUNT_MAX];
const STEP_WARM_UP_MS = 5_000;

export interface ConnectionStep extends Sample {
  readonly connections: number;
  readonly leader_mib: number;
}

/** The numbers of connections that a run measures. Throws UsageError. */
export function connectionCounts({ connections }: BenchOptions): readonly number[] {
  if (connections > COUNT_MAX) {
    throw new UsageError(`--connections ${connections}: the most is ${COUNT_MAX}`);
  }
  return connections === 0 ? CONNECTION_COUNTS : [connections];
}

export async function runConnections(target: Target, options: BenchOptions): Promise<Measured> {
  const { cluster } = target;
  const { durationS } = options;
  if (cluster === null) throw new Error('connections reads the memory of nodes that it started');
  const counts = connectionCounts(options);
  const meters = [await warmNodes(target, warmUpMsFor(durationS))];
  const pid = cluster.pid((await target.leader()).nodeId);
  const beforeMib = anonymousMibOf(pid);
  const steps: ConnectionStep[] = [];
  const latencies = new Map<string, Latency>();
  const windows: Window[] = [];
  // The counts always ascend, because a process rarely returns memory.
  for (const connections of counts) {
    const title = `${format(connections)} connections`;
    const load = await closedLoop(target, { connections, inflight: connections, durationS });
    await load.open();
    load.start();
    await warmUp(target, STEP_WARM_UP_MS, title);
    const window = await record(target, load, durationS, title);
    steps.push({ connections, ...sampleOf(window), leader_mib: anonymousMibOf(pid) });
    await load.stop();
    await load.close();
    windows.push(window);
    meters.push(load.meter);
    latencies.set(title, load.meter.total());
  }
  const { connections } = steps.at(-1) as ConnectionStep;
  return {
    ...plain(windows.at(-1) as Window, { leader_mib_before: beforeMib, connection_steps: steps }),
    meters,
    latencies,
    shape: { connections, inflight: connections },
  };
}
