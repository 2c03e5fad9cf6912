/**
 * The Python guide's examples lose no update in the real Django, FastAPI and Celery, and the
 * mistakes that it warns of do. A trigger stops each commit until the test lets it through.
 */
import pg from 'pg';
import t, { type Test } from 'tap';
import { Teardown } from '../../clients/teardown.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { addressOf, PostgresServer } from '../../guards/servers/postgres-server.js';
import { RedisServer } from '../../guards/servers/redis-server.js';
import { testCeleryTickets } from './celery-tickets.js';
import {
  type Framework,
  installFrameworks,
  PATIENCE_MS,
  type Server,
  startServer,
} from './framework-servers.js';
import { examples } from './guide-examples.js';

/** More than the 40 threads of FastAPI. */
const DEPOSITS = 60;
const SCHEMA = `
CREATE TABLE accounts AS SELECT 7 AS id, 0 AS balance;
CREATE TABLE commits (balance int);
CREATE FUNCTION before_commit() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  PERFORM pg_advisory_xact_lock_shared(1);
  INSERT INTO commits VALUES (NEW.balance);
  RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER before_commit AFTER UPDATE ON accounts
  INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION before_commit()`;

/** A text of an example, and its replacement. */
type Edit = readonly [string | RegExp, string];

const ATOMIC_REQUESTS: Edit = ['@transaction.non_atomic_requests\n', ''];
const COMMITTING_DEPENDENCY = `from fastapi import Depends

async def begin():
    async with Session.begin() as session:
        yield session

app = `;
const TWO_LIFETIMES = `from fastapi.testclient import TestClient
from fastapi_site.example import app
for _ in range(2):
    with TestClient(app) as http:
        print(http.post("/accounts/7/deposit").json()["balance"])`;
const REFUSED: Readonly<Record<string, Edit>> = {
  'locked below atomic': [/(@client.*\n)(@transaction.*\n)/, '$2$1'],
  ATOMIC_REQUESTS,
};
const MISTAKES: Readonly<Record<string, readonly [Framework, ...Edit[]]>> = {
  'within_transaction=True': ['django', ATOMIC_REQUESTS, ['ttl=', 'within_transaction=True, ttl=']],
  'a session from a dependency': [
    'fastapi',
    ['app = ', COMMITTING_DEPENDENCY],
    ['account_id: int', 'account_id: int, session=Depends(begin)'],
    [', Session.begin() as session', ''],
  ],
};

const ENDPOINT = / {4}async with client\.lock.*/s;
const IN_SESSION = `async with Session.begin() as session:
            (await session.get(Account, account_id)).balance += 1`;
const IN_THREAD = 'await asyncio.to_thread(add, account_id)';
const ADD = `
import asyncio, psycopg

def add(account_id):
    with psycopg.connect("postgresql://localhost/app") as db:
        row = db.execute("SELECT balance FROM accounts WHERE id = %s", [account_id]).fetchone()
        db.execute("UPDATE accounts SET balance = %s WHERE id = %s", [row[0] + 1, account_id])
`;
/** A process that ends before its work leaves the lock to expire, so this TTL is shorter. */
const TERMS = 'f"accounts/{account_id}", wait=None, ttl=20';
const inBlock = (work: string): Edit => [
  ENDPOINT,
  `    async with client.lock(${TERMS}):\n        ${work}\n${ADD}`,
];
const afterAcquire = (work: string): Edit => [
  ENDPOINT,
  `    lease = await client.acquire(${TERMS})
    try:\n        ${work}\n    finally:\n        await lease.release()\n${ADD}`,
];
const SHUTDOWNS: Readonly<Record<string, readonly Edit[]>> = {
  'the example': [['ttl=600', 'ttl=20']],
  'a plain acquire': [afterAcquire(IN_SESSION)],
  'a block with a thread': [inBlock(IN_THREAD)],
  'a plain acquire with a thread': [afterAcquire(IN_THREAD)],
};

t.setTimeout(0);
const teardown = new Teardown();
t.teardown(() => teardown[Symbol.asyncDispose]());
const python = await installFrameworks(teardown.directory());
const postgres = await PostgresServer.start(teardown.directory());
teardown.teardown(() => postgres.close());
const redis = await RedisServer.start(teardown.directory());
teardown.teardown(() => redis.close());
const db = new pg.Client(addressOf(postgres.port));
await db.connect();
teardown.teardown(() => db.end());
await db.query(SCHEMA);
const cluster = await Cluster.start({ test: t, nodes: 1 });
const url = cluster.httpUrl(1);
const setting = { teardown, python, postgresPort: postgres.port };

function exampleOf(framework: Framework, edits: readonly Edit[]): string {
  let text = examples('python').find((each) => each.includes(`from ${framework}`)) ?? '';
  const addresses: Edit = ['http://127.0.0.1:7501', url];
  const patience: Edit = ['wait=30', 'wait=None, ttl=600'];
  for (const [from, to] of [addresses, patience, ...edits]) {
    if (text.replace(from, to) === text) throw new Error(`the example lacks ${from}`);
    text = text.replace(from, to);
  }
  return text
    .replaceAll('localhost/app', `postgres@127.0.0.1:${postgres.port}/postgres`)
    .replace('redis://localhost', `redis://127.0.0.1:${redis.port}`);
}

