/** The Redis guard in a cluster and under Sentinel, with the defaults of both drivers. */
import t, { type Test } from 'tap';
import { RedisGuard } from '../../src/guards/index.js';
import { Teardown } from '../clients/teardown.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { conformThrough } from './conformance.js';
import { RedisAccess, type RedisDriver, SLOT_TAG } from './resources/redis-resource.js';
import { startCluster, startSentinel, type Topology } from './servers/redis-topologies.js';

const prefix = `${SLOT_TAG}:mark:`;
const UNKNOWN = { code: 'UNKNOWN_OUTCOME' };

/** An account that has its own lock. */
function accountOf({ call }: RedisDriver, lock: string) {
  const key = `${SLOT_TAG}:${lock}`;
  const guard = new RedisGuard(call, { prefix });
  const run = (token: number, ...command: string[]) =>
    guard.write({ lock, token }, { keys: [key], commands: [command] });
  return {
    key,
    read: (token: number) => run(token, 'GET', key),
    debit: (token: number) => run(token, 'DECRBY', key, '10'),
    /** It is sent behind whatever the driver repeats. */
    balance: () => waitFor('the driver to reconnect', () => call(['GET', key])),
  };
}

async function cutsAReply(t: Test, { relay }: Topology, driver: RedisDriver): Promise<void> {
  const account = accountOf(driver, 'cut');
  await account.read(5);
  const lost = relay.loseReplyTo('DECRBY');
  const refused = t.rejects(account.debit(5), UNKNOWN);
  (await lost).cut();
  await refused;
  t.equal(await account.balance(), '-10');
}

/** The replica gets a write whose reply is lost, and misses a later mark. */
async function failsOver(t: Test, topology: Topology, driver: RedisDriver): Promise<void> {
  const { primary, replica, relay } = topology;
  const [former, newer] = [accountOf(driver, 'lost'), accountOf(driver, 'lost')];
  const unanswered = accountOf(driver, 'unanswered');
  await Promise.all([former.read(1), unanswered.read(5)]);
  const lost = relay.loseReplyTo('DECRBY');
  const refused = t.rejects(unanswered.debit(5), UNKNOWN);
  const request = await lost;
  const hasKey = async () => `${await replica.send('KEYS', '*')}`.includes(unanswered.key);
  await waitFor('the replica to have the write', hasKey);
  await replica.send('CONFIG', 'SET', 'masterauth', 'wrong');
  await replica.send('CLIENT', 'KILL', 'TYPE', 'master');
  let call = (args: string[]) => primary.send(...args);
  const holder = accountOf({ ...driver, call: (args) => call(args) }, 'lost');
  await holder.read(2);
  await topology.failOver();
  request.cut();
  await refused;
  t.equal(await unanswered.balance(), '-10', 'the write has run once');
  call = driver.call;
  await former.debit(1);
  await t.rejects(holder.debit(2), { code: 'CONFLICT', message: /lost the mark/ });
  t.strictSame(await newer.debit(3), [-20], 'a new lease passes');
}

t.jobs = 4;
for (const start of [startCluster, startSentinel]) {
  for (const name of ['ioredis', 'node-redis']) {
    t.test(`${name} and ${start.name}`, { timeout: 0 }, async (t) => {
      const teardown = new Teardown();
      t.teardown(() => teardown[Symbol.asyncDispose]());
      const topology = await start(teardown);
      const driver = (await topology.drivers[name]?.()) as RedisDriver;
      teardown.teardown(() => driver.close());
      const shared = { call: driver.call, close: () => undefined };
      const open = async (cell: string) => new RedisAccess(shared, cell, { prefix });
      await conformThrough(t, { counts: true, hasMarkForEachLock: true }, open);
      await t.test('a write whose reply is lost runs once', (t) => cutsAReply(t, topology, driver));
      await t.test('a failover repeats no write, and a lost mark is noticed', (t) =>
        failsOver(t, topology, driver),
      );
    });
  }
}
