/**
 * The guards for SQLAlchemy, asyncpg and pgx, and their examples in the guides, against a node and
 * a PostgreSQL. HOLDFAST_TEST_DRIVERS_PYTHON names a Python with other versions than Debian's.
 */
import fs from 'node:fs';
import path from 'node:path';
import pg from 'pg';
import t from 'tap';
import { Teardown } from '../../clients/teardown.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { addressOf, PostgresServer } from '../../guards/servers/postgres-server.js';
import { projectFile } from '../../repo/paths.js';
import { toolPath } from '../cluster/programs.js';
import { run } from '../package/project.js';
import { GO_ENVIRONMENT } from './go-environment.js';

const teardown = new Teardown();
t.teardown(() => teardown[Symbol.asyncDispose]());
const scratch = teardown.directory();
const postgres = await PostgresServer.start(teardown.directory());
teardown.teardown(() => postgres.close());
const db = new pg.Client(addressOf(postgres.port));
await db.connect();
teardown.teardown(() => db.end());
await db.query(readPage('src/guards/postgres/marks.sql'));
await db.query('CREATE TABLE accounts AS SELECT 7 AS id, 0 AS balance');
const database = `postgres@127.0.0.1:${postgres.port}/postgres`;
const url = (await Cluster.start({ test: t, nodes: 1 })).httpUrl(1);
fs.cpSync(projectFile('src/clients/go'), `${scratch}/src/holdfast`, { recursive: true });
const module = `${scratch}/src/user`;
fs.cpSync(projectFile('test/integration/clients/pgx-v5'), module, { recursive: true });

const addressed = (text: string): string =>
  text.replaceAll('http://127.0.0.1:7501', url).replaceAll('localhost/app', database);

function python(...args: string[]): Promise<string> {
  const program = process.env['HOLDFAST_TEST_DRIVERS_PYTHON'] ?? '/usr/bin/python3';
  return run(scratch, [program, '-B', ...args], { PYTHONPATH: projectFile('src/clients/python') });
}

/** Version 4 of pgx is Debian's. Version 5 is from the module proxy, and needs a newer Go. */
const PGX = {
  v4: {
    go: 'go',
    environment: { GO111MODULE: 'off', GOPATH: `${scratch}:/usr/share/gocode` },
    newPool: 'Connect',
    whenFinished: 'is refused',
  },
  v5: {
    go: toolPath('go'),
    environment: {
      GOPROXY: process.env['HOLDFAST_TEST_GOPROXY'] ?? process.env['GOPROXY'] ?? '',
      GOMODCACHE: `${scratch}/modules`,
      GOFLAGS: `${GO_ENVIRONMENT.GOFLAGS} -modcacherw`,
    },
    newPool: 'New',
    whenFinished: 'holdfast: the guard cannot use the transaction: tx is closed',
  },
} as const;
const VERSIONS = ['v4', 'v5'] as const;
type Version = (typeof VERSIONS)[number];

/** Runs statements that have `ctx` and `client`, and that return an error. */
function go(version: Version, statements: string, ...imports: string[]): Promise<string> {
  const names = ['context', 'log', 'holdfast', `github.com/jackc/pgx/${version}`, ...imports];
  const program = `package main
${names.map((name) => `import "${name}"`).join('\n')}
func run(ctx context.Context, client *holdfast.Client) error {
${addressed(statements)}
}
func main() {
  ctx := context.Background()
  client, err := holdfast.Connect(ctx, holdfast.Config{Endpoints: []string{"${url}"}})
  if err == nil { err = run(ctx, client); client.Close() }
  if err != nil { log.Fatal(err) }
}`;
  fs.writeFileSync(path.join(module, 'main.go'), program);
  const { go, environment } = PGX[version];
  return run(module, [go, 'run', 'main.go'], { ...GO_ENVIRONMENT, ...environment });
}

