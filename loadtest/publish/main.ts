/**
 * `npm run bench:publish`: measures every published figure on the current commit, and writes the
 * Benchmarks page, its plots and the README's table. Finished runs are kept below dist-test/, so an
 * interrupted measurement continues where it stopped.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { compiledFile, projectFile, projectRoot } from '../../test/repo/paths.js';
import { hasShim } from '../../test/shim/fsync-shim.js';
import { requireStores } from '../features/stores.js';
import { requireJavaPrograms } from '../java/programs.js';
import { requirePrograms } from '../languages/programs.js';
import { readCommit } from '../meters/machine.js';
import { say } from '../meters/window.js';
import { ETCD_CLIENTS, HOLDFAST_CLIENTS } from '../network/plan.js';
import { requireNetworkPrograms } from '../network/workers.js';
import { Redlock, VALKEY_ADVICE } from '../peers/redlock.js';
import { buildCommit } from '../rounds/other-build.js';
import { EXIT_UNAVAILABLE, UsageError } from '../usage-error.js';
import { isKept, measureAll, measureSustained } from './measure.js';
import { writePages } from './published-files.js';
import { readResults, type Search, writeResults } from './results.js';
import { RATE_STEP, type RoundEnd, sustainedRate } from './sustained.js';

const NODE_MAJOR = '24';
const CLEAN_COMMIT = /^[0-9a-f]+$/;
const USAGE = `usage: npm run bench:publish [-- --search RATE [--build COMMIT] | --import FILE]

Measures every figure of docs/BENCHMARKS.md, and rewrites that page, its plots and the README's
table. It needs root and a quiet machine for up to two hours, and continues after an interruption.

  --search RATE   only searches for the sustained rate, from RATE in steps of ${RATE_STEP}; prints
                  each round, and saves the result in a file without publishing it
  --build COMMIT  searches with that commit's nodes and this checkout's load generator
  --import FILE   publishes such a file, and keeps all other figures; the search must have run
                  without uncommitted changes`;

/** Names all that is missing now, instead of half an hour into the measurement. */
function checkMachine(commit: string): void {
  const problems = [
    !process.versions.node.startsWith(`${NODE_MAJOR}.`) &&
      `The figures are measured on Node ${NODE_MAJOR}, but this is Node ${process.versions.node}.`,
    !CLEAN_COMMIT.test(commit) && 'The figures must name a commit. Commit your changes first.',
    new Redlock().version() === null && `Valkey is missing: ${VALKEY_ADVICE}.`,
    !hasShim() && 'The runs with a slow disk need Linux and a C compiler named cc.',
  ].filter(Boolean);
  if (problems.length > 0) throw new UsageError(problems.join('\n'), EXIT_UNAVAILABLE);
  requirePrograms();
  requireJavaPrograms();
  requireStores();
  requireNetworkPrograms([...HOLDFAST_CLIENTS, ...ETCD_CLIENTS]);
}

function runBench(directory: string, flags: string, round: number): RoundEnd {
  const name = createHash('sha256').update(`${flags} ${round}`).digest('hex').slice(0, 12);
  const [kept, latest] = [
    path.join(directory, `${name}.json`),
    path.join(directory, 'latest.json'),
  ];
  const read = (file: string): RoundEnd => JSON.parse(readFileSync(file, 'utf8'));
  say(`npm run bench -- ${flags}${existsSync(kept) ? ' (measured already)' : ''}`);
  if (existsSync(kept)) return read(kept);
  rmSync(latest, { force: true });
  const words = [compiledFile('loadtest/main.ts'), ...flags.split(' '), '--json', latest];
  const { status, signal } = spawnSync(process.execPath, words, { stdio: ['inherit', 2, 2] });
  if (!existsSync(latest)) throw new UsageError(`The run ended with ${signal ?? status}.`, 1);
  const report = read(latest);
  if (isKept(flags, report, path.basename(directory))) renameSync(latest, kept);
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

async function search(firstRate: string, given: string | undefined): Promise<void> {
  if (!/^[1-9]\d*$/.test(firstRate)) {
    throw new UsageError(`--search ${firstRate}: wanted a whole number above 0`);
  }
  const build = given === undefined ? null : buildCommit(given, projectRoot, '--build');
  const commit = build?.commit ?? readCommit();
  const directory = projectFile(`dist-test/bench/sustained/${commit}`);
  // The kept rounds of uncommitted code may be those of other changes.
  if (!CLEAN_COMMIT.test(commit)) rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  const more = build === null ? '' : ` --build ${commit}`;
  const found = await measureSustained(
    async (flags, round) => runBench(directory, `${flags}${more}`, round),
    commit,
    Number(firstRate),
    (attempt) => process.stdout.write(`${JSON.stringify(attempt)}\n`),
  );
  writeFileSync(`${directory}.json`, `${JSON.stringify(found, null, 2)}\n`);
  rmSync(directory, { recursive: true });
  const rate = sustainedRate(found.sustained);
  process.stdout.write(`${commit} sustained ${rate} a second; saved in ${directory}.json\n`);
}

function importSearch(file: string): void {
  let found: Search;
  try {
    found = JSON.parse(readFileSync(file, 'utf8')) as Search;
  } catch (error) {
    const why = error instanceof SyntaxError ? 'it is not JSON' : (error as Error).message;
    throw new UsageError(`--import ${file}: ${why}`);
  }
  if (!CLEAN_COMMIT.test(found?.sustained_on?.commit ?? '')) {
    throw new UsageError(`--import ${file}: wanted the result of --search on committed code`);
  }
  const results = {
    ...readResults(),
    sustained: found.sustained,
    sustained_on: found.sustained_on,
  };
  say(`wrote ${writePages(results).join(', ')}`);
  writeResults(results);
}

function parseFlags(): { help?: boolean; search?: string; build?: string; import?: string } {
  const text = { type: 'string' } as const;
  try {
    return parseArgs({
      options: { help: { type: 'boolean' }, search: text, build: text, import: text },
    }).values;
  } catch (error) {
    throw new UsageError(`${(error as Error).message}\n${USAGE}`);
  }
}

try {
  const flags = parseFlags();
  const count = Object.keys(flags).length;
  if (flags.help) process.stdout.write(`${USAGE}\n`);
  else if (count === 0) await publish();
  else if (flags.import !== undefined && count === 1) importSearch(flags.import);
  else if (flags.import !== undefined) throw new UsageError('--import goes with no other flag');
  else if (flags.search === undefined) throw new UsageError('--build goes with --search');
  else await search(flags.search, flags.build);
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  process.stderr.write(`${error.message}\n`);
  process.exitCode = error.status;
}
