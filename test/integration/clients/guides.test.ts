/** The Python, Go and Java examples of the manual run as printed, with a node and a PostgreSQL. */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import pg from 'pg';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { FEATURE_LEVEL_UNFINISHED } from '../../../src/schema/primitives.js';
import { buildAdapter } from '../../clients/adapters/build.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { addressOf, PostgresServer } from '../../guards/servers/postgres-server.js';
import { RedisServer } from '../../guards/servers/redis-server.js';
import { javaHome, mavenJar } from '../../repo/java.js';
import { projectFile } from '../../repo/paths.js';
import { GO_ENVIRONMENT } from './go-environment.js';
import { examples, goProgram, javaProgram } from './guide-examples.js';
import { goTicketProgram, runJavaScriptTickets, TICKET_STEPS } from './ticket-examples.js';

const scratch = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-guides-'));
const directory = (name: string) => fs.mkdtempSync(path.join(scratch, name));
const postgres = await PostgresServer.start(directory('postgres'));
const db = new pg.Client(addressOf(postgres.port));
t.teardown(async () => {
  await db.end();
  await postgres.close();
  fs.rmSync(scratch, { recursive: true, force: true });
});
await db.connect();
await db.query(readPage('src/guards/postgres/marks.sql'));
await db.query('CREATE TABLE accounts AS SELECT 7 AS id, 0 AS balance');
const databaseUrl = `postgres://postgres@127.0.0.1:${postgres.port}/postgres?sslmode=disable`;
const jdbcTail = `//127.0.0.1:${postgres.port}/postgres?user=postgres`;
fs.cpSync(projectFile('src/clients/go'), `${scratch}/src/holdfast`, { recursive: true });

async function run(program: string, args: string[], env = process.env): Promise<string> {
  return (await promisify(execFile)(program, args, { env })).stdout;
}

function python(text: string): Promise<string> {
  const env = { ...process.env, PYTHONPATH: projectFile('src/clients/python') };
  return run('/usr/bin/python3', ['-B', '-c', text], env);
}

function go(text: string): Promise<string> {
  const file = `${directory('go')}/main.go`;
  fs.writeFileSync(file, text);
  const debian = { GO111MODULE: 'off', GOPATH: `${scratch}:/usr/share/gocode` };
  return run('go', ['run', file], { ...process.env, ...GO_ENVIRONMENT, ...debian });
}

/** The others run below, or in the tests frameworks, guard-libraries and guide-options. */
function plainExamples(language: string): string[] {
  const others = /django|celery|sqlalchemy|asyncpg|pgx|APP_TOKEN|slog/;
  return examples(language).filter((text) => !others.test(text));
}

async function startNode(test: Test): Promise<Cluster> {
  const cluster = await Cluster.start({ test, nodes: 1 });
  await waitFor('the feature level', async () => {
    return (await cluster.status(1)).featureLevel >= FEATURE_LEVEL_UNFINISHED;
  });
  return cluster;
}

/** Returns a function that runs a program against a new node, and a database without marks. */
async function prepare(test: Test, execute: typeof python): Promise<typeof python> {
  const cluster = await startNode(test);
  await db.query('DELETE FROM holdfast.marks; UPDATE accounts SET balance = 100');
  return (text) =>
    execute(
      text
        .replace(/http:\/\/127\.0\.0\.1:750\d/g, cluster.httpUrl(1))
        .replace(/127\.0\.0\.1:740\d/g, cluster.endpointList)
        .replace('//localhost/app"', (end) => (text.includes('jdbc:') ? `${jdbcTail}"` : end))
        .replaceAll('postgres://localhost/app', databaseUrl),
    );
}

