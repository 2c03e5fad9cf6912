/**
 * `npm run contention`: workers in all four languages add to one guarded counter in PostgreSQL,
 * while leaders are killed, workers are paused, and the lock moves between two secured shards.
 */
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { Command } from 'commander';
import pg from 'pg';
import { PostgresGuard } from '../../../src/guards/index.js';
import { readBatches } from '../../cluster/harness/batch-counts.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { Sharded } from '../../cluster/shards/sharded.js';
import { PostgresServer } from '../../guards/servers/postgres-server.js';
import { Adapter } from '../adapter.js';
import { buildAdapter, LANGUAGES } from '../adapters/build.js';
import { endpointsOf } from '../relay/relays.js';
import { Teardown } from '../teardown.js';
import { createTenant } from '../tenant.js';
import { LOCK, TABLES, Worker } from './worker.js';

const program = new Command('npm run contention --')
  .option('--seconds <n>', 'how long the workers contend', Number, 600)
  .option('--unguarded', 'make the guard accept every token, to see the run fail')
  .parse();
const flags = program.opts<{ seconds: number; unguarded?: true }>();
if (!(flags.seconds >= 1)) program.error('--seconds must be a number of at least 1');

const CLIENTS = [...LANGUAGES, 'go-sequences', 'java-newest', 'python-gevent'] as const;
const FORK_GAP_MS = 4_000;
const BURST_GAP_MS = 50;
/** So many children live at a time. Each outlives the time after which an idle session closes. */
const CHILDREN_MAX = 9;

/** A trigger that keeps every mark at 1, so that the guard never refuses a token. */
const FORGET_MARKS = `CREATE FUNCTION forget() RETURNS trigger LANGUAGE plpgsql
  AS 'BEGIN UPDATE holdfast.marks SET token = 1; RETURN NULL; END';
  CREATE TRIGGER forget AFTER INSERT OR UPDATE ON holdfast.marks
  FOR EACH ROW WHEN (NEW.token > 1) EXECUTE FUNCTION forget()`;

async function startDatabase(test: Teardown) {
  const directory = path.join(test.directory(), 'postgres');
  mkdirSync(directory);
  const server = await PostgresServer.start(directory);
  test.teardown(() => server.close());
  const url = `postgres://postgres@127.0.0.1:${server.port}/postgres?sslmode=disable`;
  const pool = new pg.Pool({ connectionString: url }).on('error', () => undefined);
  test.teardown(() => pool.end());
  await new PostgresGuard<pg.PoolClient>(pool).migrate();
  await pool.query(TABLES);
  if (flags.unguarded) await pool.query(FORGET_MARKS);
  return { url, pool };
}

/** Each language has a worker with a token, and one with a certificate. Variants have the first. */
async function startWorkers(test: Teardown, shards: Sharded, database: string) {
  const tenant = await createTenant(shards, await shards.connect(), LOCK);
  const workers: Worker[] = [];
  for (const language of CLIENTS) {
    const command = await buildAdapter(language, test.directory(), { hasPostgres: true });
    const logins = [tenant.withToken, tenant.withCertificate];
    for (const login of language.includes('-') ? logins.slice(0, 1) : logins) {
      const client = new Adapter(command);
      test.teardown(() => client.signal('SIGKILL'));
      const endpoints = endpointsOf((await client.call('hello')).protocol, shards.main);
      await client.call('connect', { endpoints, deadline_ms: 10_000, ...login });
      workers.push(new Worker(language, client, database));
    }
  }
  return workers;
}

