/**
 * The leader's disk fills up. Mounting the small disk needs root.
 *
 * 1. The disk is filled. The leader frees its ballast and transfers leadership.
 * 2. The freed space is filled too. The node logs why and exits before a partial write.
 * 3. The other nodes keep serving, and every lease survives.
 * 4. Space is freed, and the node restarts and catches up.
 *
 * With protection off, three nodes share the disk.
 */
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import type { Drill, DrillSetup, Stage } from '../drill.js';
import type { DrillCluster } from '../drill-cluster.js';
import { SmallDisk } from '../small-disk.js';
import { until } from '../until.js';
import { bringToLead, demandService, releaseAll, takeLocks } from './outage.js';

/** The disk size per node, including its ballast. */
const DISK_MIB = 400;
/** The leader, whose disk is filled. */
const OWNER = 1;
const TTL_MS = 30_000;

/** Nodes whose data is on the small disk. */
const sharers = (isProtected: boolean): readonly number[] => (isProtected ? [OWNER] : [1, 2, 3]);

function build(directory: string, isProtected: boolean): DrillSetup {
  const mountPoint = path.join(directory, 'small-disk');
  mkdirSync(mountPoint, { recursive: true });
  const disk = SmallDisk.mount(mountPoint, DISK_MIB * sharers(isProtected).length);
  const dataDirectory = (nodeId: number): string | null =>
    sharers(isProtected).includes(nodeId) ? path.join(mountPoint, `node-${nodeId}`) : null;
  return { cluster: { dataDirectory }, disk };
}

/** The reason in a node's last fatal log line, or ''. */
function reasonIn(log: string): string {
  const line = log.split('\n').findLast((each) => each.includes('"level":"fatal"'));
  if (line === undefined) return '';
  const { reason, message } = JSON.parse(line) as { reason?: string; message: string };
  return reason ?? message;
}

async function play(stage: Stage, cluster: DrillCluster, disk: SmallDisk | null): Promise<void> {
  const { timeline, client, lock } = stage;
  if (disk === null) throw new Error('this drill has a disk');
  await bringToLead(stage, cluster, OWNER);
  const lease = await client.acquire(lock, {
    ttlMs: TTL_MS,
    session: null,
    requestId: stage.operationId,
  });
  stage.ledger.granted(lease, stage.operationId);
  const { revision, token } = lease;
  timeline.record('the lock is held', { revision, token });
  const leases = await takeLocks(stage);
  const filledMs = performance.now();
  disk.fill();
  timeline.record(`the disk of node ${OWNER}, which leads, is filled up`);
  // On a shared disk, one node's freed ballast gives the others space, so no transfer may happen.
  if (stage.isProtected) {
    const next = await until('another node to lead', async () => {
      const leader = await cluster.leader();
      return leader === OWNER ? null : leader;
    });
    timeline.record(`node ${OWNER} is low on space and has handed over to node ${next}`);
  }
  await until(`node ${OWNER} to end`, () => {
    disk.fill();
    return !sharers(stage.isProtected).some((nodeId) => cluster.runningIds.includes(nodeId));
  });
  const text = reasonIn(cluster.log(OWNER));
  timeline.record(`node ${OWNER} has ended: ${text}`);
  timeline.check('the node says that its disk is full', /free space/.test(text), text);
  await demandService(stage, filledMs, 'the other nodes serve');
  timeline.record(`node ${await cluster.leader()} leads`);
  await releaseAll(stage, [lease, ...leases]);
  timeline.record('all locks are released');
  disk.empty();
  await cluster.restart(sharers(stage.isProtected));
  timeline.record(`space is freed; node ${OWNER} is started and catches up`);
}

export const fullDisk: Drill = {
  name: 'full-disk',
  title: 'the disk of the leader is full',
  protection: 'a disk for each node',
  build,
  play,
};
