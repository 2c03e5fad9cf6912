/** The trigger for locks on rows passes a write only in the transaction that checked its token. */
import { writeFileSync } from 'node:fs';
import pg from 'pg';
import t, { type Test } from 'tap';
import { guardTransaction, PostgresGuard } from '../../src/guards/index.js';
import { Teardown } from '../clients/teardown.js';
import { reservePorts } from '../cluster/harness/ports.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { codeBlocks, readPage } from '../docs/markdown.js';
import { findProgram } from '../integration/cluster/programs.js';
import { fileAt, LAST_RELEASE_COMMIT, testWithOldBuild } from '../model/older-build.js';
import { Daemon, runTool } from './servers/daemon.js';
import { addressOf, PostgresServer, userForServer } from './servers/postgres-server.js';

const SCRIPT = 'src/guards/postgres/marks.sql';
const DEBIT = 'UPDATE accounts SET balance = balance - 10 WHERE id = 7';
const PATIENT = { stallMsMax: 600_000 };
const blockOf = (page: string, part: string) =>
  codeBlocks(readPage(page)).find(({ text }) => text.includes(part))!.text;
const TRIGGER = blockOf('docs/guide/guard-recipes.md', 'CREATE TRIGGER');
const writer = (id: unknown, token = 1) => `SELECT holdfast.guard('accounts/${id}', ${token})`;

const teardown = new Teardown();
t.teardown(() => teardown[Symbol.asyncDispose]());
const directory = teardown.directory();
const server = await PostgresServer.start(directory);
teardown.teardown(() => server.close());
const owner = new pg.Pool(addressOf(server.port));
teardown.teardown(() => owner.end());
const guard = new PostgresGuard(owner, PATIENT);
await owner.query(
  'CREATE USER app; ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC',
);

t.beforeEach(async () => {
  await owner.query(`DROP SCHEMA IF EXISTS holdfast CASCADE; DROP TABLE IF EXISTS accounts;
    CREATE TABLE accounts (id int, balance int) PARTITION BY LIST (id);
    CREATE TABLE other_accounts PARTITION OF accounts DEFAULT;
    INSERT INTO accounts VALUES (7, 100), (70, 100); GRANT ALL ON accounts, other_accounts TO app`);
  await guard.migrate({ grantTo: ['app'] });
  await owner.query(TRIGGER);
});

async function open(t: Test, port = server.port, user = 'app') {
  const client = new pg.Client({ ...addressOf(port), user }).on('error', () => undefined);
  await client.connect();
  t.teardown(() => client.end());
  /** Resolves with the SQLSTATE of the first statement that fails, or with 'ok'. */
  const run = async (...statements: string[]) => {
    try {
      for (const each of statements) await client.query(each);
      return 'ok';
    } catch (error) {
      await client.query('ROLLBACK');
      return (error as pg.DatabaseError).code;
    }
  };
  const commit = (...statements: string[]) => run('BEGIN', ...statements, 'COMMIT');
  return { client, run, commit };
}

async function balance(): Promise<number> {
  return (await owner.query('SELECT balance FROM accounts WHERE id = 7')).rows[0].balance;
}

t.test('only an exclusive check of the same lock in the same transaction counts', async (t) => {
  const { run, commit } = await open(t);
  t.equal(await run(DEBIT), 'HF002');
  t.equal(await commit(writer(7), DEBIT, DEBIT), 'ok');
  for (const before of [
    [],
    [writer(70)],
    [writer('')],
    [writer(7), 'COMMIT'],
    [writer(7), 'COMMIT AND CHAIN'],
    [writer(7), 'ROLLBACK AND CHAIN'],
    ['SAVEPOINT s', writer(7), 'ROLLBACK TO s'],
    ["SELECT holdfast.guard('accounts/7', 2, 'shared')"],
    ["SELECT holdfast.raise_mark('accounts/7', 5)", "SELECT holdfast.admit('accounts/7', 4)"],
  ]) {
    t.equal(await commit(...before, DEBIT), 'HF002', before.join('; '));
  }
  t.equal(await balance(), 80);
});

