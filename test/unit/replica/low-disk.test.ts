/** Disks that run full under a shard: who leads, what is refused, and that it passes by itself. */

import t, { type Test } from 'tap';
import { LOG_FREE_BYTES_LOW, LOG_FREE_BYTES_RECOVERED } from '../../../src/limits.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { SimClient } from '../../sim/sim-client.js';
import { SimCluster, type SimNode } from '../../sim/sim-cluster.js';
import { World } from '../../sim/world.js';

const MIB = 1 << 20;
const LOW = LOG_FREE_BYTES_LOW / MIB - 1;
/** Not low, and not enough for one that was. */
const BETWEEN = LOG_FREE_BYTES_RECOVERED / MIB - 1;
const ROOMY = LOG_FREE_BYTES_RECOVERED / MIB;
const SECOND_US = 1_000_000;
const TTL_MS = 60_000;
const SAID = [null, null, null] as const;

class Shard {
  readonly world: World;
  readonly cluster: SimCluster;
  private readonly client: SimClient;

  constructor(t: Test, seed: number) {
    this.world = new World(seed);
    this.cluster = new SimCluster(this.world);
    this.client = new SimClient(this.cluster, 1);
    t.teardown(() => this.cluster.close());
    for (const node of this.cluster.nodes) node.freeMib = ROOMY;
    this.until('a leader', () => this.cluster.serving() !== undefined);
    this.pass(1);
  }

  get leader(): SimNode {
    this.until('a leader', () => this.cluster.serving() !== undefined);
    return this.cluster.serving() as SimNode;
  }

  get followers(): SimNode[] {
    const { leader } = this;
    return this.cluster.nodes.filter((node) => node !== leader);
  }

  until(what: string, isSo: () => boolean): void {
    this.world.run(this.world.nowUs + 20 * SECOND_US, isSo);
    if (!isSo()) throw new Error(`waited for ${what}`);
  }

  pass(seconds: number): void {
    this.world.run(this.world.nowUs + seconds * SECOND_US);
  }

  /** The reply of the leader. */
  ask(operation: readonly unknown[]): readonly unknown[] {
    const { leader, client } = this;
    if (client.nodeId !== leader.nodeId || !client.isConnected) client.connect(leader);
    const correlation = client.send(operation);
    this.until('an answer', () => client.replyTo(correlation) !== undefined);
    return client.replyTo(correlation) as readonly unknown[];
  }

  acquire(name: string): readonly unknown[] {
    return this.ask([CommandKind.Acquire, `of ${name}`, ...SAID, name, TTL_MS]);
  }

  counter(node: SimNode, name: string): number | undefined {
    return node.replica?.status().counters[name];
  }
}

t.test('a leader whose disk is low hands over, once, to a voter with room', (t) => {
  const shard = new Shard(t, 81);
  const first = shard.leader;
  const { term } = first.replica?.status() ?? { term: 0 };
  const [chosen, ...others] = shard.followers as [SimNode, ...SimNode[]];
  for (const node of others) node.freeMib = BETWEEN;
  shard.pass(1);
  const held = shard.acquire('held');
  first.freeMib = LOW;
  shard.until('another leader', () => shard.cluster.serving() === chosen);
  t.equal(shard.counter(first, 'low_hand_overs'), 1);
  t.equal(shard.counter(first, 'disk_low'), 1);
  t.equal(chosen.replica?.status().term, term + 1, 'handed over, not elected');
  t.equal(shard.acquire('next')[1], ErrorCode.Ok, 'one low disk refuses nothing');
  t.equal(shard.ask([CommandKind.Renew, null, ...SAID.slice(0, 2), null, held[4]])[1], 0);

  first.freeMib = BETWEEN;
  chosen.freeMib = LOW;
  shard.pass(30);
  t.equal(shard.leader, chosen, 'nobody is roomy: it stays where it is');
  t.equal(shard.counter(first, 'disk_low'), 1, 'a little space is not room again');
  first.freeMib = ROOMY;
  shard.until('the roomy one to lead', () => shard.cluster.serving() === first);
  t.equal(shard.counter(first, 'disk_low'), 0);
  t.end();
});

t.test('a voter that cannot take over is not asked all the time', (t) => {
  const shard = new Shard(t, 82);
  const { leader } = shard;
  const [deaf, ...others] = shard.followers as [SimNode, ...SimNode[]];
  for (const node of others) node.freeMib = BETWEEN;
  shard.pass(1);
  const { send } = shard.cluster.network;
  shard.cluster.network.send = (message) => {
    const isHandOver = message.from === leader.nodeId && message.kind === 11;
    if (!isHandOver) send.call(shard.cluster.network, message);
  };
  leader.freeMib = LOW;
  shard.pass(25);
  t.equal(shard.leader, leader, `${deaf.nodeId} never heard of it`);
  t.equal(shard.counter(leader, 'low_hand_overs'), 3, 'in 25 s');
  t.end();
});

