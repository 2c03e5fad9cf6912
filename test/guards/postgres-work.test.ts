/** PostgresGuard with queries that outlive the work, a silent server, and a lost mark. */
import pg from 'pg';
import t, { type Test } from 'tap';
import { type Fence, guardTransaction, PostgresGuard } from '../../src/guards/index.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { matchExactly } from '../repo/match-exactly.js';
import { useVirtualTime } from '../unit/virtual-time.js';
import { LOCK, reader, writer } from './fences.js';
import { HoldingRelay } from './holding-relay.js';
import { PATIENT, startDatabases } from './postgres-databases.js';

const ADD = 'UPDATE counter SET n = n + 1';
const ENDED = { code: 'BAD_REQUEST', message: /await every query/ };
const SILENT = { code: 'OVERLOADED', outcome: 'none' };
const LOST = { code: 'CONFLICT', outcome: 'none', message: /lost the mark/ };
/** With PATIENT: twice the stall, and the margin. */
const ANSWER_MS = 1_210_000;

const newDatabase = await startDatabases(t);

async function start(t: Test) {
  const database = await newDatabase(t);
  const { pool, guard } = database;
  await guard.migrate();
  await pool.query('CREATE TABLE counter AS SELECT 0 AS n');
  const count = async (): Promise<number> => (await pool.query('TABLE counter')).rows[0].n;
  const check = (fence: Fence) => guard.transaction(fence, async () => undefined);
  const begin = async (text = 'BEGIN', port = database.port): Promise<pg.Client> => {
    const client = new pg.Client({ ...pool.options, port });
    await client.connect();
    t.teardown(() => client.end());
    await client.query(text);
    return client;
  };
  return { ...database, count, check, begin };
}

/** Each form of a query, as a promise. */
const FORMS: Record<string, (db: pg.PoolClient, query: pg.QueryConfig) => Promise<unknown>> = {
  promise: (db, query) => db.query(query),
  callback: (db, query) =>
    new Promise((resolve, reject) => db.query(query, (e) => (e ? reject(e) : resolve(0)))),
  'callback in the configuration': (db, query) =>
    new Promise((resolve, reject) => {
      const callback = (error?: Error) => (error ? reject(error) : resolve(0));
      void db.query({ ...query, callback } as pg.QueryConfig);
    }),
  submittable: (db, query) =>
    new Promise((resolve, reject) => {
      db.query(new pg.Query(query)).on('end', resolve).on('error', reject);
    }),
};

for (const [form, send] of Object.entries(FORMS)) {
  t.test(`a query as a ${form} runs inside the transaction, or not at all`, async (t) => {
    const { guard, count } = await start(t);
    const add = { text: ADD };
    const kept = await guard.transaction(writer(1), async (db) => {
      await send(db, add);
      void send(db, add);
      return { db };
    });
    t.equal(await count(), 2, 'one that was sent in time is committed');
    await t.rejects(send(kept.db, add), ENDED);

    const leaving = (left: (db: pg.PoolClient) => Promise<unknown>) =>
      guard.transaction(writer(1), async (db) => {
        await send(db, add);
        left(db).catch(() => undefined);
      });
    await t.rejects(
      leaving((db) => send(db, add).then(() => send(db, add))),
      ENDED,
    );
    await t.rejects(
      leaving((db) => send(db, { text: 'SELECT 1 / 0' })),
      { code: '22012' },
    );
    const unsendable = { text: 'SELECT $1::jsonb', values: [{ n: 1n }] };
    await t.rejects(
      leaving((db) => Promise.all([send(db, add), send(db, unsendable)])),
      /BigInt/,
      'the server saw no error',
    );
    t.equal(await count(), 2);
  });
}