t.test('every kind of write needs the locks of all its rows', async (t) => {
  const { commit } = await open(t);
  for (const [write, ids] of [
    ['UPDATE accounts SET balance = 0', [7, 70]],
    ['UPDATE other_accounts SET balance = 1 WHERE id = 7', [7]],
    ['UPDATE accounts SET id = 8 WHERE id = 70', [70, 8]],
    ['DELETE FROM accounts WHERE id = 8', [8]],
    ['INSERT INTO accounts VALUES (9, 0)', [9]],
  ] as const) {
    const guards = ids.map((id) => writer(id));
    for (const missing of guards) {
      t.equal(await commit(...guards.filter((each) => each !== missing), write), 'HF002', write);
    }
    t.equal(await commit(...guards, write), 'ok', write);
  }
  t.equal(await commit(writer(''), 'INSERT INTO accounts VALUES (NULL, 0)'), 'HF002');
});

t.test('names and columns may be odd, and a wrong trigger refuses every write', async (t) => {
  const { commit } = await open(t, server.port, 'postgres');
  const insert = "INSERT INTO odd VALUES ('a,b''; 锁')";
  const guarded = "SELECT holdfast.guard('%s/a,b''; 锁', 1)";
  for (const [level, words, wanted] of [
    ['ROW', `'%s/', 'The "Key"'`, 'ok'],
    ['STATEMENT', `'%s/', 'The "Key"'`, '22023'],
    ['ROW', `'%s/'`, '22023'],
    ['ROW', `'%s/', 'id'`, '42703'],
  ]) {
    await owner.query(`DROP TABLE IF EXISTS odd; CREATE TABLE odd ("The ""Key""" text);
      CREATE TRIGGER t BEFORE INSERT ON odd FOR EACH ${level}
      EXECUTE FUNCTION holdfast.require_row(${words})`);
    t.equal(await commit(guarded, insert), wanted);
    t.equal((await owner.query('TABLE odd')).rowCount, wanted === 'ok' ? 1 : 0);
  }
});

/** A type, a key as the lock's name has it, and a setting that changes that text. */
const FORMATS = [
  ['timestamptz', '2030-01-02 03:04:05+00', "TimeZone = 'Asia/Tokyo'"],
  ['date', '2030-01-02', 'DateStyle = German'],
  ['date[]', '{2030-01-02}', 'DateStyle = German'],
  ['interval', '1 day', 'IntervalStyle = iso_8601'],
  ['float8', '0.30000000000000004', 'extra_float_digits = 0'],
  ['bytea', '\\x41', 'bytea_output = escape'],
] as const;
const keyed = (type: string, key: string) => `DROP TABLE IF EXISTS keyed;
  CREATE TABLE keyed AS SELECT '${key}'::${type} AS id;
  ${TRIGGER.replace('ON accounts', 'ON keyed')}`;
const GUARD_BY_SESSION = "SELECT holdfast.guard('accounts/' || id::text, 1) FROM keyed";
const TOUCH = 'UPDATE keyed SET id = id';

t.test('a row has one lock, whatever the settings of the session are', async (t) => {
  const { commit } = await open(t, server.port, 'postgres');
  for (const [type, key, setting] of FORMATS) {
    await owner.query(`${keyed(type, key)}; ${readPage(SCRIPT)}`);
    t.equal(await commit(`SET LOCAL ${setting}`, GUARD_BY_SESSION, TOUCH), 'HF002', type);
    t.equal(await commit(`SET LOCAL ${setting}`, writer(key), TOUCH), 'ok', type);
  }
});

testWithOldBuild(t, 'a migration changes no name that a trigger already derives', async (t) => {
  const { commit } = await open(t, server.port, 'postgres');
  const released = `DROP SCHEMA holdfast CASCADE; ${fileAt(LAST_RELEASE_COMMIT, SCRIPT)}`;
  const isWeak = async () => /keyed .*pin_key_format/.test((await guard.weaknesses()).join());
  for (const [type, key, setting] of FORMATS) {
    const write = () => commit(`SET LOCAL ${setting}`, GUARD_BY_SESSION, TOUCH);
    await owner.query(`${released}; ${keyed(type, key)}`);
    await guard.migrate();
    t.strictSame([await write(), await isWeak()], ['ok', true], type);
    await owner.query('SELECT holdfast.pin_key_format()');
    t.strictSame([await write(), await isWeak()], ['HF002', false], type);
  }
  const [[type, key, setting]] = FORMATS;
  await owner.query(`${released}; ${TRIGGER}`);
  await guard.migrate();
  await owner.query(keyed(type, key));
  const result = await commit(`SET LOCAL ${setting}`, GUARD_BY_SESSION, TOUCH);
  t.equal(result, 'HF002', 'a trigger with an integer key does not keep the former names');
});