for (const [language, library, version] of [
  ['python', 'asyncpg'],
  ['go', 'pgx', 'v4'],
  ['go', 'pgx', 'v5'],
] as const) {
  const name = version ? `${library} ${version}` : library;
  t.test(`the example for ${name} writes once, and not with a stale token`, async (t) => {
    const blocks = codeBlocks(readPage(`docs/guide/${language}.md`));
    const { text } = blocks.find((block) => block.text.includes(library))!;
    const start = () => (version ? go(version, text) : python('-c', addressed(text)));
    await db.query('DELETE FROM holdfast.marks; UPDATE accounts SET balance = 100');
    await start();
    await db.query("SELECT holdfast.raise_mark('accounts/7', 5000000000000000)");
    await t.rejects(start(), /the database has seen a newer token/);
    t.strictSame((await db.query('SELECT balance FROM accounts')).rows, [{ balance: 90 }]);
  });
}

t.test('the Python guard works with each session and connection, or says why not', async (t) => {
  const checks = projectFile('test/integration/clients/guard_libraries.py');
  t.match(await python(checks, url, database), /^Ran 16 tests.*^OK$/ms);
});

const pgxChecks = (version: Version): string => `
conn, err := pgx.Connect(ctx, "postgresql://localhost/app")
if err != nil { return err }
pool, err := pgxpool.${PGX[version].newPool}(ctx, "postgresql://localhost/app")
if err != nil { return err }
stale, _ := client.Acquire(ctx, "it's $1")
stale.Release(ctx)
lease, _ := client.AcquireAll(ctx, []string{"first", stale.Name()})
permit, _ := client.Acquire(ctx, "pool", holdfast.WithPermits(1, 2))
show := func(what string, err error) {
  switch {
  case errors.Is(err, holdfast.ErrStaleToken): fmt.Println(what, "is stale")
  case errors.Is(err, holdfast.ErrBadRequest): fmt.Println(what, "is refused")
  default: fmt.Println(what, err)
  }
}
show("a pool", holdfast.GuardPgx(ctx, pool.Exec, lease))
show("a connection", holdfast.GuardPgx(ctx, conn.Exec, lease))
tx, _ := pool.Begin(ctx)
show("a semaphore", holdfast.GuardPgx(ctx, tx.Exec, permit))
show("another name", holdfast.GuardPgx(ctx, tx.Exec, lease, "another"))
show("a transaction", holdfast.GuardPgx(ctx, tx.Exec, lease))
var limits string
const own = \`SELECT current_setting('lock_timeout') || ' ' ||
  current_setting('idle_in_transaction_session_timeout')\`
for _, idle := range []time.Duration{0, 9 * time.Second, 0, time.Hour, 0, time.Hour} {
  holdfast.GuardPgxWith(ctx, tx.Exec, lease, holdfast.GuardOptions{IdleTimeout: idle})
  tx.QueryRow(ctx, own).Scan(&limits)
  fmt.Println("the limits", limits)
}
next, _ := conn.Begin(ctx)
show("the next", holdfast.GuardPgxWith(ctx, next.Exec, lease, holdfast.GuardOptions{Wait: 1}))
next.Rollback(ctx)
show("its commit", tx.Commit(ctx))
show("a finished one", holdfast.GuardPgx(ctx, tx.Exec, lease))
tx, _ = conn.Begin(ctx)
nested, _ := tx.Begin(ctx)
show("a nested one", holdfast.GuardPgx(ctx, nested.Exec, lease))
show("an old lease", holdfast.GuardPgx(ctx, tx.Exec, stale))
show("its commit", tx.Commit(ctx))
return nil`;

for (const version of VERSIONS) {
  t.test(`the Go guard takes a transaction of pgx ${version}, and nothing else`, async (t) => {
    const pool = `github.com/jackc/pgx/${version}/pgxpool`;
    const output = await go(version, pgxChecks(version), 'errors', 'fmt', 'time', pool);
    t.strictSame(output.trim().split('\n'), [
      'a pool is refused',
      'a connection is refused',
      'a semaphore is refused',
      'another name is refused',
      'a transaction <nil>',
      ...['10s', '9s', '9s', '1h', '10s', '1h'].map((idle) => `the limits 0 ${idle}`),
      "the next holdfast: an earlier holder's transaction still locks the mark: " +
        'ERROR: canceling statement due to lock timeout (SQLSTATE 55P03)',
      'its commit <nil>',
      `a finished one ${PGX[version].whenFinished}`,
      'a nested one <nil>',
      'an old lease is stale',
      'its commit commit unexpectedly resulted in rollback',
    ]);
  });
}