t.test('without a majority with disk space, only existing leases go on', (t) => {
  const shard = new Shard(t, 83);
  const session = shard.ask([CommandKind.SessionOpen, 'of session', ...SAID, TTL_MS]);
  t.equal(session[1], ErrorCode.Ok);
  const [renewed, released] = [shard.acquire('renewed'), shard.acquire('released')];
  const own = [session[4], null, null] as const;
  const inSession = shard.ask([CommandKind.Acquire, 1, ...own, 'in session', TTL_MS]);
  t.equal(inSession[1], ErrorCode.Ok);
  const queue = [CommandKind.Acquire, 'of wait', ...SAID, 'renewed', TTL_MS, TTL_MS];
  t.equal(shard.ask(queue)[1], ErrorCode.Queued);
  const { leader, followers } = shard;
  const [second, third] = followers as [SimNode, SimNode];
  for (const node of [second, third]) node.freeMib = LOW;
  shard.pass(1);
  t.equal(shard.acquire('by three')[1], ErrorCode.Ok, 'three of five have room');

  const fourth = followers[2] as SimNode;
  fourth.freeMib = LOW;
  shard.until('the leader to know', () => shard.counter(leader, 'disks_short') === 1);
  const refused = shard.acquire('new');
  t.equal(refused[1], ErrorCode.NoSpace);
  t.ok(refused.includes(1_000), `it says when to come back: ${JSON.stringify(refused)}`);
  const open = [CommandKind.SessionOpen, 'of another', ...SAID, TTL_MS];
  t.equal(shard.ask(open)[1], ErrorCode.NoSpace);
  const disable = [CommandKind.Disable, 'of rule', ...SAID, 'x', null, 'ops', 'why'];
  t.equal(shard.ask(disable)[1], ErrorCode.NoSpace);
  t.equal(shard.acquire('renewed')[1], ErrorCode.Ok, 'who asks again for what it has is answered');

  t.equal(shard.ask([CommandKind.Acquire, 1, ...own, 'in session', TTL_MS])[1], ErrorCode.Ok);
  const next = [CommandKind.Acquire, 2, ...own, 'new in session', TTL_MS];
  t.equal(shard.ask(next)[1], ErrorCode.NoSpace);

  const lease = (reply: readonly unknown[]) => reply[4];
  t.equal(shard.ask([CommandKind.Renew, null, ...SAID, lease(renewed)])[1], ErrorCode.Ok);
  t.equal(shard.ask([CommandKind.Release, 'r', ...SAID, lease(released)])[1], ErrorCode.Ok);
  t.equal(shard.ask([CommandKind.Cancel, null, ...SAID, 'of wait'])[1], ErrorCode.Ok);
  t.equal(shard.ask([CommandKind.SessionRenew, null, ...own, TTL_MS])[1], ErrorCode.Ok);
  t.equal(shard.ask([CommandKind.SessionClose, null, ...own])[1], ErrorCode.Ok);

  fourth.freeMib = BETWEEN;
  shard.pass(1);
  t.equal(shard.acquire('new')[1], ErrorCode.NoSpace, 'not to and fro');
  fourth.freeMib = ROOMY;
  shard.until('room', () => shard.counter(shard.leader, 'disks_short') === 0);
  t.equal(shard.acquire('new')[1], ErrorCode.Ok, 'and nobody has done anything');
  t.end();
});

t.test('a voter that is down has no room, and silence alone fills no disk', (t) => {
  const shard = new Shard(t, 84);
  const { leader, followers } = shard;
  const [second, third, fourth] = followers as [SimNode, SimNode, SimNode];
  for (const node of [second, third]) shard.cluster.crash(node);
  shard.pass(3);
  t.equal(shard.acquire('by three')[1], ErrorCode.Ok);
  fourth.freeMib = LOW;
  shard.until('the leader to know', () => shard.counter(leader, 'disks_short') === 1);
  t.equal(shard.acquire('by two')[1], ErrorCode.NoSpace, 'the third would run full');
  shard.cluster.start(second);
  shard.until('room', () => shard.counter(leader, 'disks_short') === 0);
  t.equal(shard.acquire('by two')[1], ErrorCode.Ok);
  t.end();
});

t.test('a node that is low on disk makes a snapshot and drops old log', (t) => {
  const shard = new Shard(t, 85);
  const node = shard.followers[0] as SimNode;
  for (let at = 0; at < 10; at += 1) shard.acquire(`lock/${at}`);
  t.equal(shard.counter(node, 'snapshots_taken'), 0);
  node.freeMib = LOW;
  shard.until('a snapshot', () => shard.counter(node, 'snapshots_taken') === 1);
  shard.pass(5);
  t.equal(shard.counter(node, 'snapshots_taken'), 1, 'one, not one after the other');
  t.end();
});
