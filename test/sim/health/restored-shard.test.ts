/** One call of an old shard reaches a node of a restored shard that has missed the rejoin. */
import t, { type Test } from 'tap';
import { wordsOf } from '../../../src/collections/bytes.js';
import type { LockMachine } from '../../../src/core/locks/lock-machine.js';
import { type Message, MessageKind } from '../../../src/core/raft/message.js';
import { CommandKind, Commands } from '../../../src/schema/commands.js';
import { codeName } from '../../../src/schema/errors.js';
import { layoutDigest } from '../../../src/schema/shards/layout.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { loneShards, WHO } from '../../unit/client/shards/lone-shards.js';
import { SimClient } from '../sim-client.js';
import { SimCluster, type SimNode } from '../sim-cluster.js';
import { World } from '../world.js';

const GRACE_MS = 60_000;
/** A node that is away for a few seconds then needs a snapshot. */
const SHORT_LOG = {
  compaction: { entries: 40, logBytes: 1 << 20, tailEntries: 1 },
  segmentBytesMax: 700,
};

/** Three nodes from a backup of main that knows no other shard. The rejoin finds only `b`. */
function restored(t: Test, more = {}) {
  const { main, a, b } = loneShards();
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
  const options = { nodes: 3, origin, clusterId, clockErrorsMs: [0, 0, 0], ...more };
  const cluster = new SimCluster(world, options);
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
  /** Writes the layout, and returns the request that completes the rejoin. */
  const prepareRejoin = (graceMs = GRACE_MS) => {
    const { shards } = cluster.serving()!.parts!.machine;
    const shardRecord = JSON.stringify({ ...shards.shards[0], base: 1_000, base_time: 3 });
    const layout = { shardRecord, tablePrefix: 'a/', ...WHO };
    t.equal(send(operationOf(Commands.ShardLayout, layout, { request: 'layout' })), 'OK');
    const other = { ...shards.shards[0], name: 'b', number: 2, cluster_id: b.clusterId };
    const found = { shardRecord: JSON.stringify(other), ...WHO };
    t.equal(send(operationOf(Commands.ShardLayout, found, { request: 'found' })), 'OK');
    const attach = { layoutDigest: layoutDigest(shards), graceMs, ...WHO };
    return operationOf(Commands.ShardAttach, attach, { request: 'attach' });
  };
  const rejoin = () => t.equal(send(prepareRejoin()), 'OK');
  const isolate = ({ nodeId }: SimNode) => {
    for (const other of cluster.nodes) {
      cluster.network.cutLink(nodeId, other.nodeId);
      cluster.network.cutLink(other.nodeId, nodeId);
    }
  };
  const call = ({ replica }: SimNode, from = a) =>
    replica!.predecessor.onShardCall(main.clusterId, from.clusterId);
  const acquire = () =>
    send([CommandKind.Acquire, `r${world.nowUs}`, null, null, null, 'a/x', 1_000]);
  pass(3);
  const follower = cluster.nodes.find((node) => node !== cluster.serving())!;
  const steps = { send, pass, prepareRejoin, rejoin, isolate, call, acquire };
  return { main, a, b, world, cluster, follower, ...steps };
}

