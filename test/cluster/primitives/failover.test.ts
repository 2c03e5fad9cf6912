/**
 * The lock primitives keep their promises through the shipped client while the leader is killed.
 * Each kill comes after a number of finished rounds, while the next rounds are under way.
 */
import { setImmediate } from 'node:timers/promises';
import t from 'tap';
import { type Client, connect, isHoldfastError, type Lease } from '../../../src/client/index.js';
import { FEATURE_LEVEL_PRIMITIVES } from '../../../src/schema/primitives.js';
import { sized } from '../../repo/size.js';
import { Cluster } from '../harness/cluster.js';
import { waitFor } from '../harness/wait-for.js';

const KILLS = sized(3, 12);
const ROUNDS_PER_KILL = sized(4, 20);
const SEATS = 5;
const CAPACITY = 4;
const LONG = { ttlMs: 600_000, waitMs: 600_000 };

t.setTimeout(0);

/** One activity. `rounds` counts those that have finished. */
class Workload {
  rounds = 0;
  readonly faults: string[] = [];

  demand(holds: boolean, fault: string): void {
    if (!holds) this.faults.push(fault);
  }
}

/** Keeps a lease for the time of a linearizable read, which has to show it as a holder. */
async function hold(client: Client, lease: Pick<Lease, 'name'>, load: Workload): Promise<void> {
  load.demand((await client.get(lease.name)).holderCount > 0, `${lease.name} is not held`);
  await setImmediate();
}

class ReadersAndWriters extends Workload {
  readersMost = 0;
  private readers = 0;
  private writers = 0;
  private writerToken = 0;

  async round(client: Client, seat: number): Promise<void> {
    const isWriter = seat < 2;
    const lease = await client.acquire('rw', { ...LONG, mode: isWriter ? 'exclusive' : 'shared' });
    this.demand(this.writers === 0, 'a grant beside a writer');
    this.demand(!isWriter || this.readers === 0, 'a writer beside a reader');
    this.demand(lease.token > this.writerToken, 'a token below that of the last writer');
    if (isWriter) [this.writers, this.writerToken] = [this.writers + 1, lease.token];
    else this.readers += 1;
    this.readersMost = Math.max(this.readersMost, this.readers);
    await hold(client, lease, this);
    if (isWriter) this.writers -= 1;
    else this.readers -= 1;
    await lease.release();
  }
}

class Semaphore extends Workload {
  takenMost = 0;
  private taken = 0;

  async round(client: Client, seat: number): Promise<void> {
    const permits = 1 + (seat % 3);
    const options = { ...LONG, mode: 'semaphore', capacity: CAPACITY, permits } as const;
    const lease = await client.acquire('pool', options);
    this.taken += permits;
    this.takenMost = Math.max(this.takenMost, this.taken);
    await hold(client, lease, this);
    this.taken -= permits;
    await lease.release();
  }
}

/** Everybody names the left fork first, which would deadlock with single locks. */
class Philosophers extends Workload {
  readonly meals = new Array<number>(SEATS).fill(0);
  private readonly used = new Set<string>();

  async round(client: Client, seat: number): Promise<void> {
    const forks = [`fork/${seat}`, `fork/${(seat + 1) % SEATS}`];
    const lease = await client.acquireAll(forks, { ...LONG, owner: `philosopher-${seat}` });
    this.demand(!forks.some((fork) => this.used.has(fork)), 'a fork is used twice');
    for (const fork of forks) this.used.add(fork);
    await hold(client, lease, this);
    for (const fork of forks) this.used.delete(fork);
    await lease.release();
    this.meals[seat]! += 1;
  }
}

