/**
 * Runs a range of seeds, and reports each failure with the end of its trace and the command to
 * reproduce it. One seed in fifty runs twice to check determinism.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { projectFile } from '../repo/paths.js';
import type { ChaosResult } from './chaos.js';

const REPLAYED_EVERY = 50;
const TRACE_LINES = 60;

/** What a sweep needs to know of one seed. */
export type SeedResult = Pick<
  ChaosResult,
  'seed' | 'problems' | 'operations' | 'faults' | 'faultCounts' | 'seen' | 'digest' | 'trace'
> & { readonly snapshots: Partial<ChaosResult['snapshots']> };

/** One of the simulator's scenarios. */
export interface Scenario {
  /** Set for the client simulations: the name of its flag, and the prefix of its trace files. */
  readonly name?: string;
  runSeed(seed: number): SeedResult | Promise<SeedResult>;
}

type Counts = Record<string, number>;

/** Plain values: they travel between processes. */
export interface Totals {
  seeds: number;
  failed: number;
  operations: number;
  faults: number;
  readonly faultCounts: Counts;
  readonly seen: Counts;
  readonly snapshots: Counts;
}

export interface Range {
  readonly first: number;
  readonly count: number;
}

export function noTotals(): Totals {
  const numbers = { seeds: 0, failed: 0, operations: 0, faults: 0 };
  return { ...numbers, faultCounts: {}, seen: {}, snapshots: {} };
}

function raise(counts: Counts, by: Iterable<readonly [string, number]>): void {
  for (const [name, count] of by) counts[name] = (counts[name] ?? 0) + count;
}

export function addTotals(to: Totals, from: Totals): void {
  to.seeds += from.seeds;
  to.failed += from.failed;
  to.operations += from.operations;
  to.faults += from.faults;
  raise(to.faultCounts, Object.entries(from.faultCounts));
  raise(to.seen, Object.entries(from.seen));
  raise(to.snapshots, Object.entries(from.snapshots));
}

function addResult(totals: Totals, result: SeedResult): void {
  totals.seeds += 1;
  totals.operations += result.operations;
  totals.faults += result.faults;
  raise(totals.faultCounts, result.faultCounts);
  raise(totals.seen, result.seen);
  raise(totals.snapshots, Object.entries(result.snapshots));
}

async function problemsOf(result: SeedResult, { runSeed }: Scenario): Promise<readonly string[]> {
  if (result.seed % REPLAYED_EVERY !== 0) return result.problems;
  const again = await runSeed(result.seed);
  if (again.digest === result.digest) return result.problems;
  return [...result.problems, `replay: ${result.digest}, then ${again.digest}`];
}

function traceLines(result: SeedResult, { name }: Scenario): string[] {
  const lines = result.trace();
  const directory = projectFile('dist-test/sim');
  mkdirSync(directory, { recursive: true });
  const file = path.join(
    directory,
    `${name === undefined ? '' : `${name}-`}seed-${result.seed}.txt`,
  );
  writeFileSync(file, `${lines.join('\n')}\n`);
  const last = lines.slice(-TRACE_LINES).map((line) => `  | ${line}`);
  return [...last, `  the full trace: ${path.relative(projectFile(''), file)}`];
}

/** Runs the seeds of `range`; `say` gets each failing seed's report in one piece. */
export async function runRange(
  { first, count }: Range,
  scenario: Scenario,
  isTraced: boolean,
  say: (text: string) => void,
): Promise<Totals> {
  const totals = noTotals();
  const flag = scenario.name === undefined ? '' : `--${scenario.name} `;
  for (let seed = first; seed < first + count; seed += 1) {
    const result = await scenario.runSeed(seed);
    addResult(totals, result);
    const problems = await problemsOf(result, scenario);
    if (problems.length === 0 && !isTraced) continue;
    const lines = problems.map((problem) => `seed ${seed}: ${problem}`);
    lines.push(...traceLines(result, scenario));
    if (problems.length > 0) {
      totals.failed += 1;
      lines.push(`  again: npm run sim -- ${flag}--seeds 1 --seed ${seed}`);
    }
    say(lines.join('\n'));
  }
  return totals;
}
