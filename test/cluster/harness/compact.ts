/**
 * Snapshots on demand. A snapshot that comes by --snapshot-entries may come at any time, since an
 * idle leader appends entries too; with these a test decides where the log is cut.
 */
import { NoSnapshotYet } from '../../../src/net/peers/snapshot-fetch.js';
import { demandSnapshot } from '../../../src/ops/recovery/request-snapshot.js';
import { listSnapshots } from '../../../src/storage/snapshots/snapshot-directory.js';
import { endpointOf } from '../acceptance/raw-connection.js';
import type { Cluster } from './cluster.js';
import { Hopeless, waitFor } from './wait-for.js';

/** The flags of a node that `compact` is used on. */
export const NO_LOG_TAIL: readonly string[] = ['--log-tail-entries', '0'];

const SNAPSHOT_MS_MAX = 60_000;

async function snapshotAt(cluster: Cluster, nodeId: number, leastIndex: number): Promise<void> {
  await demandSnapshot(endpointOf(cluster.peerEndpoint(nodeId)), leastIndex, SNAPSHOT_MS_MAX);
}

/**
 * Waits for an effect of a snapshot that nobody has asked for. Its thread has a low priority and
 * takes as long as the machine is busy, so the wait ends at a fault of the node and not at a time.
 */
export async function waitForCompaction(
  cluster: Cluster,
  nodeId: number,
  isReached: (counter: (name: string) => number, appliedIndex: number) => boolean,
): Promise<void> {
  const look = async (): Promise<boolean> => {
    if (!cluster.runningIds.includes(nodeId)) throw new Hopeless(`node ${nodeId} has ended`);
    const { counters, appliedIndex } = await cluster.status(nodeId);
    const counter = (name: string): number => counters[name] ?? 0;
    if (counter('snapshots_failed') + counter('snapshots_discarded') > 0) {
      throw new Hopeless(`a snapshot of node ${nodeId} has failed`);
    }
    return isReached(counter, appliedIndex);
  };
  await waitFor('a compaction', look, Number.POSITIVE_INFINITY);
}

/** Has nodes snapshot all that was committed so far. Resolves with the least index covered. */
export async function takeSnapshots(cluster: Cluster, nodeIds: readonly number[]): Promise<number> {
  const index = (await cluster.settled())[0]?.appliedIndex ?? 0;
  await Promise.all(nodeIds.map((nodeId) => snapshotAt(cluster, nodeId, index)));
  return index;
}

async function committedIndex(cluster: Cluster): Promise<number> {
  return (await cluster.status(await cluster.leader())).appliedIndex;
}

/** Has a node take a snapshot, and waits until its older ones have left. Gives its index. */
export async function replaceSnapshot(cluster: Cluster, nodeId: number): Promise<number> {
  await snapshotAt(cluster, nodeId, await committedIndex(cluster));
  return waitFor(`node ${nodeId} to have one snapshot`, () => {
    const [newest, ...older] = listSnapshots(cluster.dataDirectory(nodeId));
    return older.length === 0 ? newest : undefined;
  });
}

/**
 * Asks a node once for a snapshot, and does not wait for it. If it fails, no second one begins. An
 * entry must have been committed since the node's last snapshot.
 */
export async function beginSnapshot(cluster: Cluster, nodeId: number): Promise<void> {
  const leastIndex = await committedIndex(cluster);
  try {
    await demandSnapshot(endpointOf(cluster.peerEndpoint(nodeId)), leastIndex, 0);
  } catch (error) {
    if ((error as Error).cause instanceof NoSnapshotYet) return;
    throw error;
  }
  throw new Error(`node ${nodeId} has a snapshot of index ${leastIndex} already`);
}

/** Like takeSnapshots, and waits until the nodes have dropped the log up to that index. */
export async function compact(cluster: Cluster, nodeIds = cluster.runningIds): Promise<void> {
  const index = await takeSnapshots(cluster, nodeIds);
  const cutLog = async (nodeId: number): Promise<void> => {
    const counter = async (name: string) => (await cluster.status(nodeId)).counters[name] ?? 0;
    // The log is dropped in whole segments, so one that extends past the snapshot needs a second
    // snapshot.
    await snapshotAt(cluster, nodeId, await counter('last_index'));
    await waitFor(`node ${nodeId} to drop its log up to ${index}`, async () => {
      return (await counter('log_base_index')) >= index;
    });
  };
  await Promise.all(nodeIds.map(cutLog));
}