async function start(t: Test, framework: Framework, ...edits: Edit[]): Promise<Server> {
  await db.query('UPDATE accounts SET balance = 0');
  await db.query('DELETE FROM commits');
  return startServer(t, setting, framework, exampleOf(framework, edits));
}

async function numberOf(query: string): Promise<number> {
  return Number((await db.query({ text: query, rowMode: 'array' })).rows[0]?.[0]);
}

async function balanceAfter(commits: number): Promise<number> {
  const isDone = async () => (await numberOf('SELECT count(*) FROM commits')) === commits;
  await waitFor(`${commits} commits`, isDone, PATIENCE_MS);
  return numberOf('SELECT balance FROM accounts');
}

/** Counts the deposits that wait: in their commit, for the row, or in the lock's queue. */
async function waitingCount(): Promise<number> {
  const inDatabase = await numberOf('SELECT count(*) FROM pg_locks WHERE NOT granted');
  const response = await fetch(`${url}/v1/locks/accounts%2F7`);
  const { waiters } = (await response.json()) as { waiters: number };
  return inDatabase + waiters;
}

/** Sends a second deposit during the commit of the first, and resolves with the balance. */
async function depositDuringCommit(server: Server): Promise<number> {
  const sent: Promise<unknown>[] = [];
  await db.query('SELECT pg_advisory_lock(1)');
  try {
    for (const count of [1, 2]) {
      sent.push(server.deposit(1));
      await waitFor(`deposit ${count}`, async () => (await waitingCount()) === count, PATIENCE_MS);
    }
  } finally {
    await db.query('SELECT pg_advisory_unlock(1)');
  }
  await Promise.all(sent);
  return balanceAfter(2);
}

for (const framework of ['django', 'fastapi', 'celery'] as const) {
  t.test(`the example for ${framework} loses no update`, { timeout: 0 }, async (t) => {
    const server = await start(t, framework);
    t.equal(await depositDuringCommit(server), 2, 'a deposit waits for the commit of another');
    await server.deposit(DEPOSITS);
    t.equal(await balanceAfter(2 + DEPOSITS), 2 + DEPOSITS, 'concurrent deposits all count');
  });
}

for (const [mistake, [framework, ...edits]] of Object.entries(MISTAKES)) {
  t.test(`${framework} with ${mistake} loses an update`, { timeout: 0 }, async (t) => {
    t.equal(await depositDuringCommit(await start(t, framework, ...edits)), 1);
  });
}

t.test('the example for fastapi serves two test clients in a row', { timeout: 0 }, async (t) => {
  const server = await start(t, 'fastapi');
  t.strictSame((await server.python(TWO_LIFETIMES)).trim().split('\n'), ['1', '2']);
});

for (const [mistake, edit] of Object.entries(REFUSED)) {
  t.test(`django with ${mistake} is refused`, { timeout: 0 }, async (t) => {
    const server = await start(t, 'django', edit);
    await t.rejects(server.deposit(1), /the server answered 500/);
    t.match(server.output(), /would be released before Django commits/);
    t.equal(await balanceAfter(0), 0);
  });
}

/** Stops `server` during the commit of a deposit, while a deposit of `rival` waits for the lock. */
async function terminateDuringCommit(server: Server, rival: Server, isCut: boolean): Promise<void> {
  const sent: Promise<unknown>[] = [];
  await db.query('SELECT pg_advisory_lock(1)');
  try {
    for (const each of [server, rival]) {
      const count = sent.push(each.deposit(1).catch(String));
      await waitFor(`deposit ${count}`, async () => (await waitingCount()) === count, PATIENCE_MS);
    }
    sent.push(server.terminate());
    const reached = isCut ? 'Finished server process' : 'Waiting for connections to close';
    await waitFor('the shutdown', () => server.output().includes(reached), PATIENCE_MS);
  } finally {
    await db.query('SELECT pg_advisory_unlock(1)');
  }
  await Promise.all(sent);
}

for (const [form, edits] of Object.entries(SHUTDOWNS)) {
  for (const flags of [[], ['--timeout-graceful-shutdown=1']]) {
    t.test(
      `fastapi with ${form} loses no deposit at SIGTERM ${flags}`,
      { timeout: 0 },
      async (t) => {
        const rival = await start(t, 'fastapi');
        const server = await startServer(t, setting, 'fastapi', exampleOf('fastapi', edits), flags);
        await terminateDuringCommit(server, rival, flags.length > 0);
        const commits = await numberOf('SELECT count(*) FROM commits');
        t.ok(commits >= (flags.length > 0 ? 1 : 2), 'only a cancelled deposit may be rolled back');
        t.equal(await balanceAfter(commits), commits, 'every commit counts');
      },
    );
  }
}

t.test('the example of tickets strands no lock and skips no work', { timeout: 0 }, (t) =>
  testCeleryTickets(t, setting, cluster, redis.port),
);
