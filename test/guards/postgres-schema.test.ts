/** Who can update the schema, what an earlier release leaves of it, and weak triggers. */
import t from 'tap';
import { PostgresGuard } from '../../src/guards/index.js';
import { fileAt, LAST_RELEASE_COMMIT, testWithOldBuild } from '../model/older-build.js';
import { matchExactly } from '../repo/match-exactly.js';
import { LOCK, reader, writer } from './fences.js';
import { PATIENT, startDatabases, tryOut } from './postgres-databases.js';
import { releasedGuards } from './released-guards.js';
import { runPatiently } from './run-guard.js';

const SCRIPT = 'src/guards/postgres/marks.sql';
const PROTECT = `SELECT holdfast.protect('counter', '${LOCK}')`;
const READERS_WRITE = `SELECT holdfast.guard('${LOCK}', 8, 'shared'); DELETE FROM counter`;
const guardOf = (token: number): string => `SELECT holdfast.guard('${LOCK}', ${token})`;
/** As a copy leaves them: a writer's mark, and readers in two slots. */
const COPY = `INSERT INTO holdfast.marks VALUES ('${LOCK}', 41);
  INSERT INTO holdfast.admission_slots
  VALUES ('${LOCK}', 'shared', 1, 40), ('${LOCK}', 'shared', 3, 43)`;

const newDatabase = await startDatabases(t, ['app', 'migrator']);
const migrate = (url: string) => runPatiently(['migrate', '--postgres', url]);

t.test('the owner of the schema needs no privilege on the database', async (t) => {
  const { pool, poolOf, urlOf } = await newDatabase(t);
  await pool.query('CREATE SCHEMA holdfast AUTHORIZATION migrator');
  t.equal((await migrate(urlOf('migrator'))).status, 0);
  await pool.query('DROP FUNCTION holdfast.raise_mark');
  const guard = new PostgresGuard(poolOf({ user: 'migrator' }), PATIENT);
  await guard.migrate();
  t.equal((await guard.raise(LOCK, 1)).token, 1, 'it can update the schema too');
  await pool.query(
    'DROP FUNCTION holdfast.raise_mark; REVOKE CREATE ON SCHEMA holdfast FROM migrator',
  );
  await t.rejects(guard.migrate(), { code: '42501' }, 'the failure of an owner is not hidden');
});

t.test('the command fails for a role that cannot make a needed update', async (t) => {
  const { pool, poolOf, urlOf, guard } = await newDatabase(t);
  await guard.migrate({ grantTo: ['app'] });
  t.equal((await migrate(urlOf('app'))).status, 0);
  await pool.query('DROP FUNCTION holdfast.require_row');
  matchExactly(t, await migrate(urlOf('app')), { out: '', err: /FORBIDDEN.*as the owner/ });
  const app = new PostgresGuard(poolOf({ user: 'app' }), PATIENT);
  await t.resolves(app.migrate(), 'a program can still start');
  matchExactly(t, await app.weaknesses(), [/fsync/, /lacks the current triggers/]);
});

t.test('a grant does not rely on the privileges of PUBLIC', async (t) => {
  const { pool, poolOf, guard } = await newDatabase(t);
  await guard.migrate();
  for (const kind of ['TABLES', 'SEQUENCES', 'FUNCTIONS']) {
    await pool.query(`REVOKE ALL ON ALL ${kind} IN SCHEMA holdfast FROM PUBLIC`);
  }
  const app = new PostgresGuard(poolOf({ user: 'app' }), PATIENT);
  matchExactly(t, await app.weaknesses(), [/fsync/]);
  await guard.migrate({ grantTo: ['app'] });
  for (const fence of [reader(1), writer(2)]) {
    await t.resolves(app.transaction(fence, async () => 0, { isolation: 'serializable' }));
  }
});

for (const [name, copy] of Object.entries({
  'by a subscription, after a first use': `SELECT holdfast.guard('other', 1, 'shared');
    SET LOCAL session_replication_role = replica; ${COPY}`,
  'without triggers': `ALTER TABLE holdfast.admission_slots DISABLE TRIGGER USER; ${COPY};
    ALTER TABLE holdfast.admission_slots ENABLE TRIGGER USER`,
  'without triggers, before a use of one slot': `
    ALTER TABLE holdfast.admission_slots DISABLE TRIGGER USER; ${COPY};
    ALTER TABLE holdfast.admission_slots ENABLE TRIGGER USER;
    SELECT holdfast.guard('other', 1, 'shared')`,
})) {
  t.test(`shared marks hold that were copied ${name}`, async (t) => {
    const { pool, poolOf, guard } = await newDatabase(t);
    await guard.migrate({ grantTo: ['app'] });
    await pool.query(copy);
    const app = poolOf({ user: 'app' });
    t.equal(await tryOut(app, guardOf(42), 'serializable'), 'HF001');
    t.equal(await tryOut(app, guardOf(43), 'serializable'), 'ok');
  });
}

testWithOldBuild(t, 'migrate repairs a copy that the last release has used', async (t) => {
  const { pool, guard } = await newDatabase(t);
  await pool.query(fileAt(LAST_RELEASE_COMMIT, SCRIPT));
  await pool.query(`${COPY}; SELECT holdfast.guard('other', 1, 'shared')`);
  matchExactly(t, await guard.weaknesses(), [/fsync/, /copied without its sequence/]);
  await guard.migrate();
  matchExactly(t, await guard.weaknesses(), [/fsync/]);
  t.equal(await tryOut(pool, guardOf(42), 'serializable'), 'HF001');
});

