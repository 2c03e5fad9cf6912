/** One call of an old shard reaches a node of a restored shard that has missed the rejoin. */
import t, { type Test } from 'tap';
import { wordsOf } from '../../../src/collections/bytes.js';
import type { LockMachine } from '../../../src/core/locks/lock-machine.js';
import { CommandKind, Commands } from '../../../src/schema/commands.js';
import { codeName } from '../../../src/schema/errors.js';
import { layoutDigest } from '../../../src/schema/shards/layout.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { loneShards, WHO } from '../../unit/client/shards/lone-shards.js';
import { SimClient } from '../sim-client.js';
import { SimCluster, type SimNode } from '../sim-cluster.js';
import { World } from '../world.js';

const GRACE_MS = 60_000;

/** Three nodes from a backup of main, which does not know the shard `a`. */
function restored(t: Test) {
  const { main, a } = loneShards();
  main.learn(main);
  main.node.change(Commands.SettingsSet, {
    changes: 'leaseTtlMsGreatest=30000,sessionTtlMsGreatest=30000',
  });
  const machine: LockMachine = Reflect.get(main.node.replica, 'state').machine;
  const clusterId = new Uint8Array(16).fill(9);
  const mark = { replaces: [main.clusterId], savedAt: 1, estimateMs: 30_000, tokenHash: '' };
  const inputs = { unixSeconds: 2, ageSeconds: 1, revisionFloor: 0, graceMs: GRACE_MS, mark };
  const origin = machine.restored(inputs, wordsOf(clusterId));
  const world = new World(1);
  const cluster = new SimCluster(world, { nodes: 3, origin, clusterId, clockErrorsMs: [0, 0, 0] });
  t.teardown(() => cluster.close());
  const pass = (seconds: number) => world.run(world.nowUs + seconds * 1e6);
  const send = (request: readonly unknown[]) => {
    const client = new SimClient(cluster, 1);
    client.versionMax = 2;
    client.connect(cluster.serving()!);
    const asked = client.send(request);
    pass(0.5);
    return codeName(client.replyTo(asked)![1]);
  };
  const rejoin = () => {
    const { shards } = cluster.serving()!.parts!.machine;
    const shardRecord = JSON.stringify({ ...shards.shards[0], base: 1_000, base_time: 3 });
    const layout = { shardRecord, tablePrefix: 'a/', ...WHO };
    t.equal(send(operationOf(Commands.ShardLayout, layout, { request: 'layout' })), 'OK');
    const attach = { layoutDigest: layoutDigest(shards), graceMs: GRACE_MS, ...WHO };
    t.equal(send(operationOf(Commands.ShardAttach, attach, { request: 'attach' })), 'OK');
  };
  const isolate = ({ nodeId }: SimNode) => {
    for (const other of cluster.nodes) {
      cluster.network.cutLink(nodeId, other.nodeId);
      cluster.network.cutLink(other.nodeId, nodeId);
    }
  };
  const call = ({ replica }: SimNode) =>
    replica!.predecessor.onShardCall(main.clusterId, a.clusterId);
  const acquire = () =>
    send([CommandKind.Acquire, `r${world.nowUs}`, null, null, null, 'a/x', 1_000]);
  pass(3);
  return { cluster, pass, rejoin, isolate, call, acquire };
}

t.test('a deposed leader that still serves keeps the call until it has caught up', async (t) => {
  const { cluster, pass, rejoin, isolate, call, acquire } = restored(t);
  const deposed = cluster.serving()!;
  cluster.pause(deposed);
  isolate(deposed);
  pass(4);
  rejoin();
  pass(40);
  call(deposed);
  pass(0.1);
  cluster.resume(deposed);
  pass(0.05);
  t.ok(deposed.replica!.isServing, 'it does not know of the next leader');
  // By now the call is too old to count as a present one.
  pass(16);
  cluster.network.heal();
  pass(8);
  t.not(acquire(), 'OK', 'an old lease of 30 s may be 25 s old');
  pass(80);
  t.equal(acquire(), 'OK', 'the wait ends by itself');
});
