/** What the three nodes of a restored cluster make of a call that only one of them gets. */
import t, { type Test } from 'tap';
import { wordsOf } from '../../../src/collections/bytes.js';
import type { LockMachine } from '../../../src/core/locks/lock-machine.js';
import { CommandKind, Commands } from '../../../src/schema/commands.js';
import { codeName } from '../../../src/schema/errors.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { PeerVerdict } from '../../../src/wire/peer/messages.js';
import { LoneLeader } from '../../unit/replica/access/lone-leader.js';
import { SimClient } from '../sim-client.js';
import { SimCluster } from '../sim-cluster.js';
import { World } from '../world.js';

const OLD_ID = '07'.repeat(16);
const SETTINGS = { leaseTtlMsGreatest: 30_000, sessionTtlMsGreatest: 30_000 };

function restored(t: Test, seed = 1) {
  const old = new LoneLeader(SETTINGS, undefined, null, 7);
  const machine: LockMachine = Reflect.get(old.replica, 'state').machine;
  const clusterId = new Uint8Array(16).fill(1);
  const mark = { replaces: [OLD_ID], savedAt: 1, estimateMs: 30_000, tokenHash: '' };
  const inputs = { unixSeconds: 2, ageSeconds: 1, revisionFloor: 0, graceMs: 60_000, mark };
  const origin = machine.restored(inputs, wordsOf(clusterId));
  const world = new World(seed);
  const options = { nodes: 3, origin, clusterId, settings: SETTINGS, clockErrorsMs: [0, 0, 0] };
  const cluster = new SimCluster(world, options);
  t.teardown(() => cluster.close());
  const pass = (seconds: number) => world.run(world.nowUs + seconds * 1e6);
  const send = (request: readonly unknown[]) => {
    const client = new SimClient(cluster, 1);
    client.connect(cluster.serving()!);
    const asked = client.send(request);
    pass(0.5);
    return codeName(client.replyTo(asked)![1]);
  };
  const acquire = () =>
    send([CommandKind.Acquire, `r${world.nowUs}`, null, null, null, 'a', 1_000]);
  pass(3);
  const leader = cluster.serving()!;
  return {
    cluster,
    pass,
    send,
    acquire,
    leader,
    follower: cluster.nodes.find((n) => n !== leader)!,
  };
}

for (const isCut of [false, true]) {
  t.test(`a call to a follower that ${isCut ? 'is cut off for 4 s' : 'is linked'}`, async (t) => {
    const { cluster, pass, acquire, leader, follower } = restored(t);
    pass(45);
    if (isCut) cluster.network.cutLink(follower.nodeId, leader.nodeId);
    t.equal(follower.replica!.predecessor.judge(OLD_ID), PeerVerdict.BeingReplaced);
    pass(4);
    cluster.network.heal();
    pass(12);
    t.not(acquire(), 'OK', 'an old lease of 30 s may be 16 s old');
  });
}

t.test('a wait that was ended stays ended, and a new leader needs one more word', async (t) => {
  for (let seed = 1; seed <= 10; seed += 1) {
    const { cluster, pass, send, acquire, leader, follower } = restored(t, seed);
    const fields = { graceMs: 0, actor: 'test', reason: 'a test' };
    const shorten = (request: string) =>
      send(operationOf(Commands.ShortenGrace, fields, { request }));
    const waits = () => cluster.nodes.map((n) => n.replica!.status().counters['grace_ms_left']);
    const lead = (node: typeof leader) => {
      cluster.serving()!.parts!.raft.transfer(node.nodeId);
      pass(2);
    };
    for (const node of cluster.nodes) node.replica!.predecessor.judge(OLD_ID);
    pass(5);
    t.equal(shorten('first'), 'OK');
    pass(2);
    t.strictSame(waits(), [0, 0, 0], 'the reports of the followers begin no wait');
    // It cannot know that the operator had heard of the call that it got.
    lead(follower);
    t.equal(acquire(), 'LOCK_BUSY');
    t.equal(shorten('second'), 'OK');
    t.equal(acquire(), 'OK');
    lead(leader);
    t.equal(acquire(), 'OK', 'after the first grant, no call is remembered');
  }
});

t.test('a call to a leader that has been deposed and does not know it yet', async (t) => {
  const { cluster, pass, acquire, leader } = restored(t);
  const { predecessor } = leader.replica!;
  // The clock stands still after this call, so the leader's state has the whole period.
  predecessor.judge(OLD_ID);
  pass(1);
  cluster.pause(leader);
  for (const { nodeId } of cluster.nodes.filter((n) => n !== leader)) {
    cluster.network.cutLink(nodeId, leader.nodeId);
    cluster.network.cutLink(leader.nodeId, nodeId);
  }
  pass(4);
  const next = cluster.nodes.find((n) => n !== leader && n.replica!.isServing)!;
  const client = new SimClient(cluster, 1);
  client.connect(next);
  const fields = { graceMs: 10_000, actor: 'test', reason: 'a test' };
  const asked = client.send(operationOf(Commands.ShortenGrace, fields, { request: 's' }));
  pass(0.5);
  t.equal(codeName(client.replyTo(asked)![1]), 'OK');
  t.equal(predecessor.judge(OLD_ID), PeerVerdict.BeingReplaced);
  cluster.resume(leader);
  pass(4);
  cluster.network.heal();
  pass(8);
  t.not(acquire(), 'OK', 'an old lease of 30 s may be 12 s old');
});

t.test('a late report begins the whole period again, which then ends by itself', async (t) => {
  const { cluster, pass, acquire, leader, follower } = restored(t);
  pass(5);
  cluster.network.cutLink(follower.nodeId, leader.nodeId);
  t.equal(follower.replica!.predecessor.judge(OLD_ID), PeerVerdict.BeingReplaced);
  pass(50);
  cluster.network.heal();
  pass(25);
  t.equal(acquire(), 'LOCK_BUSY', 'the period of 60 s counts from the report');
  pass(45);
  t.equal(acquire(), 'OK');
});
