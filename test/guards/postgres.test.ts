/** The PostgreSQL guard and its commands on a real server: waits, roles, triggers, settings. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import pg from 'pg';
import t, { type Test } from 'tap';
import { PostgresGuard } from '../../src/guards/postgres/postgres-guard.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { containing, matchExactly } from '../repo/match-exactly.js';
import { projectFile } from '../repo/paths.js';
import { useVirtualTime } from '../unit/virtual-time.js';
import { runGuard, runPatiently } from './run-guard.js';
import { addressOf, PostgresServer } from './servers/postgres-server.js';

const FENCE = { lock: 'jobs/7', token: 41 };
const RAISE = ['raise', 'jobs/7', '--token', '42', '--allow-new-mark'];

const scratch = mkdtempSync(path.join(tmpdir(), 'holdfast-postgres-'));
mkdirSync(path.join(scratch, 'server'));
const server = await PostgresServer.start(path.join(scratch, 'server'));
const admin = new pg.Client(addressOf(server.port));
await admin.connect();
t.teardown(async () => {
  await admin.end();
  await server.close();
  rmSync(scratch, { recursive: true, force: true });
});

let databases = 0;

/** A new, empty database. */
async function start(t: Test) {
  databases += 1;
  const database = `test_${databases}`;
  await admin.query(`CREATE DATABASE ${database}`);
  const poolOf = (config: pg.PoolConfig = {}): pg.Pool => {
    const pool = new pg.Pool({ ...addressOf(server.port), database, ...config });
    t.teardown(() => pool.end());
    return pool;
  };
  const urlOf = (user = 'postgres') =>
    `postgres://${encodeURIComponent(user)}@127.0.0.1:${server.port}/${database}`;
  const pool = poolOf();
  return { database, pool, poolOf, urlOf, guard: new PostgresGuard(pool) };
}

t.test('a barrier gives up behind a transaction that holds the mark', async (t) => {
  const { database, pool, urlOf, guard } = await start(t);
  await guard.migrate();
  const holder = await pool.connect();
  t.teardown(() => holder.release());
  await holder.query("BEGIN; SELECT holdfast.guard('jobs/7', 41)");
  const impatient = new PostgresGuard(pool, { waitMsMax: 50 });
  await t.rejects(impatient.raise('jobs/7', 42), { code: 'OVERLOADED', outcome: 'none' });
  await t.test('from the command line', async (t) => {
    useVirtualTime(t); // so the server's answer comes before the deadline on any machine
    const ran = await runGuard([...RAISE, '--postgres', urlOf(), '--timeout', '100ms']);
    matchExactly(t, ran, { status: 69, out: /^$/, err: /OVERLOADED.*80 ms.*pg_terminate_backend/ });
  });
  const page = readFileSync(projectFile('docs/reference/guards.md'), 'utf8');
  const listed = await pool.query(/^SELECT DISTINCT pid.*$/m.exec(page)?.[0] ?? '');
  t.ok(
    listed.rows.some(({ query }) => query.includes("guard('jobs/7', 41)")),
    'the query in the docs',
  );
  await holder.query('LOCK TABLE holdfast.marks');
  await t.rejects(impatient.mark('jobs/7'), { code: 'OVERLOADED' });
  await holder.query('COMMIT');
  t.equal((await guard.mark('jobs/7')).token, 41, 'nothing was left waiting');
  const raised = await runPatiently([...RAISE, '--postgres', urlOf()]);
  matchExactly(t, raised, {
    status: 0,
    out: containing(`table holdfast.marks in database ${database}`),
  });
});