t.test('the work cannot give its connection away, or use it after it has thrown', async (t) => {
  const { guard, count } = await start(t);
  let kept: pg.PoolClient | undefined;
  const failing = guard.transaction(writer(1), async (db) => {
    kept = db.on('notice', () => undefined);
    t.ok(db instanceof pg.Client);
    t.equal(db.escapeLiteral("'"), "''''");
    t.throws(() => db.release(), { code: 'BAD_REQUEST' });
    t.throws(() => (db as unknown as pg.Client).end(), { code: 'BAD_REQUEST' });
    throw new Error('of the work');
  });
  await t.rejects(failing, /of the work/);
  await t.rejects(kept!.query(ADD), ENDED);
  t.equal(await count(), 0);
});

t.test('a call ends when the server is silent, and its connection is discarded', async (t) => {
  const { port, poolOf, count } = await start(t);
  const time = useVirtualTime(t);
  const add = (guard: PostgresGuard) => guard.transaction(writer(1), (db) => db.query(ADD));
  const read = (guard: PostgresGuard) => guard.transaction(reader(1), async () => undefined);
  const raise = (guard: PostgresGuard) => guard.raise(LOCK, 1);
  const mark = (guard: PostgresGuard) => guard.mark(LOCK);
  const unknown = { code: 'UNKNOWN_OUTCOME', outcome: 'unknown' };
  const fail = (guard: PostgresGuard) =>
    guard.transaction(writer(1), () => Promise.reject(new Error('of the work')));
  for (const [call, from, wanted] of [
    [add, 'BEGIN', SILENT],
    [add, 'admit_fence($1', SILENT],
    [add, '; COMMIT', unknown],
    [fail, 'ROLLBACK', { message: /of the work/ }],
    [read, 'COMMIT\0', SILENT],
    [raise, 'raise_mark', SILENT],
    [raise, 'COMMIT\0', unknown],
    [mark, 'COMMIT\0', SILENT],
  ] as const) {
    const relay = await HoldingRelay.start(port);
    t.teardown(() => relay.close());
    const pool = poolOf({ port: relay.port });
    relay.holdFrom(from);
    const failed = t.rejects<unknown>(call(new PostgresGuard(pool, PATIENT)), wanted, call.name);
    await relay.holds();
    time.advance(ANSWER_MS);
    await failed;
    t.equal(pool.totalCount, 0);
  }
  t.equal(await count(), 0);
});

t.test('a connection that comes too late goes back to the pool', async (t) => {
  const { port, poolOf } = await start(t);
  const time = useVirtualTime(t);
  const relay = await HoldingRelay.start(port);
  t.teardown(() => relay.close());
  const pool = poolOf({ port: relay.port });
  relay.holdFrom('database');
  const failed = t.rejects(new PostgresGuard(pool, PATIENT).mark(LOCK), SILENT);
  await relay.holds();
  time.advance(ANSWER_MS);
  await failed;
  relay.letGo();
  await waitFor('the connection to be idle', () => pool.idleCount === 1);
});

t.test('admit bounds its wait, and closes a connection that is silent', async (t) => {
  const { pool, port, guard, begin } = await start(t);
  const holder = await begin("BEGIN; SET LOCAL lock_timeout = '7min'");
  await guard.admit(holder, writer(1));
  t.strictSame((await holder.query('SHOW lock_timeout')).rows, [{ lock_timeout: '7min' }]);
  const impatient = new PostgresGuard(pool, { ...PATIENT, waitMsMax: 1 });
  const time = useVirtualTime(t);
  await t.rejects(impatient.admit(await begin(), writer(2)), SILENT);
  const relay = await HoldingRelay.start(port);
  t.teardown(() => relay.close());
  const client = await begin('BEGIN', relay.port);
  relay.holdFrom('admit_fence($1');
  const failed = t.rejects(guard.admit(client, writer(2)), SILENT);
  await relay.holds();
  time.advance(ANSWER_MS);
  await failed;
  await t.rejects(client.query('ROLLBACK'), /not queryable/);
});

