/**
 * `npm run bench:publish`: measures every published figure on the current commit, and writes the
 * Benchmarks page, its plots and the README's table. Finished runs are kept below dist-test/, so an
 * interrupted measurement continues where it stopped.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import path from 'node:path';
import { compiledFile, projectFile } from '../../test/repo/paths.js';
import { hasShim } from '../../test/shim/fsync-shim.js';
import { requirePrograms } from '../languages/programs.js';
import { readCommit } from '../meters/machine.js';
import { say } from '../meters/window.js';
import { Redlock } from '../peers/redlock.js';
import { isSound } from '../reports/report.js';
import type { Summary } from '../rounds/rounds.js';
import { EXIT_UNAVAILABLE, UsageError } from '../usage-error.js';
import { measureAll } from './measure.js';
import { RUNS } from './plan.js';
import { writePages } from './published-files.js';
import { writeResults } from './results.js';

const NODE_MAJOR = '24';
const USAGE = `usage: npm run bench:publish

Measures every figure of docs/BENCHMARKS.md, and rewrites that page, its plots and the README's
table. It takes most of an hour on a quiet machine, and continues after an interruption.`;

/** Names all that is missing now, instead of half an hour into the measurement. */
function checkMachine(commit: string): void {
  const problems = [
    !process.versions.node.startsWith(`${NODE_MAJOR}.`) &&
      `The figures are measured on Node ${NODE_MAJOR}, but this is Node ${process.versions.node}.`,
    !/^[0-9a-f]+$/.test(commit) && 'The figures must name a commit. Commit your changes first.',
    new Redlock().version() === null && 'Redis is missing. Debian has it as redis-server.',
    !hasShim() && 'The runs with a slow disk need Linux and a C compiler named cc.',
  ].filter(Boolean);
  if (problems.length > 0) throw new UsageError(problems.join('\n'), EXIT_UNAVAILABLE);
  requirePrograms();
}

function runBench(directory: string, flags: string, round: number): Summary | null {
  const name = createHash('sha256').update(`${flags} ${round}`).digest('hex').slice(0, 12);
  const [kept, latest] = [
    path.join(directory, `${name}.json`),
    path.join(directory, 'latest.json'),
  ];
  const read = (file: string): Summary => JSON.parse(readFileSync(file, 'utf8')) as Summary;
  say(`npm run bench -- ${flags}${existsSync(kept) ? ' (measured already)' : ''}`);
  if (existsSync(kept)) return read(kept);
  rmSync(latest, { force: true });
  const words = [compiledFile('loadtest/main.ts'), ...flags.split(' '), '--json', latest];
  const { status, signal } = spawnSync(process.execPath, words, { stdio: 'inherit' });
  if (status === EXIT_UNAVAILABLE) return null;
  if (!existsSync(latest)) throw new UsageError(`The run ended with ${signal ?? status}.`, 1);
  const report = read(latest);
  // A round of the search that fell behind is a result, so it is not repeated either.
  const isPlanned = Object.values<string>(RUNS).includes(flags);
  if (report.commit === path.basename(directory) && (isSound(report) || !isPlanned)) {
    renameSync(latest, kept);
  }
  return report;
}

async function publish(): Promise<void> {
  const commit = readCommit();
  checkMachine(commit);
  const directory = projectFile(`dist-test/bench/publish/${commit}`);
  mkdirSync(directory, { recursive: true });
  const { version } = JSON.parse(readFileSync(projectFile('package.json'), 'utf8'));
  const results = await measureAll(async (...run) => runBench(directory, ...run), version);
  say(`wrote ${writePages(results).join(', ')}`);
  writeResults(results);
  rmSync(directory, { recursive: true });
}

try {
  const words = process.argv.slice(2);
  if (words.join() === '--help') process.stdout.write(`${USAGE}\n`);
  else if (words.length > 0) throw new UsageError(USAGE);
  else await publish();
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  process.stderr.write(`${error.message}\n`);
  process.exitCode = error.status;
}
