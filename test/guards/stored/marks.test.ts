/** What each release's guards have stored holds under today's. MySQL is in mysql-cases.ts. */
import fs from 'node:fs';
import path from 'node:path';
import { DatabaseSync } from '@photostructure/sqlite';
import pg from 'pg';
import t, { type Test } from 'tap';
import {
  type Fence,
  type Guard,
  ObjectGuard,
  PostgresGuard,
  RedisGuard,
  SqliteGuard,
  WriteProxy,
} from '../../../src/guards/index.js';
import { Teardown } from '../../clients/teardown.js';
import type { Release } from '../../cluster/stored/releases.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { MemoryStore } from '../../unit/guards/memory-store.js';
import { LOCK, reader, staleBelow, writer } from '../fences.js';
import { addressOf, PostgresServer } from '../servers/postgres-server.js';
import { connectRedis, RedisServer } from '../servers/redis-server.js';
import {
  BARRIER,
  type GuardName,
  hasRowTrigger,
  hasTodaysSchema,
  keepsSharedMark,
  READER_TOKEN,
  type Recording,
  recordingsOf,
  WRITER_TOKEN,
} from './recordings.js';

const PATIENT = { stallMsMax: 600_000 };
const OLD_TRIGGER = /accepts a reader's write/;

const teardown = new Teardown();
t.teardown(() => teardown[Symbol.asyncDispose]());

/** Presents a fence to a guard. */
type Check = (fence: Fence) => Promise<unknown>;

async function forEach(t: Test, guard: GuardName, run: (t: Test, it: Recording) => Promise<void>) {
  for (const recording of recordingsOf(guard)) {
    await t.test(recording.release.name, (t) => run(t, recording));
  }
}

/** Checks that the marks of `LOCK` are read, obeyed and raised. Writer 21 is accepted last. */
async function checkLock(
  t: Test,
  release: Release,
  guard: Guard,
  check: Check,
  refused: number | null = 1,
) {
  const isShared = keepsSharedMark(release);
  const shared = isShared && { sharedToken: READER_TOKEN };
  t.strictSame(await guard.mark(LOCK), { lock: LOCK, token: WRITER_TOKEN, refused, ...shared });
  await t.rejects(check(reader(WRITER_TOKEN - 1)), staleBelow(WRITER_TOKEN));
  const highest = isShared ? READER_TOKEN : WRITER_TOKEN;
  await t.rejects(check(writer(highest - 1)), staleBelow(highest));
  await check(reader(20));
  await t.rejects(check(writer(19)), staleBelow(20));
  await t.resolves(check(writer(21)));
}

async function checkBarrier(t: Test, check: Check): Promise<void> {
  await t.rejects(check(writer(BARRIER.token - 1, BARRIER.lock)), staleBelow(BARRIER.token));
  await t.resolves(check(writer(BARRIER.token, BARRIER.lock)));
}

function openDatabase(t: Test, bytes: Buffer) {
  const file = path.join(teardown.directory(), 'marks.sqlite');
  fs.writeFileSync(file, bytes);
  const database = new DatabaseSync(file);
  t.teardown(() => database.close());
  return database;
}