async function contend(test: Teardown, shards: Sharded, workers: readonly Worker[]): Promise<void> {
  const endMs = performance.now() + flags.seconds * 1_000;
  const repeat = async (gapMs: number, step: (round: number) => Promise<void>) => {
    for (let round = 0; performance.now() + gapMs < endMs; round += 1) {
      await delay(gapMs);
      await step(round);
    }
  };
  let [owner, other] = ['main', 's1'];
  let [kills, moves, forks, batches, sequences] = [0, 0, 0, 0, 0];
  const count = (counted: { batches: number; sequences: number }): void => {
    batches += counted.batches;
    sequences += counted.sequences;
  };
  const disturbCluster = async (round: number): Promise<void> => {
    if (round % 3 === 1) {
      await shards.json('shard', 'move', LOCK, '--to', other, '--pause', '15s');
      [owner, other] = [other, owner];
      moves += 1;
      return;
    }
    const cluster = shards.at(owner);
    const leader = await cluster.leader();
    count(await readBatches(cluster, [leader]));
    await cluster.kill(leader);
    await cluster.leaderOtherThan(leader);
    await cluster.restart(leader);
    kills += 1;
  };
  // All workers in turn are paused after a read, and then in turn wherever they happen to be.
  const pauseWorker = async (round: number): Promise<void> => {
    const worker = workers[round % workers.length]!;
    if (Math.floor(round / workers.length) % 2 === 0) worker.pausesAfterRead = true;
    else await worker.pause();
  };
  // Every other child writes once. The rest never touch the client.
  const children: Worker[] = [];
  test.teardown(() => children.map((child) => child.kill()));
  const forkWorker = async (round: number): Promise<void> => {
    const child = await workers.at(-1)!.fork();
    forks = round + 1;
    if (children.push(child) > CHILDREN_MAX) children.shift()?.kill();
    if (round % 2 === 1) await child.increment();
  };
  const batching = workers.filter(({ language }) => /^(go|python)/.test(language));
  await Promise.all([
    repeat(FORK_GAP_MS, forkWorker),
    repeat(7_000, disturbCluster),
    repeat(5_500, pauseWorker),
    ...workers.map((worker) => repeat(0, () => worker.increment())),
    ...batching.map((worker) => repeat(BURST_GAP_MS, () => worker.burst())),
  ]);
  for (const name of [owner, other]) count(await readBatches(shards.at(name)));
  console.log(
    `${flags.seconds} s, ${kills} leaders killed, ${moves} moves between shards, ${forks} forks`,
  );
  console.log(`the nodes ran ${batches} batches, and ${sequences} acquires with a sequence`);
  assert.ok(batches > 0 && sequences > 0, 'the Go client sent no batch, or no sequence');
}

async function check(pool: pg.Pool, workers: readonly Worker[]): Promise<void> {
  const { value } = (await pool.query('SELECT value FROM counter')).rows[0];
  const { rows } = await pool.query('SELECT * FROM writes ORDER BY token');
  for (const { language, confirmedWrites, pauses, errors } of workers) {
    const codes = [...errors].map(([code, count]) => `, ${count} ${code}`).join('');
    console.log(`${language}: ${confirmedWrites} writes, ${pauses} pauses${codes}`);
  }
  console.log(`counter ${value}, committed writes ${rows.length}, lost ${rows.length - value}`);
  assert.equal(value, rows.length, 'updates were lost');
  assert.ok(
    rows.every((row, at) => row.value === at + 1),
    'writes are out of token order',
  );
  const confirmed = workers.reduce((sum, worker) => sum + worker.confirmedWrites, 0);
  assert.ok(confirmed <= value, 'a confirmed write is missing');
  for (const language of CLIENTS) {
    const isLate = rows.slice(rows.length * 0.75).some((row) => row.language === language);
    assert.ok(isLate, `${language} made none of the last quarter of the writes`);
  }
}

async function main(): Promise<void> {
  await using test = new Teardown();
  const { url, pool } = await startDatabase(test);
  const options = { test, nodes: 3, tls: 'required', auth: true, hasSteadyLeader: false } as const;
  const shards = await Sharded.start(options, 2);
  const workers = await startWorkers(test, shards, url);
  await contend(test, shards, workers);
  // A worker that a fault has left stuck would otherwise hide behind the other of its language.
  for (const worker of workers) {
    const before = worker.confirmedWrites;
    worker.pausesAfterRead = false;
    await waitFor(`a last write in ${worker.language}`, async () => {
      await worker.increment();
      return worker.confirmedWrites > before;
    });
  }
  await check(pool, workers);
}

await main();
