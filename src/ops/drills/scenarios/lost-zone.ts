/**
 * The leader's zone is lost from a 2-2-1 cluster while locks are held.
 *
 * The other zones must elect a leader and keep every lease. The zone then comes back. With
 * protection off, one zone has three nodes.
 */
import type { Drill, DrillSetup, Stage } from '../drill.js';
import type { DrillCluster } from '../drill-cluster.js';
import { bringToLead, demandService, releaseAll, takeLocks } from './outage.js';

/** The zones of nodes 1 to 5. No zone has a majority. */
const ZONES = ['a', 'a', 'b', 'b', 'c'];
/** Zone a has a majority, so losing it stops the cluster. */
const BAD_ZONES = ['a', 'a', 'a', 'b', 'c'];
const TTL_MS = 30_000;

const zonesOf = (isProtected: boolean): readonly string[] => (isProtected ? ZONES : BAD_ZONES);

function build(_directory: string, isProtected: boolean): DrillSetup {
  const zones = zonesOf(isProtected);
  return { cluster: { args: (nodeId) => ['--zone', zones[nodeId - 1] ?? ''] }, disk: null };
}

async function play(stage: Stage, cluster: DrillCluster): Promise<void> {
  const { timeline, client, lock, ledger } = stage;
  const zones = zonesOf(stage.isProtected);
  const lost = cluster.nodeIds.filter((nodeId) => zones[nodeId - 1] === 'a');
  await bringToLead(stage, cluster, 1);
  const a = await stage.startActor({ ttlMs: TTL_MS });
  timeline.record('A holds the lock', { revision: a.revision, token: a.token });
  const leases = await takeLocks(stage);
  const killedMs = performance.now();
  await cluster.kill(lost);
  timeline.record(`zone a is lost (SIGKILL): nodes ${lost.join(', ')}, the leader among them`);
  await demandService(stage, killedMs, 'the other zones serve');
  timeline.record(`node ${await cluster.leader()} leads`);
  const { holder } = await client.get(lock);
  const found = `token ${holder?.token ?? 'none'}`;
  timeline.check('A holds with the same token', holder?.token === a.token, found);
  await releaseAll(stage, leases);
  a.instruct({ type: 'release' });
  const released = await a.next();
  timeline.check('A releases the lock', released.type === 'released', JSON.stringify(released));
  if (released.type === 'released') {
    ledger.released({ name: lock, token: a.token }, released.revision);
    timeline.record('A releases the lock', { revision: released.revision, token: a.token });
  }
  await cluster.restart(lost);
  timeline.record(`zone a is back: nodes ${lost.join(', ')}`);
}

export const lostZone: Drill = {
  name: 'lost-zone',
  title: 'a whole zone is lost, the leader in it (2-2-1)',
  protection: 'the placement: no zone has a majority',
  build,
  play,
};
