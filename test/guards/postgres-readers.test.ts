/** Readers on a real PostgreSQL: concurrency, isolation levels and the trigger. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import pg from 'pg';
import t, { type Test } from 'tap';
import { type Fence, fencesOf } from '../../src/guards/fence.js';
import { PostgresGuard } from '../../src/guards/postgres/postgres-guard.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { matchExactly } from '../repo/match-exactly.js';
import { projectFile } from '../repo/paths.js';
import { LOCK, reader, staleBelow, writer } from './fences.js';
import { addressOf, PostgresServer } from './servers/postgres-server.js';

const LEVELS = ['read committed', 'repeatable read', 'serializable'] as const;
const ADD = 'UPDATE counter SET n = n + 1';
const READ = 'SELECT n FROM counter';
const PATIENT = { stallMsMax: 600_000 };
const RETRY = { code: '40001' };

const scratch = mkdtempSync(path.join(tmpdir(), 'holdfast-postgres-'));
mkdirSync(path.join(scratch, 'server'));
const server = await PostgresServer.start(path.join(scratch, 'server'));
const admin = new pg.Client(addressOf(server.port));
await admin.connect();
await admin.query('CREATE ROLE app LOGIN; CREATE ROLE viewer LOGIN');
// A vacuum's locks would fail the transactions that must not wait.
await admin.query('ALTER SYSTEM SET autovacuum = off');
await admin.query('SELECT pg_reload_conf()');
t.teardown(async () => {
  await admin.end();
  await server.close();
  rmSync(scratch, { recursive: true, force: true });
});

let databases = 0;

function check(client: pg.Client, { lock, token, kind = 'exclusive' }: Fence) {
  return client.query('SELECT holdfast.guard($1, $2, $3)', [lock, token, kind]);
}

function add(guard: PostgresGuard, fence: Fence) {
  return guard.transaction(fence, (client) => client.query(ADD));
}

function read(guard: PostgresGuard, fence: Fence) {
  return guard.transaction(fence, (client) => client.query(READ));
}

function untilOneWaits() {
  const waiting = 'SELECT FROM pg_locks WHERE NOT granted';
  return waitFor('a lock wait', async () => (await admin.query(waiting)).rowCount === 1);
}

/** A new database with a counter that writer 5 has set to 1. */
async function start(t: Test) {
  databases += 1;
  const address = { ...addressOf(server.port), database: `test_${databases}` };
  await admin.query(`CREATE DATABASE ${address.database}`);
  const poolOf = (user = 'postgres'): pg.Pool => {
    const pool = new pg.Pool({ ...address, user });
    t.teardown(() => pool.end());
    return pool;
  };
  /** Takes the snapshot at once. Unless it `mayWait`, the transaction fails on any lock wait. */
  const begin = async (level = 'read committed', mayWait = false): Promise<pg.Client> => {
    const client = new pg.Client(address);
    await client.connect();
    t.teardown(() => client.end());
    await client.query(`BEGIN ISOLATION LEVEL ${level}; SELECT 1`);
    if (!mayWait) await client.query('SET LOCAL lock_timeout = 1');
    return client;
  };
  const pool = poolOf();
  await pool.query(`CREATE TABLE counter AS SELECT 0 AS n; GRANT ALL ON counter TO app;
    ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC`);
  const guard = new PostgresGuard(pool, PATIENT);
  await guard.migrate({ grantTo: ['app'] });
  await add(guard, writer(5));
  return { pool, poolOf, begin, guard };
}