t.test("through PgBouncer's transaction mode, no check outlives its transaction", async (t) => {
  const [port = 0] = await reservePorts(1);
  const settings = `[databases]\npostgres = host=127.0.0.1 port=${server.port} user=app
[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = ${port}\nunix_socket_dir =\nauth_type = any
pool_mode = transaction\ndefault_pool_size = 1\n`;
  writeFileSync(`${directory}/pgbouncer.ini`, settings);
  const bouncer = new Daemon('pgbouncer', directory);
  bouncer.start(findProgram('pgbouncer', 'pgbouncer'), ['pgbouncer.ini'], await userForServer());
  t.teardown(() => bouncer.end());
  await waitFor('PgBouncer', () => bouncer.output.includes('process up'));
  const [first, second] = [await open(t, port), await open(t, port)];
  await first.run('BEGIN');
  const fence = { lock: 'accounts/7', token: 1 };
  await guardTransaction(fence, ({ text, values }) => first.client.query(text, values), PATIENT);
  t.equal(await first.run(DEBIT, 'COMMIT'), 'ok');
  t.strictSame([await second.run(DEBIT), await first.commit(DEBIT)], ['HF002', 'HF002']);
  t.equal(await second.commit(writer(7, 2), DEBIT), 'ok');
  t.equal(await balance(), 80);
});

t.test("the reference's migration waits for a holder that has read", async (t) => {
  const [holder, migration] = [await open(t), await open(t, server.port, 'postgres')];
  await owner.query(`CREATE FUNCTION nothing() RETURNS trigger LANGUAGE plpgsql
    AS 'BEGIN RETURN NULL; END';
    CREATE CONSTRAINT TRIGGER deferred AFTER UPDATE ON accounts INITIALLY DEFERRED
    FOR EACH ROW EXECUTE FUNCTION nothing()`);
  await holder.run('BEGIN', writer(7), 'SELECT balance FROM accounts');
  const script = blockOf('docs/reference/guards.md', 'DISABLE TRIGGER').replace(/'\d+s'/g, '0');
  const migrated = migration.run(script);
  const waits = "SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock'";
  await waitFor('the migration to wait', async () => (await owner.query(waits)).rowCount === 1);
  t.equal(await holder.run('UPDATE accounts SET balance = 90 WHERE id = 7', 'COMMIT'), 'ok');
  t.strictSame([await migrated, await balance(), await holder.run(DEBIT)], ['ok', 91, 'HF002']);
});

t.test("the operator's command writes under a valid token, and its wait ends", async (t) => {
  const command = blockOf('docs/reference/guards.md', 'psql').replace(/^holdfast lock \S+ -- /, '');
  const url = `DATABASE_URL=postgres://app@127.0.0.1:${server.port}/postgres`;
  const operate = (token: number, text = command) =>
    runTool('env', [url, `HOLDFAST_TOKEN=${token}`, 'sh', '-c', text]);
  const { run } = await open(t);
  await run('BEGIN', writer(7, 5));
  await t.rejects(operate(6, command.replace('20000', '1')), /lock timeout/);
  await run('COMMIT');
  await t.rejects(operate(4), /STALE_TOKEN/);
  t.equal(await balance(), 100);
  await operate(6);
  t.equal(await balance(), 0);
});

testWithOldBuild(t, 'the released schema is migrated beside a running holder', async (t) => {
  const released = fileAt(LAST_RELEASE_COMMIT, SCRIPT);
  const bodies = released.split('$$').filter((_, at) => at % 2 === 1);
  t.strictSame(
    bodies.filter((body) => !readPage(SCRIPT).includes(`$$${body}$$`)),
    [],
  );
  await owner.query(`DROP SCHEMA holdfast CASCADE; ${released}`);
  await owner.query(`GRANT USAGE ON SCHEMA holdfast TO app; GRANT ALL ON holdfast.marks TO app;
    GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA holdfast TO app`);
  t.notMatch((await guard.weaknesses()).join(), /outdated/);
  const { run, commit } = await open(t);
  t.equal(await run('BEGIN', writer(7, 5)), 'ok');
  await guard.migrate();
  t.equal(await run('COMMIT'), 'ok');
  t.equal(await run(DEBIT), 'ok', 'the migration attaches no trigger');
  await owner.query(`${TRIGGER}; ${released}`);
  const results = [await run(DEBIT), await commit(writer(7, 4)), await commit(writer(7, 5), DEBIT)];
  t.strictSame(results, ['HF002', 'HF001', 'ok'], 'the released script undoes nothing');
});
