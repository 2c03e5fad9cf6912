/** `holdfast snapshot` against real nodes. */
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { runCli } from '../harness/cli.js';
import { Cluster } from '../harness/cluster.js';

const cluster = await Cluster.start({ nodes: 3, test: t });

function snapshot(...nodeIds: number[]) {
  const peers = nodeIds.map((nodeId) => cluster.peerEndpoint(nodeId)).join(',');
  return runCli(t, ['snapshot', '--endpoints', cluster.endpointList, '--peers', peers, '--json']);
}

t.test('the nodes that are named make one of all that was acknowledged, no other', async (t) => {
  const client = await connect({ endpoints: cluster.endpoints });
  t.teardown(() => client.close({ releaseAll: true }));
  await client.acquire('held');
  const { appliedIndex } = await cluster.status(await cluster.leader());
  const { status, out, err } = await snapshot(1, 3);
  t.equal(status, 0, err);
  const { snapshots } = JSON.parse(out) as { snapshots: { node_id: number; index: number }[] };
  matchExactly(t, snapshots, [{ node_id: 1 }, { node_id: 3 }]);
  for (const { node_id: nodeId, index } of snapshots) {
    t.ok(index >= appliedIndex, `node ${nodeId} at ${index}`);
    const { counters } = await cluster.status(nodeId);
    matchExactly(t, counters, { snapshot_index: index, snapshots_taken: 1 });
  }
  t.equal((await cluster.status(2)).counters['snapshots_taken'], 0);
});

t.test('a node that is down is named, and not waited for', async (t) => {
  const down = (await cluster.leader()) === 1 ? 2 : 1;
  await cluster.kill(down);
  const { status, out, err } = await snapshot(down);
  t.not(status, 0);
  t.match(out + err, 'NO_SNAPSHOT');
  t.match(out + err, cluster.peerEndpoint(down));
});
