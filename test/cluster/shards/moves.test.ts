/**
 * Workers add to a guarded counter for each name while their prefix moves back and forth, leaders
 * are killed, and a source is restored from before its move and rejoined.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { DatabaseSync } from '@photostructure/sqlite';
import t from 'tap';
import { type Client, isHoldfastError, type Lease } from '../../../src/client/index.js';
import { fenceOf, SqliteGuard } from '../../../src/guards/index.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { sized } from '../acceptance/size.js';
import { waitFor } from '../harness/wait-for.js';
import { Sharded } from './sharded.js';

const NAMES = ['eu/a', 'eu/b', 'eu/c'];

class Counters {
  /** The accepted writes of each name. */
  readonly writes = new Map(NAMES.map((name) => [name, [] as Lease[]]));
  isRunning = true;
  private readonly db = new DatabaseSync(':memory:');
  private readonly guard = new SqliteGuard(this.db);

  constructor() {
    this.db.exec('CREATE TABLE counters (name TEXT PRIMARY KEY, value INTEGER)');
  }

  valueOf(name: string): number {
    return Number(
      this.db.prepare('SELECT value FROM counters WHERE name = ?').get(name)?.value ?? 0,
    );
  }

  async work(client: Client, name: string): Promise<void> {
    while (this.isRunning) {
      await client
        .withLock(name, { ttlMs: 5_000 }, (lease) => this.add(lease))
        .catch((error) => {
          if (!isHoldfastError(error)) throw error;
          return delay(50);
        });
    }
  }

  /** The guard would refuse every write from a shard whose tokens had fallen. */
  servedBy(shard: string) {
    const before = [...this.writes.values()].map((all) => [all, all.length] as const);
    const isServed = () =>
      before.every(([all, count]) => all.length > count && all.at(-1)!.shard === shard);
    return waitFor(`writes under leases of ${shard}`, isServed, 180_000);
  }

  private async add(lease: Lease): Promise<void> {
    const { name } = lease;
    const writes = this.writes.get(name)!;
    const highest = writes.at(-1)?.token ?? 0;
    if (lease.token <= highest && lease.remainingMs() > 0)
      t.fail(`${lease.token} after ${highest}`);
    const value = this.guard.transaction(fenceOf(lease), () => this.valueOf(name));
    await delay(20);
    this.guard.transaction(fenceOf(lease), () => {
      this.db.prepare('REPLACE INTO counters VALUES (?, ?)').run(name, value + 1);
    });
    writes.push(lease);
  }
}

t.setTimeout(0);

t.test('no update is lost, and the tokens of each name rise', async (t) => {
  const shards = await Sharded.start({ test: t, nodes: 3 }, 2);
  const counters = new Counters();
  const clients = [await shards.connect('main'), await shards.connect('s1')];
  t.teardown(() => Object.assign(counters, { isRunning: false }));
  const workers = clients.flatMap((client) => NAMES.map((name) => counters.work(client, name)));
  const move = async (to: string) => {
    // An election can outlast a request of the command, which is then run again, as it advises.
    const run = () => shards.json('shard', 'move', 'eu/', '--to', to, '--pause', '60s');
    await waitFor(`the move to ${to}`, run, 180_000);
    await counters.servedBy(to);
  };
  const killLeader = async (name: string) =>
    shards.at(name).restart(await shards.at(name).leader());
  await counters.servedBy('main');
  for (let round = 0; round < sized(1, 10); round += 1) {
    await Promise.all([move('s1'), killLeader('main')]);
    await Promise.all([move('main'), killLeader('main'), killLeader('s1')]);
  }

  const backup = await shards.backUp('main');
  await move('s1');
  await shards.restore('main', backup);
  matchExactly(t, await shards.run('status'), {
    status: 69,
    out: /waits for holdfast shard rejoin/,
  });
  await counters.servedBy('s1');
  const { base } = await shards.rejoin();
  t.equal((await shards.json('shard', 'which', 'eu/a')).shard, 's1', 'the backup does not count');
  await move('main');
  await move('s1');

  counters.isRunning = false;
  await Promise.all(workers);
  for (const [name, writes] of counters.writes) {
    t.equal(counters.valueOf(name), writes.length, name);
    t.ok(writes.every(({ token }, at) => token > (writes[at - 1]?.token ?? 0)));
    t.ok(writes.at(-1)!.token > base);
  }
  await shards.at('s1').settled();
  const verified = await shards.json('verify', '--shard', 's1', '--scrub', '--every-node');
  t.equal(verified.sound, true, 'the audit stream is whole across its jumps');
});