/** Each owner holds a lock and asks for its neighbour's: in a ring, or in a chain with an end. */
class Cycles extends Workload {
  async round(clients: readonly Client[]): Promise<void> {
    const size = 2 + (this.rounds % (SEATS - 1));
    const isRing = this.rounds % 3 !== 0;
    const take = (seat: number, lock: number): Promise<Lease> =>
      clients[seat]!.acquire(`ring/${lock % size}`, { ...LONG, owner: `owner-${seat}` });
    const own = await Promise.all(clients.slice(0, size).map((_, seat) => take(seat, seat)));
    const refusals: unknown[] = [];
    const askNeighbour = async (lease: Lease, seat: number): Promise<void> => {
      try {
        if (isRing || seat < size - 1) await (await take(seat, seat + 1)).release();
      } catch (error) {
        if (!isHoldfastError(error) || error.code !== 'DEADLOCK') throw error;
        const { cycle = [] } = error.details;
        refusals.push([cycle.length, cycle[0]?.owner === `owner-${seat}`]);
      }
      await lease.release();
    };
    await Promise.all(own.map(askNeighbour));
    const [got, wanted] = [refusals, isRing ? [[size, true]] : []].map(String);
    this.demand(got === wanted, `a ${isRing ? 'ring' : 'chain'} of ${size} had refusals ${got}`);
  }
}

t.test('readers, permits, sets and cycles while the leader is killed', async (t) => {
  const cluster = await Cluster.start({ test: t, nodes: 3, hasHttp: false });
  await waitFor('the feature level', async () => {
    return (await cluster.status(await cluster.leader())).featureLevel >= FEATURE_LEVEL_PRIMITIVES;
  });
  const options = { endpoints: cluster.endpoints, deadlineMs: 60_000 };
  const clients = await Promise.all(Array.from({ length: SEATS }, () => connect(options)));
  t.teardown(() => Promise.all(clients.map((client) => client.close())));
  const [locks, pool, table] = [new ReadersAndWriters(), new Semaphore(), new Philosophers()];
  const cycles = new Cycles();
  const loads = [locks, pool, table, cycles];
  let isOver = false;
  // New rounds wait for a restart, which they would only slow down.
  let restarted = Promise.resolve();
  const repeat = async (load: Workload, round: () => Promise<void>): Promise<void> => {
    for (; !isOver; load.rounds += 1) await restarted.then(round);
  };
  const advance = async (): Promise<void> => {
    const count = (): number[] => [...loads.map(({ rounds }) => rounds), ...table.meals];
    const goals = count().map((rounds) => rounds + ROUNDS_PER_KILL);
    const isReached = (): boolean => isOver || count().every((done, at) => done >= goals[at]!);
    await waitFor('every workload and philosopher to advance', isReached, 120_000);
  };
  const killLeaders = async (): Promise<void> => {
    await advance();
    for (let kill = 0; kill < KILLS && !isOver; kill += 1) {
      const leader = await cluster.leader();
      await cluster.kill(leader);
      await advance();
      restarted = cluster.restart(leader);
      await restarted;
      await advance();
    }
  };
  const work = [locks, pool, table].flatMap((load) => {
    return clients.map((client, seat) => repeat(load, () => load.round(client, seat)));
  });
  const all = [...work, repeat(cycles, () => cycles.round(clients)), killLeaders()];
  await Promise.all(all.map((task) => task.finally(() => (isOver = true))));

  t.comment(`${KILLS} kills; rounds: ${loads.map(({ rounds }) => rounds)}`);
  t.strictSame(locks.faults, [], 'readers never overlap a writer');
  t.ok(locks.readersMost > 1, 'but they overlap each other');
  t.strictSame([pool.faults, pool.takenMost], [[], CAPACITY], 'permits reach the capacity at most');
  t.strictSame(table.faults, [], 'all philosophers ate, each with two forks of their own');
  t.strictSame(cycles.faults, [], 'each ring had one refusal, and no chain had any');
  const left: string[] = [];
  for await (const { name } of clients[0]!.list('')) left.push(name);
  t.strictSame(left, [], 'nothing stays behind');
  t.equal((await cluster.settled()).length, 3, 'the nodes have one digest');
  await Promise.all(clients.map((client) => client.close()));
});
