/**
 * Tokens rise above those of a state that was lost (I2): on empty disks, on reverted disks and
 * after a restore, also with wrong clocks. Watches and the audit stream continue across the jumps.
 */
import t from 'tap';
import type { LockMachine } from '../../src/core/locks/lock-machine.js';
import { ELECTION_FLOOR_MAX, electionFloor } from '../../src/core/locks/revision-floors.js';
import { RESTORED_REVISION_MAX } from '../../src/limits.js';
import { aheadUntil } from '../../src/ops/recovery/floor-warnings.js';
import { CommandKind, FEATURE_LEVEL_FLOOR } from '../../src/schema/commands.js';
import { ErrorCode } from '../../src/schema/errors.js';
import { EventKind } from '../../src/schema/events.js';
import { savedCopy } from './saved-state.js';
import { SimClient } from './sim-client.js';
import { trueUnixMs, YEAR_MS } from './sim-clocks.js';
import { SimCluster, type SimClusterOptions, type SimNode } from './sim-cluster.js';
import { World } from './world.js';

const SECOND_US = 1_000_000;
const SEEDS = [1, 2, 3, 4];
const ONE_WRONG = [[], [9 * YEAR_MS], [-9 * YEAR_MS], [0, 9 * YEAR_MS, -9 * YEAR_MS]];

class Site {
  readonly cluster: SimCluster;
  private requests = 0;

  constructor(
    readonly world: World,
    options: SimClusterOptions = {},
  ) {
    this.cluster = new SimCluster(world, { nodes: 3, clockErrorsMs: [], ...options });
  }

  get unixSeconds(): number {
    return Math.floor(trueUnixMs(this.world.nowUs) / 1_000);
  }

  pass(us: number): void {
    this.world.run(this.world.nowUs + us);
  }

  /** Returns at the first moment at which a node serves. */
  leader(): SimNode {
    const { world, cluster } = this;
    world.run(world.nowUs + 10 * SECOND_US, () => cluster.serving() !== undefined);
    const leader = cluster.serving();
    if (leader === undefined) throw new Error('no node serves');
    return leader;
  }

  ask(operation: readonly unknown[], client = this.connect()): readonly unknown[] {
    const correlation = client.send(operation);
    this.world.run(this.world.nowUs + SECOND_US, () => client.replyTo(correlation) !== undefined);
    return client.replyTo(correlation) ?? [];
  }

  connect(node = this.leader()): SimClient {
    const client = new SimClient(this.cluster, 1);
    client.connect(node);
    return client;
  }

  /** The token of a grant of another lock each time. */
  grant(): number {
    this.requests += 1;
    const name = `lock ${this.world.nowUs} ${this.requests}`;
    const [, code, , , , token] = this.ask([CommandKind.Acquire, name, null, null, null, name]);
    if (code !== ErrorCode.Ok) throw new Error(`the acquire has failed with ${code}`);
    return Number(token);
  }

  elect(): void {
    const leader = this.leader();
    this.cluster.crash(leader);
    this.cluster.start(leader);
    this.leader();
  }

  save(): LockMachine {
    return savedCopy(this.leader().parts?.machine as LockMachine, this.cluster.clusterId);
  }

  /** Returns what the simulator has found. */
  lose(): string[] {
    const { cluster } = this;
    for (const node of cluster.nodes) cluster.crash(node);
    cluster.close();
    return [...cluster.problems, ...cluster.ledger.problems];
  }
}

t.test('a cluster on empty disks continues above the lost one, within a second', async (t) => {
  for (const clockErrorsMs of ONE_WRONG) {
    for (const seed of SEEDS) {
      const world = new World(seed);
      const tokens = [1, 2, 3].map(() => {
        const site = new Site(world, { clockErrorsMs });
        const token = site.grant();
        t.strictSame(site.lose(), []);
        return token;
      });
      t.ok(tokens.every((token, at) => token > (tokens[at - 1] ?? electionFloor(trueUnixMs(0)))));
      t.ok(Math.max(...tokens) <= electionFloor(trueUnixMs(world.nowUs)), 'no clock is ahead');
    }
  }
});

t.test('reverted disks repeat no token', async (t) => {
  for (const [seed, clockErrorsMs] of ONE_WRONG.entries()) {
    const site = new Site(new World(seed), { clockErrorsMs });
    site.grant();
    const origin = site.save();
    site.elect();
    const lost = [1, 2, 3].map(() => site.grant());
    site.lose();
    const reverted = new Site(site.world, { clockErrorsMs, origin });
    t.ok(reverted.grant() > Math.max(...lost));
    t.strictSame(reverted.lose(), []);
  }
});

t.test('a new cluster waits for a silent member, and does not begin without a jump', async (t) => {
  const site = new Site(new World(1));
  const silent = site.cluster.node(3);
  site.cluster.crash(silent);
  site.pass(5 * SECOND_US);
  t.equal(site.cluster.serving(), undefined);
  const awaited = site.cluster.nodes.flatMap(
    ({ replica }) => replica?.health().awaitedMembers ?? [],
  );
  t.strictSame(awaited, [3]);
  site.cluster.start(silent);
  t.ok(site.grant() > electionFloor(trueUnixMs(5 * SECOND_US)));
  t.strictSame(site.lose(), []);
});