for (const isolation of LEVELS) {
  t.test(`${isolation}: readers never wait for each other or conflict`, async (t) => {
    const { pool, begin, guard } = await start(t);
    await guard.raise('other', 5);
    for (const first of [10, 20, 30]) {
      const clients = [await begin(isolation), await begin(isolation), await begin(isolation)];
      await read(guard, reader(first));
      for (const [at, client] of clients.entries()) {
        const fences = fencesOf({ name: LOCK, names: [LOCK, 'other'], token: first + 3 - at });
        if (at === 1) fences.reverse();
        for (const fence of fences) await check(client, { ...fence, kind: 'shared' });
      }
      for (const client of clients) await client.query('COMMIT');
      for (const lock of [LOCK, 'other']) {
        await t.rejects(add(guard, writer(first + 2, lock)), staleBelow(first + 3));
      }
    }
    const { rows } = await pool.query('SELECT max(slot) FROM holdfast.admissions');
    t.ok(rows[0].max <= 4, 'rows are reused');
  });

  t.test(`${isolation}: a writer that began before the reader committed fails`, async (t) => {
    const { begin } = await start(t);
    // The first reader inserts a row, and the second updates it.
    for (const token of [8, 12]) {
      const [reading, writing] = [await begin(), await begin(isolation, true)];
      await check(reading, reader(token));
      const code = isolation === 'read committed' ? 'HF001' : '40001';
      const refused = t.rejects(check(writing, writer(token - 1)), { code });
      await untilOneWaits();
      await reading.query('COMMIT');
      await refused;
    }
  });

  t.test(`${isolation}: a reader waits for the write in flight, and sees it`, async (t) => {
    const { begin, guard } = await start(t);
    const writing = await begin();
    await check(writing, writer(5));
    await writing.query(ADD);
    const reading = guard.transaction(reader(8), (client) => client.query(READ), { isolation });
    await untilOneWaits();
    await writing.query('COMMIT');
    t.strictSame((await reading).rows, [{ n: 2 }]);
  });
}

t.test('a snapshot from before an older holder’s last write is error 40001', async (t) => {
  const { begin, guard } = await start(t);
  for (const fence of [reader(8), reader(8), writer(8)]) {
    const client = await begin('repeatable read');
    await add(guard, writer(5));
    await t.rejects(check(client, fence), RETRY);
  }
});

t.test('transactions of one writer do not conflict, and each is noticed', async (t) => {
  const { begin, guard } = await start(t);
  const second = await begin('repeatable read');
  await add(guard, writer(5));
  const reading = await begin('repeatable read');
  await t.resolves(check(second, writer(5)));
  await second.query('COMMIT');
  await t.rejects(check(reading, reader(8)), RETRY);
});

t.test('the first readers of a lock run side by side', async (t) => {
  const { pool, guard } = await start(t);
  const impatient = new PostgresGuard(pool, { ...PATIENT, waitMsMax: 1 });
  await t.resolves(guard.transaction(reader(8, 'new'), () => read(impatient, reader(9, 'new'))));
});

t.test('a reader’s rollback keeps the mark in transaction(), but not in plain SQL', async (t) => {
  const { begin, guard } = await start(t);
  const client = await begin();
  await guard.admit(client, reader(8));
  await client.query('ROLLBACK');
  await t.resolves(add(guard, writer(5)));
  const failing = guard.transaction(reader(8), (client) => client.query('SELECT 1 / 0'));
  await t.rejects(failing, { code: '22012' });
  await t.rejects(add(guard, writer(7)), staleBelow(8));
  t.strictSame(await guard.mark(LOCK), { lock: LOCK, token: 5, refused: 1, sharedToken: 8 });
});

t.test('a transaction can become READ ONLY after the check, not before', async (t) => {
  const { begin, guard } = await start(t);
  const [early, late] = [await begin(), await begin()];
  await early.query('SET TRANSACTION READ ONLY');
  await t.rejects(check(early, reader(8)), { code: '25006' });
  await check(late, reader(8));
  await late.query(`SET TRANSACTION READ ONLY; ${READ}; COMMIT`);
  await t.rejects(add(guard, writer(5)), staleBelow(8));
});

t.test('work under a shared fence may write only with refuseSharedWrites: false', async (t) => {
  const { pool, guard } = await start(t);
  await t.rejects(add(guard, reader(8)), { code: '25006', message: /needs an exclusive fence/ });
  const lax = new PostgresGuard(pool, { ...PATIENT, refuseSharedWrites: false });
  await t.resolves(add(lax, reader(8)));
  t.strictSame((await read(guard, reader(8))).rows, [{ n: 2 }]);
  await t.resolves(add(guard, writer(9)));
});