for (const [language, execute, programs] of [
  ['Python', python, plainExamples('python')],
  ['Go', go, plainExamples('go').map((text) => goProgram(text))],
] as const) {
  t.test(`the examples in ${language} do what the guide says`, async (t) => {
    const start = await prepare(t, execute);
    let output = '';
    for (const program of programs) output += await start(program);
    t.match(output, /writing (the report|page 2) under token \d+/);
    t.match(output, /sending the invoices/);
    t.match(output, /the leader is 10\.0\.0\.7:8080.*scheduling turn 2/s);
    t.match(output, /the watch saw granted/);
    t.match(output, /reports\/daily is staging\/reports\/daily/);
    if (language === 'Python') {
      t.match(output, /importing feed 7 under token \d+\na second import returns None/);
      t.match(output, /the inner block has the same token: True/);
      t.match(output, /20 tasks had the lock in turn/);
      t.match(output, /leases acquired: 1/);
    }
    const again = (word: string) => start(programs.find((each) => each.includes(word)) ?? '');
    t.equal(await again('cron/'), 'another machine has the job\n');
    await db.query("SELECT holdfast.raise_mark('accounts/7', 5000000000000000)");
    await t.rejects(again('accounts/7'), /the database has seen a newer token/);
    t.strictSame((await db.query('SELECT balance FROM accounts')).rows, [{ balance: 90 }]);
  });
}

t.test('the Go example of tickets strands no lock and skips no work', async (t) => {
  t.equal(await (await prepare(t, go))(goTicketProgram()), TICKET_STEPS);
});

t.test('the JavaScript example of tickets strands no lock and skips no work', async (t) => {
  await using client = await connect({ endpoints: (await startNode(t)).endpoints });
  t.equal(await runJavaScriptTickets(client), TICKET_STEPS);
});

t.test('a proclaimed value shows in the snapshot of a prefix', async (t) => {
  const inPython = `import holdfast
client = holdfast.Client("http://127.0.0.1:7501")
client.elect("a b/c", "old").proclaim("new")
print(next(client.watch_prefix("a b/", snapshot=True)).locks[0].holder.metadata)`;
  const inGo = `leadership, _ := client.Elect(ctx, "a b/c", "old")
leadership.Proclaim(ctx, "new")
events, _ := client.Watch(ctx, "a b/", holdfast.WatchOptions{Prefix: true, Snapshot: true})
event, err := events.Next()
fmt.Println(event.Locks[0].Holder.Metadata)
return err`;
  t.equal(await (await prepare(t, python))(inPython), 'new\n');
  t.equal(await (await prepare(t, go))(goProgram(inGo)), 'new\n');
});

t.test('the guard of the Python client works with each driver, or says why not', async (t) => {
  const start = await prepare(t, python);
  t.equal(await start(readPage('test/integration/clients/guard_drivers.py')), 'checked\n');
});

t.test('the documented call of the Redis script refuses a stale token', async (t) => {
  const redis = await RedisServer.start(directory('redis'));
  t.teardown(() => redis.close());
  const blocks = codeBlocks(readPage('docs/reference/guards.md'));
  const call = blocks.find(({ text }) => text.startsWith('redis-cli EVAL'))?.text ?? '';
  const shell = (line: string) =>
    run('sh', ['-c', line.replace('redis-cli', `redis-cli -p ${redis.port}`)]);
  t.equal(await shell(call), '1\n0\n0\nOK\n');
  const stale = await shell(call.replace(' 41 ', ' 40 ').replace('120', '7'));
  t.equal(stale.trim(), 'STALE_TOKEN the mark is 41');
  t.equal(await shell('redis-cli GET cursor'), '120\n');
});

t.test('the examples in Java do what the guide says', async (t) => {
  const built = directory('java');
  await buildAdapter('java', built);
  const driver = await mavenJar('org.postgresql:postgresql:42.7.15', built);
  const classPath = [`${built}/src/holdfast/classes`, driver].join(path.delimiter);
  const start = await prepare(t, (text) => {
    fs.writeFileSync(`${built}/Example.java`, text);
    return run(`${javaHome()}/bin/java`, ['-cp', classPath, `${built}/Example.java`]);
  });
  let output = '';
  // SpringTest.java has the same beans.
  for (const text of examples('java').filter((each) => !each.includes('@Bean'))) {
    output += await start(javaProgram(text));
  }
  t.match(output, /under token \d+\nimported 42 rows\nsent under token \d+\nlocked with token/);
  t.match(output, /locked with token \d+\nreading under token \d+/);
  t.match(output, /the election was closed\nthe leader is 10\..*\nworking\ndeposited/);
  t.strictSame((await db.query('SELECT balance FROM accounts')).rows, [{ balance: 90 }]);
});