t.test('a role is told which grants it lacks, and can migrate once it has them', async (t) => {
  const { poolOf, urlOf, guard } = await start(t);
  const user = 'app "1"';
  await admin.query('CREATE ROLE "app ""1""" LOGIN');
  const app = new PostgresGuard(poolOf({ user }));
  await t.rejects(app.mark('jobs/7'), { message: /holdfast guard migrate/ });
  await guard.migrate();
  const write = () => app.transaction(FENCE, async () => 'written');
  await t.rejects(write(), { code: '42501', message: /USAGE.*--grant/ });
  matchExactly(t, await runPatiently(['migrate', '--postgres', urlOf(user)]), {
    status: 69,
    err: /USAGE/,
  });
  t.equal((await runPatiently(['migrate', '--postgres', urlOf(), '--grant', user])).status, 0);
  await Promise.all([1, 2, 3].map(() => guard.migrate({ grantTo: [user] })));
  await app.migrate();
  t.equal(await write(), 'written');
  t.equal((await app.raise('jobs/7', 42)).token, 42);
  matchExactly(t, await app.weaknesses(), [/fsync is off/]);
  t.match((await runGuard(['migrate', '--print', '--grant', user])).out, 'TO "app ""1""";');
});

t.test('the released schema works as it is, and is updated with its marks', async (t) => {
  const { pool, guard } = await start(t);
  await pool.query(readFileSync(projectFile('test/guards/released-marks.sql'), 'utf8'));
  await guard.raise('jobs/7', 42);
  const write = () => guard.transaction(FENCE, async () => undefined);
  await t.rejects(write(), { code: 'STALE_TOKEN' });
  await guard.migrate();
  const { rows } = await pool.query('SELECT lock_name, token, refused FROM holdfast.marks');
  t.strictSame(rows, [{ lock_name: 'jobs/7', token: '42', refused: '1' }]);
  await t.resolves(pool.query("CREATE TABLE a (); SELECT holdfast.protect('a', 'jobs/7')"));
});

t.test('work can choose its isolation level', async (t) => {
  const { guard } = await start(t);
  await guard.migrate();
  for (const isolation of ['repeatable read', 'serializable'] as const) {
    const show = 'SHOW transaction_isolation';
    const { rows } = await guard.transaction(FENCE, (client) => client.query(show), { isolation });
    t.strictSame(rows, [{ transaction_isolation: isolation }]);
  }
});

t.test('admit refuses to run outside a transaction', async (t) => {
  const { pool, guard } = await start(t);
  await guard.migrate();
  const client = await pool.connect();
  t.teardown(() => client.release());
  for (const each of [client, pool]) {
    await t.rejects(guard.admit(each, FENCE), { code: 'BAD_REQUEST', message: /BEGIN/ });
  }
  t.equal((await guard.mark('jobs/7')).token, 0);
});

t.test('the trigger covers partitions and child tables', async (t) => {
  const { pool, guard } = await start(t);
  await guard.migrate();
  await pool.query(`CREATE TABLE orders (id int) PARTITION BY LIST (id);
    CREATE TABLE orders_1 PARTITION OF orders FOR VALUES IN (1);
    CREATE TABLE parent (id int); CREATE TABLE child () INHERITS (parent);
    CREATE TRIGGER guarded BEFORE INSERT ON orders
      FOR EACH STATEMENT EXECUTE FUNCTION holdfast.require_guard('jobs/7')`);
  matchExactly(t, await guard.weaknesses(), [
    /fsync/,
    /trigger on orders is incomplete/,
    /orders accepts a reader's write/,
  ]);
  for (const table of ['orders', 'orders', 'parent']) {
    await pool.query("SELECT holdfast.protect($1, 'jobs/7')", [table]);
  }
  matchExactly(t, await guard.weaknesses(), [/fsync/]);
  await pool.query('CREATE TABLE orders_2 PARTITION OF orders FOR VALUES IN (2)');
  for (const [text, count] of [
    ['INSERT INTO orders VALUES (1)', 1],
    ['INSERT INTO orders_1 VALUES (1)', 1],
    ['INSERT INTO orders_2 VALUES (2)', 1],
    ['UPDATE orders_2 SET id = 2', 1],
    ['DELETE FROM orders_2', 1],
    ['TRUNCATE orders_1', null],
    ['INSERT INTO child VALUES (1)', 1],
  ] as const) {
    await t.rejects(pool.query(text), { code: 'HF002' }, text);
    matchExactly(t, await guard.transaction(FENCE, (client) => client.query(text)), {
      rowCount: count,
    });
  }
});

