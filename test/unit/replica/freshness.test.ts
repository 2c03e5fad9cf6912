/** A node's age counts from when it had last applied all that the leader had committed. */
import t, { type Test } from 'tap';
import { MessageKind } from '../../../src/core/raft/message.js';
import { whyNotReady } from '../../../src/gateway/http/routes/node-routes.js';
import { READY_AGE_MS_MAX } from '../../../src/gateway/limits.js';
import { AGE_MS_UNKNOWN as UNKNOWN } from '../../../src/limits.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { SimClient } from '../../sim/sim-client.js';
import { SimCluster, type SimNode } from '../../sim/sim-cluster.js';
import { World } from '../../sim/world.js';
import { entries, Follower } from './follower.js';

const MS = 1_000;

/** In tenths of a second, because the follower's clock also moves when it is read. */
const ageOf = ({ replica }: Follower): number => {
  const { ageMs } = replica.health();
  return ageMs === UNKNOWN ? ageMs : Math.round(ageMs / 100) * 100;
};

/** A leader with entries of term 1. */
function leaderOf(follower: Follower, nodeId = 1, term = 1) {
  return {
    append(index: number, last: number, commit: number): void {
      const fields = { index, logTerm: Math.min(index, 1), commit, hintIndex: commit };
      const sent = entries.slice(index, last);
      follower.take(MessageKind.Append, nodeId, term, { ...fields, entries: sent });
    },
    /** Sends a heartbeat every 50 ms. */
    beat(forMs: number, matched: number, committed: number): void {
      for (let ms = 0; ms < forMs; ms += 50) {
        follower.nowUs += 50 * MS;
        const fields = { commit: matched, hintIndex: committed };
        follower.take(MessageKind.Heartbeat, nodeId, term, fields);
      }
    },
    offer: (index: number) =>
      follower.take(MessageKind.SnapshotOffer, nodeId, term, { index, logTerm: 1 }),
  };
}

t.test('the age grows during a snapshot fetch and the entries after it', async (t) => {
  const follower = new Follower();
  const leader = leaderOf(follower);
  leader.append(0, 10, 10);
  leader.beat(3_000, 10, 10);
  t.equal(ageOf(follower), 0, 'in step and idle');
  t.equal(whyNotReady(follower.replica.health()), '');
  leader.offer(50);
  t.match(whyNotReady(follower.replica.health()), 'fetching a snapshot');
  leader.beat(5_000, 10, 70);
  t.equal(ageOf(follower), 5_000);
  follower.fetched(50);
  leader.beat(100, 50, 70);
  t.equal(ageOf(follower), 5_100, 'the snapshot is not all');
  t.match(whyNotReady(follower.replica.health()), 'catching up');
  leader.append(50, 70, 70);
  t.equal(ageOf(follower), 0);
});

t.test('the age grows while the log arrives slowly', async (t) => {
  const follower = new Follower();
  const leader = leaderOf(follower);
  leader.append(0, 10, 10);
  for (let last = 20; last < 80; last += 10) {
    leader.append(last - 10, last, 80);
    leader.beat(500, last, 80);
  }
  t.equal(ageOf(follower), 3_000);
  leader.append(70, 80, 80);
  t.equal(ageOf(follower), 0);
});

t.test('a node that has just started has no known age', async (t) => {
  const follower = new Follower();
  const leader = leaderOf(follower);
  t.equal(ageOf(follower), UNKNOWN, 'however short its process has run');
  leader.beat(100, 0, 80);
  t.equal(ageOf(follower), UNKNOWN);
  leader.append(0, 40, 80);
  leader.beat(2_000, 40, 80);
  t.equal(ageOf(follower), UNKNOWN);
  leader.append(40, 80, 80);
  t.equal(ageOf(follower), 0);
});

t.test('a node that lacks nothing becomes fresh by heartbeats alone', async (t) => {
  const follower = new Follower();
  leaderOf(follower).append(0, 10, 10);
  follower.nowUs += 9_000 * MS;
  leaderOf(follower, 3, 2).beat(2_000, 10, 10);
  t.equal(ageOf(follower), 0);
});

t.test('entries that are committed here but not applied yet do not count', async (t) => {
  const follower = new Follower();
  const leader = leaderOf(follower);
  leader.append(0, 10, 10);
  const { settle } = follower;
  follower.settle = () => undefined;
  leader.append(10, 80, 80);
  leader.beat(2_000, 80, 80);
  t.equal(ageOf(follower), 2_000);
  settle.call(follower);
  t.equal(ageOf(follower), 0);
});

/** A simulated cluster that grants a lock every 2 ms. */
function loaded(t: Test) {
  const world = new World(3);
  const cluster = new SimCluster(world, {});
  t.teardown(() => cluster.close());
  world.run(20_000 * MS, () => cluster.serving() !== undefined);
  const leader = cluster.serving() as SimNode;
  const client = new SimClient(cluster, 1);
  client.connect(leader);
  const send = (n: number): void => {
    client.send([CommandKind.Acquire, `id-${n}`, null, null, null, `lock-${n}`, 60_000]);
    world.after(2 * MS, () => send(n + 1));
  };
  send(1);
  world.run(world.nowUs + 500 * MS);
  return { world, cluster, leader, others: cluster.nodes.filter((node) => node !== leader) };
}

t.test('healthy followers stay ready under steady load', async (t) => {
  const { world, others } = loaded(t);
  let oldestMs = 0;
  world.run(world.nowUs + 2_000 * MS, () => {
    for (const { replica } of others) oldestMs = Math.max(oldestMs, replica!.health().ageMs);
    return false;
  });
  t.ok(oldestMs < READY_AGE_MS_MAX / 10, `the greatest age is ${oldestMs} ms`);
});

t.test('a restarted follower never reports less than its lag', async (t) => {
  const { world, cluster, leader, others } = loaded(t);
  const follower = others[0] as SimNode;
  cluster.crash(follower);
  world.run(world.nowUs + 1_000 * MS);
  const missed = leader.replica!.summary().commitIndex;
  const missedAtUs = world.nowUs;
  world.run(world.nowUs + 1_000 * MS);
  cluster.start(follower);
  let understatedMs = 0;
  const isReady = world.run(world.nowUs + 10_000 * MS, () => {
    const { replica } = follower;
    if (!replica) return false;
    const { ageMs } = replica.health();
    if (replica.summary().appliedIndex >= missed) return ageMs < READY_AGE_MS_MAX / 10;
    understatedMs = Math.max(understatedMs, (world.nowUs - missedAtUs) / MS - ageMs);
    return false;
  });
  t.equal(understatedMs, 0);
  t.ok(isReady, 'it becomes ready once it has caught up');
});