t.test('every call limits idle time, and by default keeps a shorter limit', async (t) => {
  const { poolOf, begin } = await start(t);
  const show = async (db: Pick<pg.Client, 'query'>): Promise<string> =>
    Object.values((await db.query('SHOW idle_in_transaction_session_timeout')).rows[0]).join();
  for (const [own, options, wanted] of [
    [0, {}, '10s'],
    [3_600_000, {}, '10s'],
    [9_500, {}, '9500ms'],
    [9_500, PATIENT, '10min'],
  ] as const) {
    const guard = new PostgresGuard<pg.PoolClient>(
      poolOf({ idle_in_transaction_session_timeout: own }),
      options,
    );
    t.equal(await guard.transaction(writer(1), show), wanted);
    const client = await begin(`SET idle_in_transaction_session_timeout = ${own}; BEGIN`);
    await guard.admit(client, writer(1));
    t.equal(await show(client), wanted);
    await client.query('COMMIT; BEGIN');
    await guardTransaction(writer(1), ({ text, values }) => client.query(text, values), options);
    t.equal(await show(client), wanted);
    await client.query('COMMIT');
  }
});

t.test('the end of an idle transaction after admit does not end the process', async (t) => {
  const { pool, guard, begin } = await start(t);
  const client = await begin();
  await guard.admit(client, writer(1));
  const ended = new Promise((resolve) => client.once('end', resolve));
  await pool.query(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity
    WHERE state = 'idle in transaction'`);
  await ended;
  await t.rejects(client.query(ADD), /not queryable/);
});

t.test('a lease whose mark was lost is refused, and a later one passes', async (t) => {
  const { pool, guard, check, begin, count } = await start(t);
  for (const [first, next] of [
    [writer(5), writer(5)],
    [reader(15), reader(15)],
    [reader(25), writer(26)],
    [writer(35), reader(35)],
  ] as const) {
    await check(first);
    await pool.query('TRUNCATE holdfast.marks, holdfast.admission_slots');
    await t.rejects(
      guard.transaction(next, (db) => db.query(ADD)),
      LOST,
    );
    const client = await begin();
    await t.rejects(guard.admit(client, next), LOST);
    t.equal((await client.query('COMMIT')).command, 'ROLLBACK');
    t.strictSame(await guard.mark(LOCK), { lock: LOCK, token: 0, refused: 0 });
    await t.resolves(check({ ...next, token: next.token + 1 }));
  }
  t.equal(await count(), 0);
});

t.test('neither a rollback, an upgrade nor an old snapshot looks like a lost mark', async (t) => {
  const { guard, check, begin } = await start(t);
  await t.rejects(
    guard.transaction(writer(5), (db) => db.query('SELECT 1 / 0')),
    { code: '22012' },
  );
  const client = await begin();
  await guard.admit(client, writer(5));
  await client.query('ROLLBACK');
  await check(writer(5));
  const early = await begin('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
  await check(reader(8));
  await t.rejects(guard.admit(early, reader(8)), { code: '40001' });
  await early.query('ROLLBACK');
  await check(reader(8));
  await guard.transaction(writer(9), async () => undefined, { isolation: 'serializable' });
  await check(reader(12));
  await check(writer(12));
  matchExactly(t, await guard.mark(LOCK), { token: 12, sharedToken: 12 });
});

t.test('a pool that parses no types still refuses a stale token', async (t) => {
  const { pool, check, count } = await start(t);
  await check(writer(9));
  const raw = new pg.Pool({ ...pool.options, types: { getTypeParser: () => String } });
  t.teardown(() => raw.end());
  const add = (token: number) =>
    new PostgresGuard(raw, PATIENT).transaction(writer(token), (db) => db.query(ADD));
  await t.rejects(add(3), { code: 'STALE_TOKEN', seen: 9 });
  await add(9);
  t.equal(await count(), 1);
});

t.test('work that the idle limit has ended is told of that limit', async (t) => {
  const { guard } = await start(t);
  const idle = guard.transaction(writer(1), async (db) => {
    const closed = new Promise((resolve) => db.once('error', resolve));
    await db.query('SET LOCAL idle_in_transaction_session_timeout = 1');
    await closed;
    await db.query(ADD);
  });
  await t.rejects(idle, /stallMsMax/);
  const options = { isolationLevel: 'serializable' } as object;
  await t.rejects(
    guard.transaction(writer(1), async () => 0, options),
    /write isolation/,
  );
});
