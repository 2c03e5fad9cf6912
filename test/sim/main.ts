/**
 * `npm run sim -- --seeds N [--seed S]` or `--seeds A..B`: runs seeds in several processes and
 * continues after failures. --client selects the client simulation (client/run.ts), and
 * --primitives the same with all lock primitives. --shards runs several clusters (shards/run.ts).
 * --paths compares the fast path with the general one (paths/run.ts).
 * --planted checks that planted bugs are caught.
 */
import { fork } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { compiledFile } from '../repo/paths.js';
import { runClientPlants } from './client/planted.js';
import { CLIENT_PLANTS } from './client/plants.js';
import { AIM_EVERY } from './plan.js';
import { SEEDS_MAX } from './planted/hunt.js';
import { withTightImage } from './planted/image.js';
import { runPlanted } from './planted/planted.js';
import { PLANTS, selectPlants } from './planted/plants.js';
import { SHARD_PLANTS } from './planted/shard-plants.js';
import { openScenario } from './run-seed.js';
import { addTotals, noTotals, type Range, runRange, type Totals } from './sweep.js';
import { WORKER_FLAGS } from './worker-flags.js';

const SEEDS_DEFAULT = '100';
const REPORT_MS = 10_000;
/** Seeds that a process gets at once, and below which one process does all. */
const SHARE = 10;
const ALONE_MAX = 20;
/** With fewer, a sweep would say nothing about the fast path. */
const IN_RUNS_PER_SEED_MIN = 1;
const IN_RUNS_PER_ORDINARY_SEED_MIN = 100;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    client: { type: 'boolean', default: false },
    primitives: { type: 'boolean', default: false },
    shards: { type: 'boolean', default: false },
    paths: { type: 'boolean', default: false },
    planted: { type: 'boolean', default: false },
    record: { type: 'boolean', default: false },
    seeds: { type: 'string' },
    seed: { type: 'string', default: '1' },
    jobs: { type: 'string', default: String(availableParallelism()) },
    trace: { type: 'boolean', default: false },
  },
});

const scenario =
  (['paths', 'shards', 'primitives', 'client'] as const).find((name) => values[name]) ?? 'cluster';

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** The requested seeds, or null if the arguments are invalid. */
function readRange(): Range | null {
  const [from, to] = (values.seeds ?? SEEDS_DEFAULT).split('..').map(Number);
  const first = to === undefined ? Number(values.seed) : (from as number);
  const count = to === undefined ? (from as number) : to - first + 1;
  const isSound = Number.isSafeInteger(first) && Number.isSafeInteger(count);
  return isSound && first >= 0 && count > 0 ? { first, count } : null;
}

function list(counts: Readonly<Record<string, number>>): string {
  return Object.entries(counts)
    .map(([name, count]) => `${name} ${count}`)
    .join(', ');
}

function report(totals: Totals, startedMs: number, jobs: number): void {
  const { seeds, failed, operations, faults } = totals;
  const seconds = (performance.now() - startedMs) / 1000;
  const perHour = Math.round((seeds / seconds) * 3_600);
  say(`faults: ${list(totals.faultCounts)}`);
  say(`looked at: ${list(totals.seen)}`);
  say(`snapshots: ${list(totals.snapshots)}`);
  say(`${operations} operations (${Math.round(operations / seeds)} a seed) under ${faults} faults`);
  say(`${seconds.toFixed(0)} s in ${jobs} processes, ${perHour} seeds an hour`);
  say(`${seeds} seeds: ${seeds - failed} passed, ${failed} failed`);
}

/** Spreads the range over processes, a share at a time. */
function spread(
  { first, count }: Range,
  jobs: number,
  totals: Totals,
  image: string | undefined,
): Promise<void> {
  let next = first;
  let reportedMs = performance.now();
  const work = (): Promise<void> => {
    const child = fork(compiledFile('test/sim/sweep-worker.ts'), [scenario, image ?? ''], {
      execArgv: [...process.execArgv, ...WORKER_FLAGS],
    });
    return new Promise((resolve, reject) => {
      let isDone = false;
      child.on('message', (message: Totals | null) => {
        if (message !== null) addTotals(totals, message);
        if (performance.now() - reportedMs > REPORT_MS) {
          reportedMs = performance.now();
          say(`${totals.seeds} seeds, ${totals.failed} failed`);
        }
        const left = Math.min(SHARE, first + count - next);
        isDone = left <= 0;
        if (isDone) child.disconnect();
        else child.send({ first: next, count: left });
        next += Math.max(0, left);
      });
      child.on('exit', (code) => {
        if (isDone) resolve();
        else reject(new Error(`a process of the run has ended with ${code}`));
      });
    });
  };
  return Promise.all(Array.from({ length: jobs }, work)).then(() => undefined);
}

function inRunsMin({ count }: Range): number {
  const ordinary = scenario === 'cluster' ? Math.floor(count / AIM_EVERY['ordinary callers']) : 0;
  return IN_RUNS_PER_SEED_MIN * count + IN_RUNS_PER_ORDINARY_SEED_MIN * ordinary;
}

async function main(range: Range, jobs: number): Promise<void> {
  const totals = noTotals();
  const startedMs = performance.now();
  const isAlone = range.count <= ALONE_MAX || values.trace;
  const sweep = async (image?: string): Promise<void> => {
    if (!isAlone) return spread(range, jobs, totals, image);
    addTotals(
      totals,
      await runRange(range, await openScenario(scenario, image), values.trace, say),
    );
  };
  await (scenario === 'client' ? sweep() : withTightImage(sweep));
  const inRuns = totals.seen['fast path'] ?? 0;
  const isThin = !isAlone && inRuns < inRunsMin(range);
  if (isThin) say(`FAILED: only ${inRuns} operations took the fast path`);
  report(totals, startedMs, isAlone ? 1 : jobs);
  process.exitCode = !isThin && totals.failed === 0 && totals.seeds === range.count ? 0 : 1;
}

/** Hunts the selected bugs of the cluster, then the client's. Resolves with the exit code. */
async function huntPlants(range: Range, jobs: number): Promise<number> {
  if (values.client) return runClientPlants(positionals, range, say);
  const startedMs = performance.now();
  const seedsMax = values.seeds === undefined ? SEEDS_MAX : range.count;
  const ofCluster = selectPlants(values.shards ? SHARD_PLANTS : PLANTS, positionals);
  const ofClient = selectPlants(values.shards ? [] : CLIENT_PLANTS, positionals);
  const codes: number[] = [];
  if (ofCluster.length > 0) {
    codes.push(await runPlanted(ofCluster, { jobs, seedsMax, records: values.record, say }));
  }
  if (ofClient.length > 0) codes.push(await runClientPlants(positionals, range, say));
  const isSound = codes.length > 0 && codes.every((code) => code === 0);
  const bugs = `${ofCluster.length} bugs in the cluster and ${ofClient.length} in the client`;
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(0);
  say(`${bugs}, ${seconds} s: ${isSound ? 'all caught' : 'FAILED'}`);
  return isSound ? 0 : 1;
}

const range = readRange();
const jobs = Number(values.jobs);
if (range === null || !Number.isSafeInteger(jobs) || jobs < 1) {
  process.stderr.write('sim: --seeds takes a count or A..B, --seed and --jobs whole numbers\n');
  process.exitCode = 64;
} else if (values.planted) process.exitCode = await huntPlants(range, jobs);
else await main(range, jobs);
