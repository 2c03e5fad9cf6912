/** The Redis guard and its commands against real servers: prefixes, clusters, memory, settings. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import t, { type Test } from 'tap';
import { RedisGuard, type RedisGuardOptions } from '../../src/guards/redis/redis-guard.js';
import { reservePorts } from '../cluster/harness/ports.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { containing, matchExactly } from '../repo/match-exactly.js';
import { runPatiently } from './run-guard.js';
import { connectRedis, RedisServer } from './servers/redis-server.js';

const LOCK = 'jobs/7';
const RAISE = ['raise', LOCK, '--token', '42'];
const STALE = { code: 'STALE_TOKEN', seen: 42 };

async function start(t: Test, extra: readonly string[] = [], options: RedisGuardOptions = {}) {
  const directory = mkdtempSync(path.join(tmpdir(), 'holdfast-redis-'));
  const server = await RedisServer.start(directory, extra);
  const client = await connectRedis(server.port);
  t.teardown(async () => {
    client.destroy();
    await server.close();
    rmSync(directory, { recursive: true, force: true });
  });
  const send = (...words: (string | number)[]) => client.sendCommand(words.map(String));
  const guard = new RedisGuard((words) => client.sendCommand(words), options);
  const write = (token: number, commands: string[][] = []) =>
    guard.write({ lock: LOCK, token }, { keys: [], commands });
  return { port: server.port, url: `redis://127.0.0.1:${server.port}`, send, guard, write };
}

t.test('a barrier reaches a mark with its own prefix and database', async (t) => {
  const prefix = '{orders}:mark:';
  const { url, send, write } = await start(t, [], { prefix });
  await send('SELECT', 3);
  await write(41);
  const elsewhere = await runPatiently([...RAISE, '--redis', url]);
  const warning = /no mark was found in key holdfast:mark:jobs\/7 in database 0.*--redis-prefix/;
  matchExactly(t, elsewhere, { status: 69, err: warning });
  for (const address of [`${url}?db=3`, `${url}/3`]) {
    const raised = await runPatiently([...RAISE, '--redis', address, '--redis-prefix', prefix]);
    matchExactly(t, raised, {
      status: 0,
      out: containing('key {orders}:mark:jobs/7 in database 3'),
      err: /^$/,
    });
    await t.rejects(write(41), STALE);
  }
});

t.test('the commands follow MOVED and ASK in a Redis Cluster', async (t) => {
  const prefix = '{orders}:mark:';
  const [ownerBus = 0, otherBus = 0] = await reservePorts(2);
  const startNode = (bus: number) =>
    start(t, ['--cluster-enabled', 'yes', '--cluster-port', String(bus)], { prefix });
  const [owner, other] = [await startNode(ownerBus), await startNode(otherBus)];
  await owner.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16_383);
  await other.send('CLUSTER', 'MEET', '127.0.0.1', owner.port, ownerBus);
  for (const node of [owner, other]) {
    const isReady = /cluster_state:ok.*cluster_known_nodes:2/s;
    await waitFor('the cluster', async () => isReady.test(`${await node.send('CLUSTER', 'INFO')}`));
  }
  await owner.write(41);
  const moved = await runPatiently([...RAISE, '--redis', other.url, '--redis-prefix', prefix]);
  matchExactly(t, moved, { status: 0, out: containing(`at 127.0.0.1:${owner.port}`), err: /^$/ });
  await t.rejects(owner.write(41), STALE);

  const slot = Number(await owner.send('CLUSTER', 'KEYSLOT', prefix));
  const idOf = async (node: typeof owner) => String(await node.send('CLUSTER', 'MYID'));
  await other.send('CLUSTER', 'SETSLOT', slot, 'IMPORTING', await idOf(owner));
  await owner.send('CLUSTER', 'SETSLOT', slot, 'MIGRATING', await idOf(other));
  await owner.send('MIGRATE', '127.0.0.1', other.port, prefix + LOCK, 0, 60_000);
  const words = ['raise', LOCK, '--token', '43', '--redis', owner.url, '--redis-prefix', prefix];
  const asked = await runPatiently([...words, '--json']);
  const location = containing(`at 127.0.0.1:${other.port}`);
  matchExactly(t, JSON.parse(asked.out), { fencing_token: 43, had_mark: true, location });
});

t.test('at maxmemory a barrier is raised and a stale token is refused', async (t) => {
  const { send, guard, write } = await start(t);
  await write(41);
  await send('CONFIG', 'SET', 'maxmemory', 1);
  t.equal((await guard.raise(LOCK, 42)).token, 42);
  await t.rejects(write(41), STALE);
  t.equal((await guard.mark(LOCK)).refused, 1);
  await t.rejects(write(42, [['SET', 'k', 'v']]), /^OOM/, "the program's writes stay limited");
});

t.test('a command that is too long for Lua is refused before any is carried out', async (t) => {
  const { send, write } = await start(t);
  const push = (words: number) => ['RPUSH', 'list', ...Array<string>(words - 2).fill('x')];
  for (const words of [8_000, 500_000]) {
    await t.rejects(write(41, [['SET', 'k', 'v'], push(words)]), { code: 'BAD_REQUEST' });
  }
  t.equal(await send('DBSIZE'), 0);
  t.strictSame(await write(41, [push(7_999)]), [7_997]);
});

t.test('weaknesses name what can lose a mark, and nothing else', async (t) => {
  const { port, send, guard, write } = await start(t, ['--repl-diskless-sync-delay', '0']);
  await send('CONFIG', 'SET', 'maxmemory-policy', 'volatile-lru');
  t.strictSame(await guard.weaknesses(), []);
  await send('CONFIG', 'SET', 'no-appendfsync-on-rewrite', 'yes');
  await write(42);
  const replica = await start(t, ['--replicaof', '127.0.0.1', String(port)]);
  await waitFor('the replica', async () => (await replica.guard.mark(LOCK)).token === 42);
  matchExactly(t, await guard.weaknesses(), [/no-appendfsync-on-rewrite is yes/, /failover/]);
  matchExactly(t, await replica.guard.weaknesses(), [/is a replica/]);
  await t.rejects(replica.write(41), STALE, 'also where the refusal cannot be counted');
  matchExactly(t, await runPatiently(['migrate', '--redis', replica.url]), {
    status: 69,
    err: /READONLY/,
  });
});

t.test('without CONFIG the mark is shown, with what could not be checked', async (t) => {
  const hidden = ['--rename-command', 'CONFIG', '', '--maxmemory-policy', 'allkeys-lru'];
  const { url, guard } = await start(t, hidden);
  await guard.raise(LOCK, 41);
  const shown = JSON.parse((await runPatiently(['show', LOCK, '--redis', url, '--json'])).out);
  t.equal(shown.fencing_token, 41);
  matchExactly(t, shown.weaknesses, [/allkeys-lru/, /CONFIG GET is not available.*appendfsync/]);
});

t.test('the documented ACL is enough, and migrate fails with less', async (t) => {
  const { port, send } = await start(t);
  const commands = ['+eval', '+evalsha', '+hmget', '+hset', '+hincrby', '+hdel'];
  await send('ACL', 'SETUSER', 'app', 'on', '>secret', '~holdfast:mark:*', ...commands);
  const store = ['--redis', `redis://app:secret@127.0.0.1:${port}`];
  matchExactly(t, await runPatiently(['migrate', ...store]), {
    status: 0,
    err: /INFO is not available/,
  });
  t.equal(await send('DBSIZE'), 0, 'the probe leaves no key');
  const raised = await runPatiently([...RAISE, '--allow-new-mark', ...store]);
  t.equal(raised.status, 0, raised.err);
  t.notMatch(raised.out + raised.err, 'secret');
  await send('ACL', 'SETUSER', 'app', '-hset');
  t.equal((await runPatiently(['migrate', ...store])).status, 69);
});
