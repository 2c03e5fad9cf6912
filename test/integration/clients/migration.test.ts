/**
 * Runs a job on each library of the migration guide, and its port on Holdfast. Both meet
 * contention, a lost lock and a forgotten release, and must do what the guide says.
 */
import t, { type Test } from 'tap';
import { Etcd } from '../../../loadtest/peers/etcd.js';
import type { Peer } from '../../../loadtest/peers/peer.js';
import { Redlock } from '../../../loadtest/peers/redlock.js';
import { ZooKeeper } from '../../../loadtest/peers/zookeeper.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { readPage, tableUnder } from '../../docs/markdown.js';
import { compiledFile, projectRoot } from '../../repo/paths.js';
import { run, scratchDirectory } from '../package/project.js';
import { build, JOBS, Job } from './migration/jobs.js';

interface Library {
  readonly name: string;
  readonly heading?: string;
  readonly server: Peer;
  readonly original: string;
  readonly port: string;
  /** The number of rows, from the top of its table, whose calls the two programs make. */
  readonly rows: number;
}

const LIBRARIES: readonly Library[] = [
  {
    name: 'Redlock',
    server: new Redlock(),
    original: 'redlock.ts',
    port: 'redlock-port.ts',
    rows: 3,
  },
  {
    name: 'python-redis-lock',
    server: new Redlock(),
    original: 'python/original.py',
    port: 'python/port.py',
    rows: 3,
  },
  { name: 'etcd', server: new Etcd(), original: 'go/etcd.go', port: 'go/port.go', rows: 4 },
  {
    name: 'Curator',
    server: new ZooKeeper(),
    original: 'java/Curator.java',
    port: 'java/CuratorPort.java',
    rows: 2,
  },
  {
    name: 'Redisson',
    heading: 'From Redisson, Hazelcast or ShedLock',
    server: new Redlock(),
    original: 'java/Redisson.java',
    port: 'java/RedissonPort.java',
    rows: 3,
  },
];

const GUIDE = readPage('docs/guide/migrating.md');
/** ZooKeeper grants no session below 4 s. */
const SHORT_TTL_S = 5;
const LONG_TTL_S = 600;

/** In the words and order of the guide's table. */
type Outcome = readonly [seesLoss: string, release: string, forgotten: string];
/** The best that a port can do in the first two, so it is at least as safe as any original. */
const SAFEST = ['at once', 'fails'] as const;

type Start = (name: string, mode: 'try' | 'forget' | 'work', ttlS: number) => Job;

async function holding(job: Job): Promise<Job> {
  const line = await job.next();
  if (line !== 'holding') throw new Error(`the job printed "${line}" in place of "holding"`);
  return job;
}

async function contend(t: Test, start: Start): Promise<void> {
  const holder = await holding(start('contended', 'work', LONG_TTL_S));
  let hasWaiterLock = false;
  const waiter = holding(start('contended', 'work', LONG_TTL_S)).finally(() => {
    hasWaiterLock = true;
  });
  t.equal(await start('contended', 'try', LONG_TTL_S).next(), 'busy');
  t.equal(await holder.answer('step'), 'wrote');
  t.notOk(hasWaiterLock, 'the waiter waits for the release');
  t.equal(await holder.answer('end'), 'released');
  t.equal(await (await waiter).answer('step'), 'wrote');
}

/** Pauses a holder until a rival has its lock, and then lets it work on and release. */
async function lose(t: Test, start: Start, seesLoss: string): Promise<string> {
  const holder = await holding(start('lost', 'work', SHORT_TTL_S));
  holder.signal('SIGSTOP');
  await holding(start('lost', 'work', SHORT_TTL_S));
  holder.signal('SIGCONT');
  const stops = async () => (await holder.answer('step')) === 'stopped';
  // A check that depends on another thread or a timer may also win the race with the first step.
  if (seesLoss === 'later') await t.resolves(waitFor('the job to stop', stops), 'it stops later');
  else t.equal((await stops()) ? 'at once' : 'never', seesLoss, 'when it sees the loss');
  return seesLoss === 'never' ? holder.answer('end') : holder.next();
}

async function playScenes(t: Test, file: string, endpoint: string, outcome: Outcome) {
  const [seesLoss, release, forgotten] = outcome;
  const command = await build(file, scratchDirectory(t));
  const start: Start = (name, mode, ttlS) => {
    const lock = `${file.replace(/\W/g, '-')}-${name}`;
    const job = new Job([...command, endpoint, lock, mode, `${ttlS}`]);
    t.teardown(() => job.kill());
    return job;
  };
  await contend(t, start);
  await holding(start('forgotten', 'forget', SHORT_TTL_S));
  const ends = { fails: 'failed', succeeds: 'released' }[release];
  t.equal(await lose(t, start, seesLoss), ends, `its release after the loss ${release}`);
  // The lost lock was granted later and has expired, so the forgotten one has outlived its TTL.
  const found = await start('forgotten', 'try', SHORT_TTL_S).next();
  t.equal(found, { ends: 'free', stays: 'busy' }[forgotten], `a forgotten lock ${forgotten}`);
}

/** Whether one line has the words of the call in their order. It may have more arguments. */
function makesCall(file: string, call: string): boolean {
  const words = call.match(/\w+/g) ?? [];
  return RegExp(words.map((word) => `\\b${word}\\b`).join('.*')).test(readPage(`${JOBS}/${file}`));
}

await run(projectRoot, [process.execPath, compiledFile('loadtest/peers/build-etcd.ts')]);
const cluster = await Cluster.start({ nodes: 1, test: t });

for (const { name, heading = `From ${name}`, server, original, port, rows } of LIBRARIES) {
  const row = tableUnder(GUIDE, 'What changes in a port').find(([library]) => library === name);
  const [, seesLoss = '', release = '', forgotten = ''] = row ?? [];

  await t.test(`${name}: the programs make the calls of the guide`, async (t) => {
    for (const [before = '', after = ''] of tableUnder(GUIDE, heading).slice(0, rows)) {
      t.ok(makesCall(original, before), before);
      t.ok(makesCall(port, after), after);
    }
  });

  await t.test(`${name}: the original does what the guide says`, async (t) => {
    t.teardown(() => server.stop());
    await server.start(1);
    await playScenes(t, original, server.endpoints.join(), [seesLoss, release, forgotten]);
  });

  // A forgotten lock must do as before: ending early admits a rival, and staying blocks all others.
  await t.test(`${name}: the port is at least as safe`, async (t) => {
    const endpoint = /\.(py|go)$/.test(port) ? cluster.httpUrl(1) : cluster.endpoint(1);
    await playScenes(t, port, endpoint, [...SAFEST, forgotten]);
  });
}
