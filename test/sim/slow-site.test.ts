/** Elections, reads and leadership transfers on slow disks and over long round trips. */
import t from 'tap';
import { CommandKind } from '../../src/schema/commands.js';
import { SimClient } from './sim-client.js';
import { SimCluster, type SimClusterOptions, type SimNode } from './sim-cluster.js';
import { evenSite, failOver, moveTo, nodesThatDoNotRead, SITES } from './slow-site.js';
import { World } from './world.js';

const MS = 1_000;
const SECOND_US = 1_000_000;
const SEEDS = 8;

function started(seed: number, options: SimClusterOptions = {}) {
  const world = new World(seed);
  const cluster = new SimCluster(world, options);
  world.run(20 * SECOND_US, () => cluster.serving() !== undefined);
  world.run(world.nowUs + SECOND_US);
  return { world, cluster, leader: cluster.serving() as SimNode };
}

/** Acquires a new lock every `gapMs` at whichever node serves. Returns the times of the grants. */
function load(cluster: SimCluster, gapMs: number): number[] {
  const { world } = cluster;
  const grantsUs: number[] = [];
  const client = new SimClient(cluster, 1);
  client.onReply = (reply) => {
    if (reply[1] === 0 && reply[2] !== null) grantsUs.push(world.nowUs);
  };
  const send = (n: number): void => {
    const leader = cluster.serving();
    if (leader !== undefined && leader.nodeId !== client.nodeId) client.connect(leader);
    client.send([CommandKind.Acquire, `id-${n}`, null, null, null, `lock-${n}`, 60_000]);
    world.after(gapMs * MS, () => send(n + 1));
  };
  send(1);
  return grantsUs;
}

function total(cluster: SimCluster, counter: string): number {
  const counts = cluster.nodes.map(({ replica }) => replica?.summary().counters[counter] ?? 0);
  return counts.reduce((sum, count) => sum + count, 0);
}

for (const site of SITES) {
  t.test(`a dead leader is replaced, and every node reads, with ${site.name}`, (t) => {
    const tookMs: number[] = [];
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const { cluster, leader } = started(seed);
      moveTo(cluster, site);
      const us = failOver(cluster, leader);
      tookMs.push(Math.round((us ?? Number.POSITIVE_INFINITY) / MS));
      if (us !== null) t.strictSame(nodesThatDoNotRead(cluster), [], `reads of seed ${seed}`);
      cluster.close();
    }
    t.ok(Math.max(...tookMs) < 20_000, `served after ${tookMs.join(', ')} ms`);
    t.end();
  });
}

t.test('three of five elect a leader although one of them commits in 3 s', (t) => {
  const { cluster, leader } = started(1);
  const [dead, slow] = cluster.nodes.filter((node) => node !== leader) as [SimNode, SimNode];
  cluster.crash(dead);
  slow.disk.fsyncUs = [3 * SECOND_US, 3 * SECOND_US];
  t.not(failOver(cluster, leader), null);
  t.end();
});

t.test('timeouts do not grow while a majority is down, so its return is used at once', (t) => {
  const { world, cluster, leader } = started(2);
  const down = [leader, ...cluster.nodes.filter((node) => node !== leader).slice(0, 2)];
  for (const node of down) cluster.crash(node);
  world.run(world.nowUs + 60 * SECOND_US);
  // It has a shorter log or the same, and does not time out before the others have.
  cluster.start(down[1] as SimNode);
  t.ok(world.run(world.nowUs + 700 * MS, () => cluster.serving() !== undefined));
  t.end();
});

t.test('timeouts are short again once there is a leader', (t) => {
  const { world, cluster, leader } = started(3);
  moveTo(cluster, evenSite(2_000, 0));
  t.not(failOver(cluster, leader), null);
  moveTo(cluster, evenSite(0, 0));
  world.run(world.nowUs + 5 * SECOND_US);
  t.ok((failOver(cluster, cluster.serving() as SimNode) as number) < 700 * MS);
  t.end();
});