t.test('as a row trigger it lets the rows of a guarded write through', async (t) => {
  const { pool, guard } = await start(t);
  await guard.migrate();
  await pool.query(`CREATE TABLE a (id int); CREATE TRIGGER guarded BEFORE INSERT OR DELETE ON a
    FOR EACH ROW EXECUTE FUNCTION holdfast.require_guard('jobs/7')`);
  for (const text of ['INSERT INTO a VALUES (1)', 'DELETE FROM a']) {
    matchExactly(t, await guard.transaction(FENCE, (client) => client.query(text)), {
      rowCount: 1,
    });
  }
});

t.test('settings that could lose a mark are named', async (t) => {
  const { database, pool, poolOf, urlOf, guard } = await start(t);
  await guard.migrate();
  await pool.query(`ALTER TABLE holdfast.marks SET UNLOGGED; CREATE ROLE hasty;
    ALTER ROLE hasty IN DATABASE ${database} SET synchronous_commit = off;
    ALTER DATABASE ${database} SET synchronous_commit = off`);
  await pool.query("SELECT pg_create_physical_replication_slot('standby', false, true)");
  const shown = await runPatiently(['show', 'jobs/7', '--postgres', urlOf(), '--json']);
  const wanted = [/fsync is off/, /synchronous_commit is off:/, /unlogged/, /failover/, /hasty/];
  matchExactly(t, JSON.parse(shown.out).weaknesses, wanted);
  await pool.query(`ALTER TABLE holdfast.marks
    ADD COLUMN commits text DEFAULT current_setting('synchronous_commit')`);
  await new PostgresGuard(poolOf()).raise('jobs/7', 42);
  const { rows } = await pool.query('SELECT commits FROM holdfast.marks');
  t.strictSame(rows, [{ commits: 'on' }], 'a barrier is committed synchronously all the same');
});

t.test('an idle connection that the server ends does not end the process', async (t) => {
  const { database, pool, guard } = await start(t);
  await guard.migrate();
  const end = 'SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = $1';
  await admin.query(end, [database]);
  await waitFor('the pool to drop the connection', () => pool.totalCount === 0);
  t.equal((await guard.mark('jobs/7')).token, 0);
});

t.test('an address that the driver would misread is refused without being repeated', async (t) => {
  const place = `?host=127.0.0.1&port=${server.port}&password=secret`;
  for (const address of ['host=db dbname=app ', 'jdbc:postgresql://db/app', 'postgres:5432/app']) {
    const ran = await runPatiently(['migrate', '--postgres', address + place]);
    matchExactly(t, ran, { status: 64, err: /give a URL such as postgres:/ }, address);
    t.notMatch(ran.err, 'secret');
  }
});

t.test('an sslmode that only psql accepts gets remedies that work', async (t) => {
  const url = (await start(t)).urlOf().replace('127.0.0.1', 'localhost');
  const migrate = (query: string) => runPatiently(['migrate', '--postgres', `${url}?${query}`]);
  matchExactly(t, await migrate('sslmode=prefer'), { status: 69, err: /sslmode=disable/ });
  t.equal((await migrate('sslmode=disable')).status, 0);

  const cwd = path.join(scratch, 'server/data');
  const { uid, gid } = statSync(cwd);
  const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost';
  const words = `${request} -keyout server.key -out server.crt`.split(' ');
  execFileSync('openssl', words, { cwd, uid, gid, stdio: 'pipe' });
  await admin.query('ALTER SYSTEM SET ssl = on');
  await admin.query('SELECT pg_reload_conf()');
  await waitFor('TLS', async () => (await migrate('sslmode=no-verify')).status === 0);
  const err = /sslrootcert=FILE.*sslmode=no-verify/s;
  matchExactly(t, await migrate('sslmode=require'), { status: 69, err });
  t.equal((await migrate(`sslmode=require&sslrootcert=${cwd}/server.crt`)).status, 0);
});
