/** The guard of the application's role, on a database that has moved to another server. */
import pg from 'pg';
import t, { type Test } from 'tap';
import { PostgresGuard } from '../../src/guards/index.js';
import { Teardown } from '../clients/teardown.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { matchExactly } from '../repo/match-exactly.js';
import { conform } from './conformance.js';
import { PATIENT, tryOut } from './postgres-databases.js';
import { startPostgres } from './resources/postgres-resource.js';
import { runPatiently } from './run-guard.js';
import { runTool } from './servers/daemon.js';
import { addressOf, PostgresServer, programOf } from './servers/postgres-server.js';

const ROLES = `CREATE ROLE owner LOGIN; CREATE ROLE app LOGIN;
  ALTER DATABASE postgres OWNER TO owner`;
const TABLES = `CREATE TABLE cells (name text PRIMARY KEY, value text NOT NULL);
  CREATE TABLE reports (id int PRIMARY KEY); CREATE TABLE accounts (id int PRIMARY KEY);
  INSERT INTO reports VALUES (1); INSERT INTO accounts VALUES (7);
  SELECT holdfast.protect('reports', 'reports');
  CREATE TRIGGER guarded AFTER INSERT OR UPDATE OR DELETE ON accounts
  FOR EACH ROW EXECUTE FUNCTION holdfast.require_row('accounts/', 'id')`;
const GRANT = 'GRANT ALL ON cells, reports, accounts TO app';
const urlOf = (port: number, user = 'owner') => `postgres://${user}@127.0.0.1:${port}/postgres`;
const check = (lock: string, token: number, kind = 'exclusive') =>
  `SELECT holdfast.guard('${lock}', ${token}, '${kind}')`;

const teardown = new Teardown();
t.teardown(() => teardown[Symbol.asyncDispose]());

function poolOf(port: number, user: string): pg.Pool {
  const pool = new pg.Pool({ ...addressOf(port), user });
  teardown.teardown(() => pool.end());
  return pool;
}

async function migrate(t: Test, port: number): Promise<void> {
  const ran = await runPatiently(['migrate', '--postgres', urlOf(port), '--grant', 'app']);
  matchExactly(t, ran, { status: 0 });
}

const source = await PostgresServer.start(teardown.directory(), ['wal_level=logical']);
teardown.teardown(() => source.close());
const dump = `${teardown.directory()}/dump`;

t.test('the first database is used and dumped', async (t) => {
  const [admin, app] = [poolOf(source.port, 'postgres'), poolOf(source.port, 'app')];
  await admin.query(`${ROLES}; CREATE PUBLICATION everything FOR ALL TABLES`);
  await migrate(t, source.port);
  await poolOf(source.port, 'owner').query(`${TABLES}; ${GRANT}`);
  await app.query(`${check('accounts/7', 41)}; ${check('reports', 41)}`);
  // The newest reader overlaps another, and so is not in the first slot.
  const other = await app.connect();
  await other.query(`BEGIN; ${check('accounts/7', 42, 'shared')}`);
  await app.query(check('accounts/7', 45, 'shared'));
  await other.query('COMMIT');
  other.release();
  const words = ['-Fc', '--no-publications', '-f', dump, urlOf(source.port)];
  await runTool(programOf('pg_dump'), words);
});

function restore(port: number, ...flags: string[]): Promise<string> {
  return runTool(programOf('pg_restore'), [...flags, '-d', urlOf(port), dump]);
}

const MOVES: Record<string, (t: Test, port: number, admin: pg.Pool) => Promise<unknown>> = {
  'pg_restore with privileges': (_t, port) => restore(port),
  'pg_restore without privileges': async (t, port, admin) => {
    await restore(port, '--no-owner', '--no-acl');
    await admin.query(GRANT);
    await migrate(t, port);
  },
  'logical replication': async (_t, port, admin) => {
    await restore(port, '--schema-only');
    const from = urlOf(source.port, 'postgres');
    await admin.query(`CREATE SUBSCRIPTION move CONNECTION '${from}' PUBLICATION everything`);
    const copying = "SELECT FROM pg_subscription_rel WHERE srsubstate NOT IN ('s', 'r')";
    await waitFor('the copy', async () => (await admin.query(copying)).rowCount === 0);
    await admin.query('DROP SUBSCRIPTION move');
  },
};

async function checkEarlierMarks(t: Test, app: pg.Pool): Promise<void> {
  matchExactly(t, await new PostgresGuard(app, PATIENT).weaknesses(), [/fsync/]);
  await app.query(check('another lock', 1, 'shared'));
  for (const isolation of ['serializable', 'repeatable read', 'read committed']) {
    for (const [text, wanted] of [
      [check('accounts/7', 44), 'HF001'],
      [check('accounts/7', 40, 'shared'), 'HF001'],
      [check('reports', 40), 'HF001'],
      ['DELETE FROM accounts', 'HF002'],
      ['DELETE FROM reports', 'HF002'],
      [`${check('reports', 42, 'shared')}; DELETE FROM reports`, 'HF002'],
      [`${check('reports', 42)}; DELETE FROM reports`, 'ok'],
      [`${check('accounts/7', 46)}; DELETE FROM accounts`, 'ok'],
    ] as const) {
      t.equal(await tryOut(app, text, isolation), wanted, `${isolation}: ${text}`);
    }
  }
}

for (const [name, move] of Object.entries(MOVES)) {
  t.test(`after ${name}`, async (t) => {
    const resource = await startPostgres(teardown.directory());
    teardown.teardown(() => resource.close());
    const { port } = resource.place;
    const admin = poolOf(port, 'postgres');
    await admin.query(`DROP SCHEMA holdfast CASCADE; DROP TABLE cells; ${ROLES}`);
    await move(t, port, admin);
    await checkEarlierMarks(t, poolOf(port, 'app'));
    const place = { ...resource.place, user: 'app' };
    await conform(t, { ...resource, place });
  });
}
