/**
 * `npm run soak`: compresses months of uptime. Five secured nodes serve a long-lived process of
 * each client, visitors that come and go, and an operator. The run fails if any process or
 * data directory keeps growing. It reads /proc, so it needs Linux.
 *
 *     npm run soak -- --minutes 90
 */
import { appendFileSync, writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { Command, InvalidArgumentError } from 'commander';
import { messageOf } from '../../src/collections/error-message.js';
import { Teardown } from '../clients/teardown.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { Fleet } from './fleet.js';
import { type Growth, growthOf, growthTable, type Sample } from './growth.js';
import { Incumbent } from './incumbent.js';
import { Operator } from './operator.js';
import { RESIDENTS, Resident } from './resident.js';
import { SoakCluster } from './soak-cluster.js';
import { type Usage, usageOf } from './usage.js';
import { noVisits, Visitor } from './visitor.js';

const SAMPLE_MS = 1_000;
const SAMPLES_PER_SCRAPE = 15;
const PROGRESS_LINES = 90;
/** Failures for each success: nodes that refuse everything are flat too. */
const FAILURES_MAX = 0.01;
/** The run must reach this share of the rate that was asked for: 20 million in 90 minutes. */
const RATE_LEAST = 0.93;
const SETTLED_MS_MAX = 120_000;

interface Flags {
  readonly minutes: number;
  readonly rate: number;
  readonly visitors: number;
  readonly seed: number;
  readonly samples?: string;
  readonly plantLeaks?: true;
  readonly ignoreGrowth?: true;
}

function positive(text: string): number {
  if (Number(text) > 0 && Number.isFinite(Number(text))) return Number(text);
  throw new InvalidArgumentError('It must be a number above 0.');
}

const program = new Command('npm run soak --')
  .option('--minutes <n>', 'the length of the run', positive, 90)
  .option('--rate <n>', 'operations a second of the TypeScript client', positive, 4_000)
  .option('--visitors <n>', 'callers that connect and leave again', positive, 3)
  .option('--seed <n>', 'the seed of the visitors', positive, 1)
  .option('--samples <file>', 'write every sample to this file, as a line of JSON')
  .option('--plant-leaks', 'make nodes 1 to 3 and a client leak, so that the run must fail')
  .option('--ignore-growth', 'judge only failures and leftovers, for a run that is too short')
  .parse();
if (process.platform !== 'linux') program.error('The soak reads /proc, so it needs Linux.');
const flags = program.opts<Flags>();
const runMs = flags.minutes * 60_000;
try {
  if (flags.samples !== undefined) writeFileSync(flags.samples, '');
} catch (error) {
  program.error(`--samples cannot be written: ${messageOf(error)}`);
}

/** Samples every process until the run is over, and notes which bounds are full after a third. */
async function observe(soak: SoakCluster, residents: readonly Resident[]) {
  const samples: Sample[] = [];
  const startedMs = performance.now();
  let unfilled: string[] | null = null;
  let lines = 0;
  let allocators: Record<string, Partial<Usage>> = {};
  for (let atMs = 0; atMs < runMs; atMs = performance.now() - startedMs) {
    const subjects = [...soak.subjects, ...residents];
    if (samples.length % SAMPLES_PER_SCRAPE === 0) {
      allocators = await soak.allocators().catch(() => ({}));
    }
    const usage = Object.fromEntries(
      subjects.map((each) => [each.name, { ...usageOf(each), ...allocators[each.name] }]),
    );
    const sample = { atMs: Math.round(atMs), usage };
    samples.push(sample);
    if (flags.samples !== undefined) appendFileSync(flags.samples, `${JSON.stringify(sample)}\n`);
    if (atMs >= runMs / 3) unfilled ??= await soak.unfilledBounds();
    if (atMs >= (lines * runMs) / PROGRESS_LINES) {
      lines += 1;
      const sizes = Object.values(usage).map(({ residentMib }) => Math.round(residentMib));
      const done = `${operationsOf(residents)} operations`;
      console.log(`${(atMs / 60_000).toFixed(1)} min, ${done}, MiB resident: ${sizes.join(' ')}`);
    }
    await delay(SAMPLE_MS);
  }
  return { growth: growthOf(samples, runMs), unfilled: unfilled ?? [] };
}

function operationsOf(residents: readonly Resident[]): number {
  return residents.reduce((sum, { counts }) => sum + counts.operations, 0);
}

/** Each kind of work must have happened, and nearly always succeeded. */
function workFaults(who: string, { failures, ...done }: Record<string, number>): string[] {
  console.log(`${who}: ${JSON.stringify({ ...done, failures })}`);
  const faults = Object.keys(done).flatMap((what) => (done[what] ? [] : `${who}: no ${what}`));
  const successes = Object.values(done).reduce((sum, count) => sum + count, 0);
  return (failures ?? 0) > successes * FAILURES_MAX ? [...faults, `${who}: failures`] : faults;
}

function growthFaults(growth: readonly Growth[], unfilled: readonly string[]): string[] {
  const grown = growth.filter(({ isFlat }) => !isFlat);
  return [...unfilled, ...grown.map(({ subject, measure }) => `${subject}: ${measure} grows`)];
}

/** What the nodes still have of their callers after every timeout has passed. */
async function leftOver(soak: SoakCluster): Promise<string[]> {
  let faults: string[] = [];
  const isClean = async (): Promise<boolean> => {
    faults = await soak.leftOver();
    return faults.length === 0;
  };
  await waitFor('the callers to be gone', isClean, SETTLED_MS_MAX).catch((error: unknown) => {
    if (faults.length === 0) throw error;
  });
  return faults;
}

async function run(): Promise<string[]> {
  await using end = new Teardown();
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.once(signal, () => void end[Symbol.asyncDispose]().finally(() => process.exit(1)));
  }
  const soak = await SoakCluster.start(end, flags.minutes, flags.plantLeaks === true);
  const operator = await Operator.start(end, soak, runMs);
  const incumbent = await Incumbent.start(end, soak, RESIDENTS);
  const residents = await Resident.startAll(end, soak, flags.rate, flags.plantLeaks === true);
  const ending = new AbortController();
  end.teardown(() => ending.abort());
  const visits = noVisits();
  const visitors = Array.from({ length: flags.visitors }, (_, number) => {
    return new Visitor(soak, flags.seed * 1_000 + number, visits).visitUntil(ending.signal);
  });
  const fleet = new Fleet(soak, operator.token);
  const others = Promise.all([
    ...visitors,
    fleet.stayUntil(ending.signal),
    operator.workUntil(ending.signal),
  ]);
  const { growth, unfilled } = await observe(soak, residents);
  ending.abort();
  await others;
  const faults = await incumbent.resign();
  faults.push(...(await Promise.all(residents.map((each) => each.stop()))).flat());
  faults.push(...(await leftOver(soak)));
  const settled = await soak.cluster.settled(SETTLED_MS_MAX);
  if (new Set(settled.map(({ digest }) => digest)).size !== 1) faults.push('the digests differ');
  console.log(growthTable(growth));
  for (const { name, counts } of residents) faults.push(...workFaults(name, { ...counts }));
  faults.push(...workFaults('visitors', { ...visits }));
  faults.push(...workFaults('fleet', fleet.counts));
  faults.push(...workFaults('operator', { ...operator.counts }));
  console.log(`${operationsOf(residents)} operations in ${flags.minutes} minutes`);
  if (flags.ignoreGrowth) return faults;
  const least = Math.round((flags.rate * RATE_LEAST * runMs) / 1_000);
  if (operationsOf(residents) < least) faults.push(`fewer than ${least} operations`);
  return [...faults, ...growthFaults(growth, unfilled)];
}

const faults = await run();
for (const fault of faults) console.log(`FAULT ${fault}`);
console.log(`${faults.length} faults`);
process.exitCode = faults.length === 0 ? 0 : 1;
