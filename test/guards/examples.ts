/**
 * Runs each example in docs/examples as its own process, against the real servers and the built
 * package. Checks its output both alone and with a competing holder.
 */
import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { promisify } from 'node:util';
import pg from 'pg';
import type { Test } from 'tap';
import { type Client, connect } from '../../src/client/index.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { projectFile, projectRoot } from '../repo/paths.js';
import type { Resource } from './resource.js';
import { addressOf } from './servers/postgres-server.js';
import { S3_ACCESS, S3_SECRET } from './servers/s3-server.js';

/** What a run prints, and a second one where that is not the same again. */
const PRINTS: Readonly<Record<string, readonly string[]>> = {
  'cron-job.mjs': ['made the report', 'the report of today is there'],
  'migration-runner.mjs': ['applied 3 of 3 steps', 'applied 0 of 3 steps'],
  'postgres-worker.mjs': ['refused purses: true\nbalances 90 and 10'],
  's3-writer.mjs': ['run 1', 'run 2'],
  'shard-owner.mjs': ['shard 0 is at 10\nshard 1 is at 10\nshard 2 is at 10'],
};

/** Runs one with these variables beside the others. Gives what it printed, without the end. */
type RunExample = (name: string, more?: Readonly<Record<string, string>>) => Promise<string>;

/** Runs until it is ended: test/integration/browser/lock-page.test.ts. */
const IN_A_BROWSER = 'lock-page.mjs';

export async function exampleCases(
  t: Test,
  resources: readonly Resource[],
  endpoints: readonly string[],
): Promise<void> {
  const portOf = (kind: string): number =>
    resources.find(({ place }) => place.kind === kind)?.place.port ?? 0;
  const env = {
    ...process.env,
    HOLDFAST_ENDPOINTS: endpoints.join(','),
    DATABASE_URL: `postgres://postgres@127.0.0.1:${portOf('postgres')}/postgres`,
    REDIS_URL: `redis://127.0.0.1:${portOf('redis')}`,
    S3_URL: `http://127.0.0.1:${portOf('s3')}`,
    S3_BUCKET: 'guarded',
    AWS_ACCESS_KEY_ID: S3_ACCESS,
    AWS_SECRET_ACCESS_KEY: S3_SECRET,
    HOLDFAST_S3_UNQUOTED_ETAGS: '1',
  };
  const run: RunExample = async (name, more = {}) => {
    const words = [projectFile(`docs/examples/${name}`)];
    const options = { cwd: projectRoot, env: { ...env, ...more }, timeout: 60_000 };
    return (await promisify(execFile)(process.execPath, words, options)).stdout.trim();
  };
  const names = readdirSync(projectFile('docs/examples')).filter((each) => each.endsWith('.mjs'));
  const isRun = names.filter((name) => name !== IN_A_BROWSER);
  t.same(isRun.sort(), Object.keys(PRINTS), 'every example is run');
  const runAll = async (name: string): Promise<void> => {
    const wanted = PRINTS[name] ?? [];
    const printed: string[] = [];
    for (const _ of wanted) printed.push(await run(name));
    t.same(printed, wanted, name);
  };
  // The example for S3 needs only that store, and the others need all the rest.
  const hasS3 = portOf('s3') !== 0;
  await Promise.all(isRun.filter((name) => name.startsWith('s3-') === hasS3).map(runAll));
  if (hasS3) return;
  const client = await connect({ endpoints });
  try {
    await whileHeld(t, client, run);
    await migratedAtOnce(t, client, run, portOf('postgres'));
  } finally {
    await client.close();
  }
}

/** Another process holds what they want: this one. */
async function whileHeld(t: Test, client: Client, run: RunExample): Promise<void> {
  await client.withLock('cron/daily-report', {}, async () => {
    t.equal(await run('cron-job.mjs'), 'another machine runs it');
  });
  await client.withLock('shards/1', {}, async () => {
    t.equal(await run('shard-owner.mjs'), 'shard 0 is at 20\nshard 2 is at 20', 'one is owned');
  });
}

/** Two wait in line for a third, and so begin at once: one migrates, the other finds it done. */
async function migratedAtOnce(
  t: Test,
  client: Client,
  run: RunExample,
  port: number,
): Promise<void> {
  const [lock, database] = ['migrations/app', 'migrated_at_once'];
  const admin = new pg.Client(addressOf(port));
  await admin.connect();
  await admin.query(`CREATE DATABASE ${database}`);
  await admin.end();
  const url = `postgres://postgres@127.0.0.1:${port}/${database}`;
  const lease = await client.acquire(lock);
  const running = [1, 2].map(() => run('migration-runner.mjs', { DATABASE_URL: url }));
  const settled = Promise.allSettled(running); // a failure while both are waited for is told below
  try {
    await waitFor('both to wait in line', async () => (await client.get(lock)).waiters === 2);
  } finally {
    await lease.release();
    await settled;
  }
  const printed = await Promise.all(running);
  t.same(printed.sort(), ['applied 0 of 3 steps', 'applied 3 of 3 steps']);
}