t.test('the trigger refuses a shared fence by default, also in partitions', async (t) => {
  const { pool } = await start(t);
  const guard = new PostgresGuard(pool, { ...PATIENT, refuseSharedWrites: false });
  const protect = (rest: string) =>
    pool.query(`SELECT holdfast.protect('orders', '${LOCK}'${rest})`);
  const insert = (fence: Fence, table: string, id: number) =>
    guard.transaction(fence, (client) => client.query(`INSERT INTO ${table} VALUES (${id})`));
  await pool.query(`CREATE TABLE orders (id int) PARTITION BY LIST (id);
    CREATE TABLE orders_1 PARTITION OF orders FOR VALUES IN (1)`);
  await protect('');
  await pool.query('CREATE TABLE orders_2 PARTITION OF orders FOR VALUES IN (2)');
  const targets = [
    ['orders', 1],
    ['orders_1', 1],
    ['orders_2', 2],
  ] as const;
  for (const [table, id] of targets) {
    await t.rejects(insert(reader(9), table, id), { code: 'HF002', message: /exclusive/ }, table);
    matchExactly(t, await insert(writer(9), table, id), { rowCount: 1 });
  }
  await protect(', refuse_shared => false');
  await t.resolves(insert(reader(9), 'orders_2', 2));
  matchExactly(t, await guard.weaknesses(), [/fsync/], 'that was asked for');
  await protect(', refuse_shared => true');
  await t.rejects(insert(reader(9), 'orders_2', 2), { code: 'HF002' });
});

t.test('a transaction may read under one lock and write under another', async (t) => {
  const { pool, begin, guard } = await start(t);
  await pool.query("SELECT holdfast.protect('counter', $1)", [LOCK]);
  const client = await begin();
  await check(client, reader(8, 'other'));
  await guard.admit(client, reader(8, 'third'));
  await check(client, writer(5));
  matchExactly(t, await client.query(ADD), { rowCount: 1 });
});

t.test('a writer that the shared mark refuses does not satisfy the trigger', async (t) => {
  const { pool, begin, guard } = await start(t);
  await pool.query("SELECT holdfast.protect('counter', $1)", [LOCK]);
  await read(guard, reader(8));
  const client = await begin();
  const { rows } = await client.query('SELECT * FROM holdfast.admit($1, 7)', [LOCK]);
  t.strictSame(rows, [{ is_accepted: false, seen: '8' }]);
  await t.rejects(client.query(ADD), { code: 'HF002' });
});

t.test('a schema whose functions the script of 0.1.0 has replaced still works', async (t) => {
  const { pool, begin, guard } = await start(t);
  await pool.query(readFileSync(projectFile('test/guards/released-marks.sql'), 'utf8'));
  await read(guard, reader(8));
  await t.rejects(add(guard, writer(5)), staleBelow(8));
  await t.rejects(guard.admit(await begin(), writer(5)), staleBelow(8));
  matchExactly(t, await guard.weaknesses(), [/fsync/, /readers are not protected/]);
  await guard.migrate();
  await t.rejects(check(await begin(), writer(5)), { code: 'HF001' });
});

t.test('access to the shared marks follows the grants on holdfast.marks', async (t) => {
  const { pool, poolOf, guard } = await start(t);
  await read(guard, reader(8));
  const viewer = poolOf('viewer');
  await pool.query('GRANT USAGE ON SCHEMA holdfast TO viewer');
  t.equal((await viewer.query('SELECT FROM holdfast.shared_marks')).rowCount, 0);
  await pool.query('GRANT SELECT ON holdfast.marks TO viewer');
  t.equal((await new PostgresGuard(viewer, PATIENT).mark(LOCK)).sharedToken, 8);
  const insert = "INSERT INTO holdfast.admissions VALUES ('a', 'shared', 1, 99)";
  await t.rejects(viewer.query(insert), { code: '44000' });
  t.equal((await viewer.query('UPDATE holdfast.admissions SET token = 0')).rowCount, 0);
});

t.test('writers of different locks do not abort each other at SERIALIZABLE', async (t) => {
  const { pool, begin, guard } = await start(t);
  const fences = [writer(9), writer(9, 'other')];
  await read(guard, reader(8));
  for (const fence of [...fences, ...fences]) await add(guard, fence);
  await pool.query('ANALYZE');
  const clients = [await begin('serializable'), await begin('serializable')];
  for (const [at, client] of clients.entries()) await check(client, fences[at]!);
  for (const client of clients) t.equal((await client.query('COMMIT')).command, 'COMMIT');
  await read(guard, reader(12));
  await t.rejects(check(await begin('serializable'), writer(11)), { code: 'HF001' });
});
