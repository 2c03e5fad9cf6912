/**
 * A watch resumes after the events that it missed were compacted.
 *
 * 1. A watcher follows some locks and disconnects.
 * 2. Locks change owners. The nodes take snapshots and restart, which drops the old events.
 * 3. The watcher gets COMPACTED and starts over from a snapshot. Its state must then match the
 * cluster's.
 */

import { connect, HoldfastError, type Lease } from '../../../client/index.js';
import { markHandled } from '../../../client/mark-handled.js';
import type { Drill, DrillSetup, Stage } from '../drill.js';
import type { DrillCluster } from '../drill-cluster.js';
import { until } from '../until.js';
import { Observer } from './observer.js';

/** Nodes take a snapshot every SNAPSHOT_ENTRIES entries and keep TAIL_ENTRIES before it. */
const SNAPSHOT_ENTRIES = 60;
const TAIL_ENTRIES = 0;
const TTL_MS = 60_000;

function build(): DrillSetup {
  const args = [
    '--snapshot-entries',
    String(SNAPSHOT_ENTRIES),
    '--log-tail-entries',
    String(TAIL_ENTRIES),
  ];
  return { cluster: { args: () => args }, disk: null };
}

class RecordingClient {
  constructor(private readonly stage: Stage) {}

  async acquire(name: string, requestId?: string): Promise<Lease> {
    const { client, ledger } = this.stage;
    const named = requestId === undefined ? {} : { requestId };
    const lease = await client.acquire(name, { ttlMs: TTL_MS, session: null, ...named });
    ledger.granted(lease, requestId ?? null);
    return lease;
  }

  async release(lease: Lease): Promise<number> {
    const { revision } = await lease.release();
    this.stage.ledger.released(lease, revision);
    return revision;
  }
}

/** Makes every node drop its watch events up to `revision`. */
async function forget(stage: Stage, cluster: DrillCluster, revision: number): Promise<void> {
  const { timeline } = stage;
  const index = (await cluster.status(await cluster.leader())).appliedIndex;
  const has = async (name: string, least: number): Promise<boolean> => {
    const all = await Promise.all(cluster.nodeIds.map((nodeId) => cluster.status(nodeId)));
    return all.every(({ counters }) => (counters[name] ?? 0) >= least);
  };
  // A snapshot is counted before it is published on disk. Wait until the log before it is dropped,
  // so that a restart cannot replay older entries.
  await until('a snapshot on every node', () => has('log_base_index', index));
  await cluster.kill(cluster.nodeIds);
  timeline.record('every node has made a snapshot; all are killed (SIGKILL) and started again');
  await cluster.restart(cluster.nodeIds);
  await cluster.leader();
  await until('nodes without the old events', () => has('oldest_revision', revision + 1));
}

/** Without the `recovers` option, the watch must fail with COMPACTED. */
async function demandCompacted(stage: Stage, observer: Observer): Promise<void> {
  const { timeline } = stage;
  const from = observer.revision + 1;
  try {
    await observer.follow({ fromRevision: from }, () => true);
    timeline.check('a watch past its window gets COMPACTED', false, `it received ${from}`);
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    const isRight = error.code === 'COMPACTED';
    timeline.check('a watch past its window gets COMPACTED', isRight, error.code);
    timeline.record(`the watch is back and asks for revision ${from}: ${error.code}`);
  }
}

async function play(stage: Stage, cluster: DrillCluster): Promise<void> {
  const { timeline, lock, prefix, operationId } = stage;
  const locks = new RecordingClient(stage);
  const addresses = cluster.nodeIds.map((nodeId) => cluster.address(nodeId));
  await using client = await connect({ endpoints: addresses, clientName: 'drill-watch' });
  const observer = new Observer(client, prefix);
  const lease = await locks.acquire(lock, operationId);
  const knowsSecond = (): boolean => observer.knows(`${prefix}second`);
  const first = markHandled(observer.follow({ snapshot: true }, knowsSecond));
  await until('the watch to be open', () => observer.isOpen);
  const second = await locks.acquire(`${prefix}second`);
  await first;
  const { revision } = observer;
  timeline.record('a watch has seen that two locks are held, and disconnects', { revision });

  const ended = await locks.release(lease);
  timeline.record('meanwhile the lock is released', { revision: ended, token: lease.token });
  const third = await locks.acquire(`${prefix}third`);
  timeline.record('another one is taken', { revision: third.revision, token: third.token });
  await forget(stage, cluster, third.revision);

  if (stage.isProtected) await demandCompacted(stage, observer);
  const options = stage.isProtected ? { fromRevision: revision + 1, recovers: true } : {};
  const knowsLast = (): boolean => observer.knows(`${prefix}last`);
  const followed = markHandled(observer.follow(options, knowsLast));
  await until('the watch to be open', () => observer.isOpen);
  const last = await locks.acquire(`${prefix}last`);
  await followed;
  timeline.record('the watch has restarted and follows again', { revision: last.revision });
  const begun = `${observer.snapshots} snapshots`;
  timeline.check('it restarts with a snapshot', observer.snapshots === 2, begun);
  const disorder = `${observer.faults} out of order`;
  timeline.check('it gets no revision twice or late', observer.faults === 0, disorder);
  await observer.demandAgrees(stage);
  await locks.release(second);
  await locks.release(third);
  await locks.release(last);
}

export const watchCompacted: Drill = {
  name: 'watch-compacted',
  title: 'a watch misses the compaction window',
  protection: 'COMPACTED, then a snapshot and the tail',
  build,
  play,
};
