/** Which members come next, and who a row means. */

import t from 'tap';
import { knownMembers } from '../../../src/replica/base/members.js';
import { nextMembers } from '../../../src/replica/members/change-members.js';
import { CommandKind, FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { ErrorCode, OutcomeCode } from '../../../src/schema/errors.js';
import { MembersAction } from '../../../src/schema/events.js';
import type { MemberQuery } from '../../../src/wire/client/member-query.js';
import type { MemberRecord } from '../../../src/wire/disk/membership-record.js';
import { SimClient } from '../../sim/sim-client.js';
import { SimCluster, type SimNode } from '../../sim/sim-cluster.js';
import { World } from '../../sim/world.js';

const { Added, Promoted, Removed } = MembersAction;

function member(nodeId: number, isLearner = false): MemberRecord {
  const diskId = new Uint8Array(16).fill(nodeId);
  return { nodeId, diskId, peer: `p:${nodeId}`, client: `c:${nodeId}`, zone: null, isLearner };
}

function query(
  action: MembersAction,
  nodeId: number,
  more: Partial<MemberQuery> = {},
): MemberQuery {
  const { diskId, peer, client } = member(nodeId);
  const said = { actor: new Uint8Array(1), reason: new Uint8Array(1) };
  return { action, nodeId, diskId, peer, client, zone: null, ...said, ...more };
}

const NOW = [member(1), member(2), member(3), member(6, true)];

/** Ids of the voters and learners after it, 'done', or why not. */
function after(asked: MemberQuery, now = NOW): unknown {
  const next = nextMembers(now, asked);
  if (next.kind !== 'record') return next.kind === 'done' ? 'done' : next.text;
  const own = { nodeId: 1, diskId: member(1).diskId };
  const { voters, learners } = knownMembers(next.members, own);
  return [[...voters].sort(), [...learners].sort()];
}

t.test('a change names the state that it wants', async (t) => {
  t.same(after(query(Added, 7)), [
    [1, 2, 3],
    [6, 7],
  ]);
  t.same(after(query(Promoted, 6)), [[1, 2, 3, 6], []]);
  t.same(after(query(Removed, 2)), [[1, 3], [6]]);
  t.same(after(query(Removed, 6)), [[1, 2, 3], []]);
  t.equal(after(query(Added, 6)), 'done', 'asked again');
  t.equal(after(query(Added, 2)), 'done', 'it votes already: it is a member all the same');
  t.equal(after(query(Promoted, 2)), 'done');
  t.equal(after(query(Removed, 9)), 'done');
});

t.test('an impossible membership change is refused with a reason', async (t) => {
  t.match(after(query(Promoted, 9)), /node 9 is no member: add it first/);
  t.match(after(query(Added, 2, { diskId: DISK })), /with another disk: remove it first/);
  t.match(after(query(Added, 2, { peer: 'elsewhere:1' })), /at another address/);
  t.match(
    after(query(Added, 7, { diskId: member(3).diskId })),
    /node 3 has that disk: it was copied/,
  );
  const nine = Array.from({ length: 9 }, (_, at) => member(at + 1));
  t.match(after(query(Added, 10), nine), /has the maximum of 9 members/);
});

const DISK = new Uint8Array(16).fill(0xdd);

t.test('a row with this node’s id and another disk is not this node', async (t) => {
  const own = { nodeId: 2, diskId: DISK };
  t.same(knownMembers(NOW, own).voters, [1, 3], 'it neither campaigns nor counts itself');
  t.same(knownMembers(NOW, { nodeId: 2, diskId: member(2).diskId }).voters, [1, 2, 3]);
  t.equal(knownMembers(NOW, own).records, NOW);
});

t.test(
  'a node that starts again knows the members of its log before it hears anybody',
  async (t) => {
    const world = new World(71);
    const cluster = new SimCluster(world);
    world.run(10_000_000, () => cluster.serving() !== undefined);
    const leader = cluster.serving() as SimNode;
    const [gone, other] = cluster.nodes.filter((node) => node !== leader) as [SimNode, SimNode];
    const client = new SimClient(cluster, 1);
    client.connect(leader);
    const said = [null, null, null, null, 'ops', 'why'];
    world.run(world.nowUs + 100_000);
    const asked = client.send([CommandKind.Member, Removed, gone.nodeId, ...said] as never);
    world.run(world.nowUs + 1_000_000);
    t.equal(client.replyTo(asked)?.[1], 0);
    const again = client.send([CommandKind.Member, Removed, gone.nodeId, ...said] as never);
    world.run(world.nowUs + 1_000_000);
    t.equal(client.replyTo(again)?.[1], 0, 'asked again, as after a lost reply');
    cluster.crash(other);
    cluster.start(other);
    const known = (): number[] =>
      (other.replica?.members.records ?? []).map(({ nodeId }) => nodeId).sort();
    const left = [1, 2, 3, 4, 5].filter((nodeId) => nodeId !== gone.nodeId);
    t.same(
      left.filter((nodeId) => !known().includes(nodeId)),
      [],
      'everybody in its log',
    );
    world.run(world.nowUs + 1_000_000);
    t.same(known(), left, 'and nobody else, as soon as the change is known to be committed');
    cluster.close();
  },
);

function codeOf(client: SimClient, correlation: number): unknown {
  return (client.replyTo(correlation) as readonly unknown[] | undefined)?.[1];
}

t.test('a new leader counts only members that it has heard from in its term', async (t) => {
  const world = new World(73);
  const cluster = new SimCluster(world);
  world.run(10_000_000, () => cluster.serving() !== undefined);
  const leader = cluster.serving() as SimNode;
  const [next, victim, ...down] = cluster.nodes.filter((node) => node !== leader) as [
    SimNode,
    SimNode,
    SimNode,
    SimNode,
  ];
  // Before, members do not change.
  const isRaised = (): boolean =>
    cluster.nodes.every(({ replica }) => replica?.featureLevel === FEATURE_LEVEL_MAX);
  t.ok(world.run(world.nowUs + 1_000_000, isRaised));
  for (const node of down) cluster.crash(node);
  world.run(world.nowUs + 1_000_000);
  const client = new SimClient(cluster, 1);
  client.connect(leader);
  client.send([CommandKind.Transfer, next.nodeId]);
  t.ok(world.run(world.nowUs + 1_000_000, () => next.replica?.isServing === true));
  client.connect(next);
  const said = [null, null, null, null, 'ops', 'why'];
  const asked = client.send([CommandKind.Member, Removed, victim.nodeId, ...said] as never);
  world.run(world.nowUs + 100_000);
  t.equal(codeOf(client, asked), undefined, 'it leads since just now, so the request waits');
  world.run(world.nowUs + 1_000_000);
  t.equal(codeOf(client, asked), OutcomeCode.Conflict, 'two of four would be left');
  t.equal(next.replica?.isServing, true);
  cluster.close();
});

t.test('a responsive member is never counted as lost, even after CheckQuorum', async (t) => {
  const world = new World(74);
  const cluster = new SimCluster(world);
  world.run(10_000_000, () => cluster.serving()?.replica?.featureLevel === FEATURE_LEVEL_MAX);
  const leader = cluster.serving() as SimNode;
  const victim = cluster.nodes.find((node) => node !== leader) as SimNode;
  const client = new SimClient(cluster, 1);
  client.connect(leader);
  cluster.network.delayUs = [5_000, 5_000];
  world.run(world.nowUs + 1_000_000);
  const isJustChecked = (): boolean =>
    !leader.parts?.raft.progress.some(({ isActive }) => isActive);
  t.ok(world.run(world.nowUs + 1_000_000, isJustChecked));
  const remove = (): unknown => {
    const said = [null, null, null, null, 'ops', 'why'];
    const asked = client.send([CommandKind.Member, Removed, victim.nodeId, ...said] as never);
    world.run(world.nowUs + 100_000);
    return codeOf(client, asked);
  };
  t.equal(remove(), ErrorCode.Ok);
  cluster.close();
});
