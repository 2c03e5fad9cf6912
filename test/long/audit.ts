/**
 * The audit stream under fire: consumer and nodes are killed at random, nothing may be missing.
 *
 *     npm run audit-soak -- --minutes 10
 *
 * Five nodes that compact all the time, a consumer that writes JSON lines, clients that acquire and
 * let leases run out. At the end the lines must be the changes that an independent reader finds in
 * the logs, one for one, and each node must tell the same from its own disk.
 * A node is started again before the next one is killed.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { connect } from '../../src/client/index.js';
import { Prng } from '../../src/collections/prng.js';
import { defaultSettings } from '../../src/schema/settings.js';
import { readStream } from '../chaos/delivered-stream.js';
import { Cluster } from '../cluster/harness/cluster.js';
import { type Change, differences, LogWitness } from '../cluster/harness/log-witness.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { compiledFile } from '../repo/paths.js';

const NODE_WORDS = ['--snapshot-entries', '400', '--log-tail-entries', '20'];
/** The naive machine searches all ended leases at each release. */
const SETTINGS = { leaseTtlMsLeast: 100, endedLeasesMax: 1_024 };
const WORKERS = 8;
const CATCH_UP_MS = 120_000;

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '10' },
    seed: { type: 'string', default: '1' },
  },
});
const prng = new Prng(Number(values.seed));
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

const directory = mkdtempSync(path.join(tmpdir(), 'holdfast-audit-'));
const file = path.join(directory, 'audit.jsonl');
const cli = compiledFile('src/cli/main.ts');
const cluster = await Cluster.start({
  settings: SETTINGS,
  nodeArguments: () => NODE_WORDS,
  logLevel: 'warn',
});
const untilMs = performance.now() + Number(values.minutes) * 60_000;
const isOver = (): boolean => performance.now() >= untilMs;
const witness = new LogWitness(cluster, { ...defaultSettings(), ...SETTINGS });
const counts = { consumers: 0, nodes: 0, all: 0, grants: 0 };
const consumers: ChildProcess[] = [];

function startConsumer(): void {
  const words = ['audit', 'send', '--to', file, '--checkpoint', path.join(directory, 'checkpoint')];
  const where = ['--endpoints', cluster.endpoints.join(','), '--timeout', '60s'];
  const all = [cli, ...words, ...where];
  consumers.push(spawn(process.execPath, all, { stdio: ['ignore', 'ignore', 'inherit'] }));
}

/** Acquires and forgets: some leases are released, others run out, waiters queue behind them. */
async function work(worker: number): Promise<void> {
  const random = new Prng(worker + 1);
  while (!isOver()) {
    try {
      const client = await connect({ endpoints: cluster.endpoints, deadlineMs: 5_000 });
      try {
        while (!isOver()) await once(client, `soak/${random.below(12)}`, random);
      } finally {
        await client.close();
      }
    } catch {
      await pause(100); // nobody leads just now
    }
  }
}

async function once(client: Awaited<ReturnType<typeof connect>>, name: string, random: Prng) {
  const lease = await client.acquire(name, { ttlMs: 400, waitMs: 2_000, deadlineMs: 3_000 });
  counts.grants += 1;
  await pause(random.below(20));
  await lease.release();
}

async function injectFaults(): Promise<void> {
  startConsumer();
  while (!isOver()) {
    await pause(1_000 + prng.below(3_000));
    const what = prng.below(10);
    if (what < 4) {
      counts.consumers += 1;
      consumers.at(-1)?.kill('SIGKILL');
      await pause(prng.below(3_000));
      startConsumer();
    } else if (what < 9) {
      counts.nodes += 1;
      const nodeId = cluster.nodeIds[prng.below(cluster.nodeIds.length)] as number;
      await cluster.kill(nodeId);
      await pause(prng.below(2_000));
      await cluster.restart(nodeId);
    } else {
      counts.all += 1;
      await Promise.all(cluster.nodeIds.map((nodeId) => cluster.kill(nodeId)));
      await Promise.all(cluster.nodeIds.map((nodeId) => cluster.restart(nodeId)));
    }
  }
}

type Event = Change & { readonly id: string };

/** The whole lines of a text that may still be written. */
function linesIn(text: string): string[] {
  return text.split('\n').slice(0, -1);
}

function eventOf(line = '{}'): Event {
  return JSON.parse(line) as Event;
}

/** A node that was given another's snapshot has no history before it: it tells the rest. */
async function nodeFaults(nodeId: number, delivered: readonly string[]): Promise<string[]> {
  const { rows, findings } = await readStream(nodeId, cluster.endpoint(nodeId));
  const told = rows.map((row) => JSON.stringify(row));
  const { counters } = await cluster.status(nodeId);
  const oldest = counters['oldest_audited_revision'] ?? 1;
  process.stdout.write(`node ${nodeId} tells ${told.length} events from revision ${oldest} on\n`);
  const kept = delivered.filter((line) => eventOf(line).revision >= oldest);
  const isSame = kept.every((line, at) => line === told[at]);
  const faults = [...findings, ...(isSame ? [] : ['its events differ from those delivered'])];
  return faults.map((fault) => `node ${nodeId}: ${fault}`);
}

/** What is wrong, a line each. */
async function judge(): Promise<string[]> {
  await cluster.leader();
  const { revision, appliedIndex, counters } = await waitFor(
    'the last lease to end',
    async () => (await cluster.settled()).find((status) => status.counters['leases'] === 0),
    CATCH_UP_MS,
  );
  const told = (): string[] => (existsSync(file) ? linesIn(readFileSync(file, 'utf8')) : []);
  const hasAll = (): boolean => eventOf(told().at(-1)).revision >= revision;
  await waitFor(`the consumer to have revision ${revision}`, hasAll, CATCH_UP_MS);
  consumers.at(-1)?.kill('SIGTERM');
  const delivered = told();
  const faults: string[] = [];
  for (const nodeId of cluster.nodeIds) faults.push(...(await nodeFaults(nodeId, delivered)));
  const changes = await witness.changesUpTo(appliedIndex);
  faults.push(...differences(delivered.map(eventOf), changes));
  const snapshots = counters['snapshot_index'] ?? 0;
  if (snapshots === 0) faults.push('no snapshot was made: the run has shown nothing');
  const found = { delivered: delivered.length, in_log: changes.length, snapshot_index: snapshots };
  process.stdout.write(`${JSON.stringify({ ...counts, ...found })}\n`);
  return faults;
}

try {
  await Promise.all([injectFaults(), ...Array.from({ length: WORKERS }, (_, at) => work(at))]);
  const faults = await judge();
  for (const fault of faults) process.stdout.write(`${fault}\n`);
  process.stdout.write(`${faults.length} faults\n`);
  process.exitCode = faults.length === 0 ? 0 : 1;
} finally {
  consumers.at(-1)?.kill('SIGKILL');
  await cluster.close();
  rmSync(directory, { recursive: true, force: true });
}