testWithOldBuild(t, 'the last release does not let readers write again', async (t) => {
  const { pool, poolOf, guard } = await newDatabase(t);
  const released = new (await releasedGuards()).PostgresGuard(pool, PATIENT);
  await pool.query('ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC');
  await released.migrate({ grantTo: ['app'] });
  await pool.query(`CREATE TABLE counter (); ${PROTECT}`);
  await guard.migrate();
  const app = new PostgresGuard(poolOf({ user: 'app' }), PATIENT);
  await t.resolves(app.migrate({ grantTo: ['app'] }), 'the former grants suffice');
  matchExactly(t, await guard.weaknesses(), [/fsync/, /counter accepts a reader's write/]);
  await released.migrate();
  await pool.query(PROTECT);
  t.equal(await tryOut(pool, READERS_WRITE), 'HF002');
  matchExactly(t, await guard.weaknesses(), [/fsync/]);

  await pool.query(fileAt(LAST_RELEASE_COMMIT, SCRIPT));
  await pool.query(`${PROTECT}; ${COPY.replaceAll(LOCK, 'copied')}`);
  t.equal(await tryOut(pool, READERS_WRITE), 'HF002', 'nor does its script');
  t.equal(await tryOut(pool, "SELECT holdfast.guard('copied', 42)", 'serializable'), 'HF001');
  await t.resolves(released.transaction(writer(9), (db) => db.query('DELETE FROM counter')));
  matchExactly(t, await guard.weaknesses(), [/fsync/, /of an earlier release/], 'protect is old');
});

function trigger(table: string, when = 'AFTER INSERT OR UPDATE OR DELETE'): string {
  return `CREATE OR REPLACE TRIGGER guarded ${when} ON ${table}
    FOR EACH ROW EXECUTE FUNCTION holdfast.require_row('é/', 'id')`;
}

const TABLE = `CREATE TABLE a (id int); ${trigger('a')}`;
const keyed = (type: string): string => `CREATE TABLE a (id ${type}); ${trigger('a')}`;
const PARTITIONED = `CREATE TABLE a (id int) PARTITION BY LIST (id);
  CREATE TABLE a7 PARTITION OF a FOR VALUES IN (7); CREATE TABLE a8 PARTITION OF a DEFAULT;
  INSERT INTO a VALUES (7); ${trigger('a', 'AFTER UPDATE OR DELETE')}`;
const REFERRING = `CREATE TABLE parent (id int PRIMARY KEY);
  CREATE TABLE a (id int REFERENCES parent); ${trigger('a')}`;

/** A set-up, its weakness, the advised remedy, and a write that the remedy stops. */
const WEAK: readonly (readonly [string, RegExp, string, string?])[] = [
  [
    PARTITIONED,
    /another partition/,
    trigger('a', 'BEFORE UPDATE OR DELETE'),
    "SELECT holdfast.guard('é/7', 1); UPDATE a SET id = 8",
  ],
  [PARTITIONED, /another partition/, trigger('a')],
  [
    REFERRING,
    /TRUNCATE … CASCADE/,
    "CREATE TRIGGER t BEFORE TRUNCATE ON a EXECUTE FUNCTION holdfast.require_exclusive('a')",
    'TRUNCATE parent CASCADE',
  ],
  [
    `${TABLE}; CREATE TABLE b () INHERITS (a)`,
    /child table/,
    trigger('b'),
    'INSERT INTO b VALUES (1)',
  ],
  [
    `${TABLE}; ALTER TABLE a DISABLE TRIGGER guarded`,
    /disabled/,
    'ALTER TABLE a ENABLE TRIGGER guarded',
  ],
  [
    `${TABLE}; ALTER ROLE app SET session_replication_role = replica`,
    /session_replication_role/,
    'ALTER TABLE a ENABLE ALWAYS TRIGGER guarded',
    'SET LOCAL session_replication_role = replica; INSERT INTO a VALUES (1)',
  ],
  [`${TABLE}; ALTER TABLE a RENAME id TO key`, /names no column/, 'ALTER TABLE a RENAME key TO id'],
  [
    `${keyed('timestamptz')}; ALTER FUNCTION holdfast.require_row RESET ALL`,
    /one row can have two locks/,
    'SELECT holdfast.pin_key_format()',
  ],
  [keyed('numeric'), /two locks/, 'ALTER TABLE a ALTER id TYPE numeric(20, 0)'],
  [
    `CREATE DOMAIN ratio AS float8; ${keyed('ratio')}`,
    /two locks/,
    'ALTER TABLE a ALTER id TYPE bigint',
  ],
];

t.test('a weak trigger for rows is reported, to any role, until it is mended', async (t) => {
  const { pool, poolOf, guard } = await newDatabase(t);
  await guard.migrate();
  const visitor = new PostgresGuard(poolOf({ user: 'migrator' }), PATIENT);
  for (const [setUp, weakness, remedy, write] of WEAK) {
    await pool.query(`DROP TABLE IF EXISTS a, parent CASCADE; ALTER ROLE app RESET ALL; ${setUp}`);
    matchExactly(t, await visitor.weaknesses(), [/fsync/, weakness], `${weakness}`);
    if (write) t.equal(await tryOut(pool, write), 'ok');
    await pool.query(remedy);
    matchExactly(t, await visitor.weaknesses(), [/fsync/], remedy);
    if (write) t.equal(await tryOut(pool, write), 'HF002');
  }
});