t.test('the first jump comes when the level rises, without an election', async (t) => {
  const site = new Site(new World(2), { upgrades: true });
  t.equal(site.grant(), 1);
  const leader = site.leader();
  const others = site.cluster.nodes.filter((node) => node !== leader);
  // The last member to be upgraded is a follower.
  for (const node of [leader, ...others]) {
    t.equal(site.leader().replica?.featureLevel, FEATURE_LEVEL_FLOOR);
    site.cluster.crash(node);
    site.leader();
    site.cluster.start(node);
    site.pass(node === others[1] ? 0 : SECOND_US);
  }
  const { ledTerm } = site.leader();
  site.pass(SECOND_US);
  t.ok(site.grant() > electionFloor(trueUnixMs(0)));
  t.equal(site.leader().ledTerm, ledTerm);
  t.strictSame(site.lose(), []);
});

t.test('clocks that fall lower no token, and the fastest ones do not use them up', async (t) => {
  const site = new Site(new World(3));
  let last = site.grant();
  for (const years of [-60, 1, 0, 100_000, 100_000, 0]) {
    for (const node of site.cluster.nodes) node.clockErrorMs = years * YEAR_MS;
    site.elect();
    const token = site.grant();
    t.ok(token > last, `${years} years`);
    last = token;
  }
  t.ok(last > ELECTION_FLOOR_MAX && last < ELECTION_FLOOR_MAX + 100);
  t.strictSame(site.lose(), []);
});

t.test('a backup from before an election with fast clocks restores above its tokens', async (t) => {
  for (const errorMs of [0, 59_000, YEAR_MS, 100_000 * YEAR_MS]) {
    const site = new Site(new World(4));
    site.grant();
    const backup = site.save();
    for (const node of site.cluster.nodes) node.clockErrorMs = errorMs;
    site.elect();
    const granted = site.grant();
    site.lose();
    const { unixSeconds } = site;
    const needsFloor = aheadUntil(granted, unixSeconds) !== null;
    t.equal(needsFloor, errorMs >= YEAR_MS, 'status has said whether a floor is needed');
    const inputs = { unixSeconds, ageSeconds: 1, revisionFloor: needsFloor ? granted : 0 };
    const origin = backup.restored({ ...inputs, graceMs: 0 }, new Uint32Array(4).fill(0x07070707));
    t.ok(origin.revision <= RESTORED_REVISION_MAX, 'the restore is not refused');
    const restored = new Site(site.world, { origin });
    t.ok(restored.grant() > granted);
    t.strictSame(restored.lose(), []);
  }
});

t.test(
  'a lock that expires with a leader’s first entry is handed over after the jump',
  async (t) => {
    const site = new Site(new World(5));
    site.ask([CommandKind.Acquire, 'holds', null, null, null, 'a', 1_000]);
    site.ask([CommandKind.Acquire, 'waits', null, null, null, 'a', 1_000, 60_000]);
    const machine = site.save();
    site.lose();
    const floor = electionFloor(trueUnixMs(site.world.nowUs));
    machine.beginEntry(machine.appliedIndex + 1, machine.now + 1_000, 1, 2, 3, 4, floor);
    const events = [0, 1, 2].map((at) => machine.events.at(at));
    t.strictSame(
      events.map(({ kind, revision }) => [kind, revision - floor]),
      [
        [EventKind.Jumped, 1],
        [EventKind.Ended, 2],
        [EventKind.Granted, 3],
      ],
    );
  },
);

t.test('watches, expected revisions and audit pages continue across elections', async (t) => {
  const site = new Site(new World(6), { nodes: 5 });
  const first = site.grant();
  const leader = site.leader();
  const follower = site.cluster.nodes.find((node) => node !== leader) as SimNode;
  const watcher = site.connect(follower);
  const live = watcher.send([CommandKind.Watch, null, '', first + 1]);
  site.elect();
  const [, code, , , , second] = site.ask([
    ...[CommandKind.Acquire, 'unchanged', null, null, null],
    ...['a', null, null, null, null, null, first],
  ]);
  t.equal(code, ErrorCode.Ok, 'the jump has changed no lock');
  const resumed = watcher.send([CommandKind.Watch, null, '', first + 1_000]);
  site.pass(SECOND_US);
  for (const correlation of [live, resumed]) {
    const rows = watcher.replies.get(correlation)?.flatMap((reply) => reply[4] as unknown[][]);
    t.strictSame(
      rows?.map(([revision, kind, , , place]) => [revision, kind, place]),
      [
        [Number(second) - 1, EventKind.Jumped, first],
        [second, EventKind.Granted, 0],
      ],
    );
  }
  const left = [1, first, first + 1, second].map((from) => {
    return site.ask([CommandKind.Audit, null, from, 1], watcher)[9];
  });
  t.strictSame(left, [3, 2, 1, 0], 'a page counts the events that follow, and not the revisions');
  t.strictSame(site.lose(), []);
});