t.test('a longer election timeout keeps a leader through a pause, and delays failover', (t) => {
  const timers = { heartbeatTicks: 20, electionTicks: 200 };
  const { world, cluster, leader } = started(4, { timers });
  const { ledTerm } = leader;
  cluster.pause(leader);
  world.run(world.nowUs + 1_500 * MS);
  cluster.resume(leader);
  world.run(world.nowUs + 10 * SECOND_US);
  t.equal(leader.ledTerm, ledTerm);
  const us = failOver(cluster, leader) as number;
  t.ok(us >= 1_800 * MS && us <= 4_100 * MS, `${us} µs`);
  t.end();
});

for (const nodes of [3, 5]) {
  for (const gapMs of [1, 200]) {
    for (const fault of ['hangs', 'takes 6 s', 'takes 1 s'] as const) {
      t.test(`a leader of ${nodes} whose disk ${fault} hands over, at ${gapMs} ms a call`, (t) => {
        const { world, cluster, leader } = started(5, { nodes });
        const grantsUs = load(cluster, gapMs);
        const us = (fault === 'takes 6 s' ? 6 : 1) * SECOND_US;
        leader.disk.fsyncUs = [us, us];
        leader.disk.isHeld = fault === 'hangs';
        const isReplaced = (): boolean => (cluster.serving() ?? leader) !== leader;
        t.ok(world.run(world.nowUs + SECOND_US, isReplaced), 'within a second');
        world.run(world.nowUs + 3 * SECOND_US);
        const gapsUs = grantsUs.map((atUs, at) => (grantsUs[at + 1] ?? world.nowUs) - atUs);
        t.ok(Math.max(...gapsUs) < SECOND_US, `the longest gap is ${Math.max(...gapsUs)} µs`);
        t.equal(total(cluster, 'slow_hand_overs'), 1);
        t.end();
      });
    }
  }
}

t.test('a follower that drops entries for its disk reports a growing age', (t) => {
  const { world, cluster, leader } = started(6);
  const follower = cluster.nodes.find((node) => node !== leader) as SimNode;
  load(cluster, 10);
  follower.disk.isHeld = true;
  world.run(world.nowUs + 10 * SECOND_US);
  t.ok((follower.replica?.health().ageMs as number) > 1_500);
  follower.disk.isHeld = false;
  world.run(world.nowUs + SECOND_US);
  t.ok((follower.replica?.health().ageMs as number) < 100);
  t.end();
});

for (const commitMs of [300, 1_000, 3_000]) {
  t.test(`the leader stays when every disk takes ${commitMs} ms`, (t) => {
    const { world, cluster, leader } = started(7);
    const { ledTerm } = leader;
    moveTo(cluster, evenSite(commitMs, 0));
    const grantsUs = load(cluster, 70);
    world.run(world.nowUs + 30 * SECOND_US);
    t.equal(leader.ledTerm, ledTerm);
    t.equal(total(cluster, 'slow_hand_overs'), 0);
    t.ok(grantsUs.length > 100, `${grantsUs.length} grants`);
    t.end();
  });
}

t.test('a slow leader stays when the majority needs its disk anyway', (t) => {
  const { world, cluster, leader } = started(8, { nodes: 3 });
  const { ledTerm } = leader;
  cluster.crash(cluster.nodes.find((node) => node !== leader) as SimNode);
  leader.disk.fsyncUs = [2 * SECOND_US, 2 * SECOND_US];
  load(cluster, 70);
  world.run(world.nowUs + 10 * SECOND_US);
  t.equal(leader.ledTerm, ledTerm);
  t.end();
});

for (const site of [evenSite(300, 0), evenSite(0, 300)]) {
  // A transfer that outlasts the election timeout is given up, and these delays come close to it.
  t.test(`most transfers under load take one election with ${site.name}`, (t) => {
    let direct = 0;
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const { world, cluster, leader } = started(seed);
      const { ledTerm } = leader;
      moveTo(cluster, site);
      load(cluster, 20);
      world.run(world.nowUs + 3 * SECOND_US);
      const target = cluster.nodes.find((node) => node !== leader) as SimNode;
      leader.parts?.raft.transfer(target.nodeId);
      world.run(world.nowUs + 10 * SECOND_US);
      t.ok(cluster.serving(), `a leader serves with seed ${seed}`);
      if (target.ledTerm === ledTerm + 1) direct += 1;
      cluster.close();
    }
    t.ok(direct > SEEDS / 2, `${direct} of ${SEEDS}`);
    t.end();
  });
}