/** Drops the messages that match, until the returned function is called. */
function lose({ network }: SimCluster, isLost: (message: Message) => boolean): () => void {
  const send = network.send.bind(network);
  network.send = (message) => {
    if (!isLost(message)) send(message);
  };
  return () => {
    network.send = send;
  };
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

t.test('so does one that is then told of acknowledgements from before', async (t) => {
  const { world, cluster, pass, rejoin, isolate, call, acquire } = restored(t);
  const deposed = cluster.serving()!;
  const { raft } = deposed.parts!;
  const client = new SimClient(cluster, 2);
  client.versionMax = 2;
  client.connect(deposed);
  pass(0.1);
  const { lastIndex } = raft;
  const change = { changes: 'leaseTtlMsGreatest=30000', ...WHO };
  client.send(operationOf(Commands.SettingsSet, change, { request: 'change' }));
  t.ok(world.run(world.nowUs + 1e6, () => raft.lastIndex > lastIndex));
  cluster.pause(deposed);
  pass(0.1);
  isolate(deposed);
  pass(4);
  rejoin();
  pass(38);
  call(deposed);
  pass(0.005);
  const { commitIndex } = raft;
  cluster.resume(deposed);
  pass(16);
  t.ok(raft.commitIndex > commitIndex, 'its state looks fresh');
  cluster.network.heal();
  pass(10);
  t.not(acquire(), 'OK');
});

/** Each keeps a follower behind although it answers heartbeats. */
const LAGS = {
  'gets entries late': ({ network }: SimCluster, { nodeId }: SimNode) => {
    const send = network.send.bind(network);
    network.send = (message) => {
      const { delayUs } = network;
      if (message.to === nodeId && message.kind === MessageKind.Append) {
        network.delayUs = [2_500_000, 2_500_000];
      }
      send(message);
      network.delayUs = delayUs;
    };
  },
  'gets no entries': ({ network }: SimCluster, { nodeId }: SimNode) => {
    const send = network.send.bind(network);
    network.send = (message) => {
      if (message.to !== nodeId || message.kind !== MessageKind.Append) send(message);
    };
  },
  'cannot fetch a snapshot': ({ network }: SimCluster, { nodeId }: SimNode) => {
    const carry = network.carry.bind(network);
    network.carry = (from, ...rest) => {
      if (from !== nodeId) carry(from, ...rest);
    };
  },
};

for (const [lag, keepBehind] of Object.entries(LAGS)) {
  /** The follower misses the rejoin, and hears these shards 25 s before the period would end. */
  const afterCalls = (t: Test, callers: readonly ('a' | 'b')[]) => {
    const site = restored(t, lag.includes('snapshot') ? SHORT_LOG : {});
    const { cluster, follower, pass } = site;
    site.isolate(follower);
    pass(1);
    site.rejoin();
    pass(35);
    for (const name of callers) site.call(follower, site[name]);
    pass(16);
    keepBehind(cluster, follower);
    cluster.network.heal();
    pass(11);
    t.ok(follower.replica!.health().ageMs > 1_000, 'the follower is still behind');
    return site;
  };

  t.test(`a follower that ${lag} reports an old shard among others`, async (t) => {
    const { pass, acquire } = afterCalls(t, ['b', 'a', 'b']);
    t.not(acquire(), 'OK', 'an old lease of 30 s may be 27 s old');
    pass(80);
    t.equal(acquire(), 'OK', 'the wait ends by itself');
  });

  t.test(`a follower that ${lag} holds nothing up for a known shard`, async (t) => {
    t.equal(afterCalls(t, ['b']).acquire(), 'OK');
  });
}

t.test('a call that is reported after the first grant does not pause the shard', async (t) => {
  const { cluster, follower, pass, rejoin, isolate, call, acquire } = restored(t);
  isolate(follower);
  pass(1);
  rejoin();
  call(follower);
  pass(65);
  t.equal(acquire(), 'OK');
  cluster.network.heal();
  for (let count = 0; count < 4; count += 1) {
    pass(2);
    t.equal(acquire(), 'OK');
  }
  t.ok(follower.parts!.machine.hasGrantedSinceRestore, 'the follower has caught up');
});

/** The leader proposes the rejoin, whose period then runs, but commits it only after `heal`. */
function slowRejoin(t: Test) {
  const site = restored(t);
  const { world, cluster, pass } = site;
  const leader = cluster.serving()!;
  const { term } = leader.parts!.raft;
  const attach = site.prepareRejoin();
  const client = new SimClient(cluster, 2);
  client.versionMax = 2;
  client.connect(leader);
  pass(0.1);
  const heal = lose(cluster, ({ kind }) => kind === MessageKind.Append);
  client.send(attach);
  /** Commits the rejoin, and tries the lock each millisecond for half a second. */
  const countGrants = () => {
    t.notOk(leader.parts!.machine.shards.isAttached, 'the rejoin is not committed yet');
    heal();
    const asked = Array.from({ length: 500 }, () => {
      pass(0.001);
      return client.send([CommandKind.Acquire, `r${world.nowUs}`, null, null, null, 'a/x', 1_000]);
    });
    pass(0.5);
    t.ok(leader.parts!.machine.shards.isAttached);
    t.equal(leader.parts!.raft.term, term, 'the leader has not changed');
    return asked.filter((id) => codeName(client.replyTo(id)![1]) === 'OK').length;
  };
  return { ...site, leader, countGrants };
}

for (const role of ['leader', 'follower'] as const) {
  t.test(`a call to a ${role} counts between the rejoin's proposal and commit`, async (t) => {
    const { pass, call, isolate, countGrants, ...site } = slowRejoin(t);
    pass(45);
    call(site[role]);
    pass(5);
    isolate(site.follower);
    pass(12);
    t.equal(countGrants(), 0, 'an old lease of 30 s may be 17 s old');
  });
}

t.test('a follower that catches up before its report arrives still reports the call', async (t) => {
  const { cluster, follower, pass, rejoin, isolate, call, acquire } = restored(t);
  isolate(follower);
  pass(1);
  rejoin();
  pass(35);
  call(follower);
  pass(16);
  const heal = lose(cluster, ({ kind, index }) => kind === MessageKind.HeartbeatReply && index > 0);
  cluster.network.heal();
  pass(9);
  t.ok(follower.parts!.machine.shards.isAttached, 'the follower has caught up');
  heal();
  pass(2);
  t.not(acquire(), 'OK', 'an old lease of 30 s may be 27 s old');
});

t.test('a lagging follower that a known shard has called also reports an old node', async (t) => {
  const { main, b, cluster, follower, pass, rejoin, isolate, call, acquire } = restored(t);
  isolate(follower);
  pass(1);
  rejoin();
  pass(35);
  call(follower, b);
  follower.replica!.predecessor.judge(main.clusterId);
  pass(16);
  LAGS['gets no entries'](cluster, follower);
  cluster.network.heal();
  pass(11);
  t.notOk(follower.parts!.machine.shards.isAttached, 'the follower is still behind');
  t.not(acquire(), 'OK', 'an old lease of 30 s may be 27 s old');
});

t.test('an old shard that calls a detached follower counts as a present caller', async (t) => {
  const { cluster, follower, pass, send, rejoin, call, acquire } = restored(t);
  const shorten = (request: string) =>
    send(operationOf(Commands.ShortenGrace, { graceMs: 0, ...WHO }, { request }));
  lose(cluster, ({ to, kind }) => to === follower.nodeId && kind === MessageKind.Append);
  rejoin();
  call(follower);
  pass(1);
  t.equal(shorten('early'), 'CONFLICT');
  pass(15);
  t.equal(shorten('late'), 'OK');
  t.equal(acquire(), 'OK');
  call(follower);
  pass(1);
  t.equal(acquire(), 'OVERLOADED', 'also after the first grant');
  pass(15);
  t.equal(acquire(), 'OK');
});

for (const caller of ['node', 'shard']) {
  t.test(`a follower that is cut off hears an old ${caller} before a short rejoin`, async (t) => {
    const { main, cluster, follower, pass, send, prepareRejoin, isolate, call, acquire } =
      restored(t);
    isolate(follower);
    if (caller === 'node') follower.replica!.predecessor.judge(main.clusterId);
    pass(1);
    call(follower);
    pass(16);
    t.equal(send(prepareRejoin(10_000)), 'OK');
    cluster.network.heal();
    pass(20);
    t.equal(acquire() === 'OK', caller === 'shard', 'the rejoin covers only the calls of shards');
  });
}