t.test('PostgreSQL', async (t) => {
  const server = await PostgresServer.start(teardown.directory());
  teardown.teardown(() => server.close());
  const admin = new pg.Pool(addressOf(server.port));
  teardown.teardown(() => admin.end());
  await admin.query('CREATE ROLE app LOGIN');
  await forEach(t, 'postgres', async (t, { release, bytes }) => {
    await admin.query(`CREATE DATABASE "${release.name}"`);
    const poolOf = (user: string) =>
      new pg.Pool({ ...admin.options, database: release.name, user });
    // A dump changes the settings of its connection.
    const loader = poolOf('postgres');
    await loader.query(`${bytes}`).finally(() => loader.end());
    const [owner, app] = [poolOf('postgres'), poolOf('app')];
    t.teardown(() => Promise.all([owner.end(), app.end()]));
    const guard = new PostgresGuard(app, PATIENT);
    const run = (fence: Fence, sql = 'SELECT 1') =>
      guard.transaction(fence, (client) => client.query(sql));

    await t.resolves(guard.migrate(), 'a role that cannot update the schema can still start');
    await t.rejects(run(writer(WRITER_TOKEN - 1)), { code: 'STALE_TOKEN' });
    await t.resolves(run(reader(WRITER_TOKEN)));
    const schema = keepsSharedMark(release) ? /earlier release/ : /readers are not protected/;
    const [ofTriggers, ofSchema] = hasTodaysSchema(release) ? [[], []] : [[OLD_TRIGGER], [schema]];
    matchExactly(t, await guard.weaknesses(), [/fsync/, ...ofTriggers, ...ofSchema]);

    t.comment('after the migration, the role needs no new grant, and the triggers stay');
    await new PostgresGuard(owner, PATIENT).migrate();
    matchExactly(t, await guard.weaknesses(), [/fsync/, ...ofTriggers]);
    await checkLock(t, release, guard, run, 2);
    await checkBarrier(t, run);
    const checkTrigger = async (fence: Fence, update: string) => {
      await t.rejects(app.query(update), { code: 'HF002' });
      matchExactly(t, await run(fence, update), { rowCount: 1 });
    };
    await checkTrigger(writer(21), 'UPDATE counter SET n = 2');
    if (hasRowTrigger(release)) {
      await checkTrigger(writer(1, 'accounts/7'), 'UPDATE accounts SET balance = 90');
    }
  });
});

t.test('Redis', async (t) => {
  const server = await RedisServer.start(teardown.directory());
  teardown.teardown(() => server.close());
  const client = await connectRedis(server.port);
  teardown.teardown(() => client.destroy());
  await forEach(t, 'redis', async (t, { release, bytes }) => {
    for (const command of [['FLUSHALL'], ...JSON.parse(`${bytes}`)]) {
      await client.sendCommand(command);
    }
    const guard = new RedisGuard((args) => client.sendCommand(args));
    const check: Check = (fence) => guard.write(fence, { keys: ['k'], commands: [['GET', 'k']] });
    await checkLock(t, release, guard, check);
    await checkBarrier(t, check);
  });
});

t.test('SQLite', (t) =>
  forEach(t, 'sqlite', async (t, { release, bytes }) => {
    const guard = new SqliteGuard(openDatabase(t, bytes));
    const check: Check = async (fence) => guard.transaction(fence, () => undefined);
    await checkLock(t, release, guard, check);
    await checkBarrier(t, check);
  }),
);

t.test('the write proxy', (t) =>
  forEach(t, 'proxy', async (t, { release, bytes }) => {
    // No request is sent, so nothing dials the upstream.
    const options = { upstream: 'http://127.0.0.1', database: openDatabase(t, bytes) };
    const proxy = await WriteProxy.start(options, '127.0.0.1', 0);
    t.teardown(() => proxy.close());
    const { guard } = proxy.flights;
    t.strictSame(proxy.flights.list(), [
      { lock: 'in flight', token: 6, what: 'PUT /slow', reason: 'restart' },
      { lock: 'stuck', token: 3, what: 'PUT /stuck', reason: 'timeout' },
    ]);
    const check: Check = async (fence) => guard.transaction(fence, () => undefined);
    await checkLock(t, release, guard, check);
    await checkBarrier(t, check);
  }),
);

t.test('an object store', (t) =>
  forEach(t, 'objects', async (t, { release, bytes }) => {
    const store = new MemoryStore();
    for (const [key, text] of JSON.parse(`${bytes}`)) store.objects.set(key, Buffer.from(text));
    const guard = new ObjectGuard(store, 'report');
    const found = await guard.peek();
    t.strictSame([`${Buffer.from(found!.body)}`, found!.contentType], ['a,b', 'text/csv']);
    await checkLock(t, release, guard, (fence) => guard.claim(fence), null);
    await checkBarrier(t, (fence) => new ObjectGuard(store, 'raised').claim(fence));
  }),
);
