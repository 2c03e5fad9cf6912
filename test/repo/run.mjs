/**
 * The test runner behind `npm test`, `.ci/run` and `.ci/long`. Its arguments name tiers, checks,
 * suites, directories or files, and test/tiers.txt says how each runs. The last line is
 * `N passed, N failed`: assertions, plus one for each check and command.
 */

import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { installMissing, root } from '../../src/tools/project.mjs';
import { runAsOneTest, runJob } from './job.mjs';
import { partOf } from './parts.mjs';
import { killAll } from './process-group.mjs';
import { adviceFor, missingOf, PROGRAMS } from './programs.mjs';
import { runQueue } from './queue.mjs';
import { Report } from './report.mjs';
import { select } from './selection.mjs';
import { buildStartupSnapshot } from './startup-snapshot.mjs';
import { groupsOf, readTable } from './table.mjs';

const OPTIONS = {
  full: { type: 'boolean', default: false },
  short: { type: 'boolean', default: false },
  install: { type: 'boolean', default: false },
  'strict-skips': { type: 'boolean', default: false },
  'quick-starts': { type: 'boolean', default: false },
  jobs: { type: 'string' },
  part: { type: 'string' },
  'io-threads': { type: 'string', default: '0' },
  grep: { type: 'string' },
  coverage: { type: 'boolean', default: false },
  list: { type: 'boolean', default: false },
  groups: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
};
const USAGE = `usage: npm test -- [FLAG...] [quick | gate | long[:GROUP] | CHECK | PATH]...
  --list          print the tier of each test instead of running it
  --groups        print the groups of the long tier
  --grep PATTERN  run only the top-level tests whose name matches
  --full          run at full size, one file at a time
  --short         shorten the runs of the long tier
  --io-threads N  give that flag to the nodes of the cluster tests
  --jobs N        run this many files at once
  --part K/N      run only the Kth of N parts, which take about the same time
  --coverage      report which lines of src ran
  --quick-starts  build a startup snapshot for a Node that has none, as .ci/run does
  --install       install missing programs, with apt-get and micromamba
  --strict-skips  fail on a skip that test/repo/skips.mjs does not list`;
/** Cluster tests mostly wait, so more files run at once than there are cores. */
const JOBS_DEFAULT = Math.min(2 * os.availableParallelism(), 12);
const RAW_COVERAGE = path.join(root, 'coverage/tmp');

const report = new Report();
/** For each need that is being built or installed, a promise that settles when that has ended. */
const pending = new Map();

/** Starts a step that provides these needs. */
function provide(needs, job, running) {
  const done = running.then((result) => {
    report.add(job, result);
    for (const need of needs) pending.delete(need);
  });
  for (const need of needs) pending.set(need, done);
  return done;
}

/** Starts to install the programs that the jobs need, or throws if they must be there already. */
function providePrograms(jobs, mayInstall) {
  const programs = jobs.flatMap(({ needs }) => needs).filter((need) => need !== 'dist');
  const missing = missingOf(programs, mayInstall);
  const unavailable = mayInstall ? missing.filter((name) => PROGRAMS[name].advice) : missing;
  if (unavailable.length > 0) {
    const problem = `no test was started, because this is missing: ${unavailable.join(', ')}`;
    throw new Error([problem, ...adviceFor(unavailable)].join('\n'));
  }
  if (missing.length === 0) return undefined;
  const installing = runAsOneTest([process.execPath, 'test/repo/install.mjs', ...missing]);
  return provide(missing, { name: 'install', tier: '', files: [] }, installing);
}

/** Processes that a test kills write no coverage, so the report understates the cluster tests. */
function reportCoverage() {
  delete process.env.NODE_V8_COVERAGE;
  const c8 = ['node_modules/c8/bin/c8.js', 'report', '--merge-async', '--include=dist-test/src/**'];
  const args = [...c8, '--reporter=text-summary', '--reporter=html'];
  const { status } = spawnSync(process.execPath, args, { cwd: root, stdio: 'inherit' });
  if (status !== 0) throw new Error(`the coverage report failed with status ${status}`);
  console.log('The report by file is coverage/index.html.');
}

function setEnvironment(options) {
  // A developer's own profile must not send the tests' commands to a real cluster.
  process.env.HOLDFAST_PROFILE = 'none';
  if (options.full) process.env.HOLDFAST_TEST_SIZE = 'full';
  // An inherited filter would skip tests without a failure.
  for (const name of ['TAP_GREP', 'TAP_INVERT', 'TAP_ONLY']) delete process.env[name];
  if (options.grep !== undefined) process.env.TAP_GREP = String(new RegExp(options.grep));
  if (!/^(\d+|auto)$/.test(options['io-threads'])) throw new Error('--io-threads: give a number');
  process.env.HOLDFAST_TEST_IO_THREADS = options['io-threads'];
}

async function runAll(rows, selected, options) {
  // At full size a test may need the whole machine.
  const width = Number(options.jobs ?? (options.full ? 1 : JOBS_DEFAULT));
  if (!Number.isInteger(width) || width < 1) throw new Error('--jobs: give a whole number from 1');
  const [build] = select(rows, ['build']);
  const jobs = selected.filter(({ name }) => name !== build.name);
  report.expect(jobs, options['strict-skips']);
  setEnvironment(options);
  if (options['quick-starts']) buildStartupSnapshot();
  const installed = providePrograms(jobs, options.install);
  // The build runs in its own process, while this one compiles the tests.
  installMissing({ HOLDFAST_PREPARE: 'skip' });
  const needsDist = jobs.length < selected.length || jobs.some((job) => job.needs.includes('dist'));
  const built = needsDist && provide(['dist'], build, runJob(build));
  if (jobs.some(({ kind }) => kind !== 'check')) {
    (await import('../../src/tools/compile.mjs')).compile();
  }
  if (options.coverage) {
    fs.rmSync(RAW_COVERAGE, { recursive: true, force: true });
    process.env.NODE_V8_COVERAGE = RAW_COVERAGE;
  }
  const isShown = jobs.flatMap(({ files }) => files).length === 1;
  const blockerOf = ({ needs }) => pending.get(needs.find((need) => pending.has(need)));
  await runQueue(jobs, width, blockerOf, async (job) =>
    report.add(job, await runJob(job, isShown)),
  );
  await Promise.all([installed, built]);
  if (options.coverage) reportCoverage();
  if (report.passed + report.failed === 0 && options.grep !== undefined) {
    throw new Error(`no test's name matches --grep ${options.grep}`);
  }
}

/** Resolves with whether tests were to be run, as opposed to listed. */
async function main() {
  const { values: options, positionals } = parseArgs({ options: OPTIONS, allowPositionals: true });
  const rows = readTable(options.short);
  const selected = select(rows, positionals, options.full);
  const jobs = options.part === undefined ? selected : partOf(selected, options.part);
  if (options.help) console.log(USAGE);
  else if (options.groups) console.log(groupsOf(rows).join('\n'));
  else if (options.list) for (const job of jobs) console.log(`${job.tier.padEnd(16)} ${job.name}`);
  else await runAll(rows, jobs, options);
  return !options.help && !options.groups && !options.list;
}

const hasRun = await main().catch(async (error) => {
  // An installation that is killed leaves the package database damaged.
  await Promise.all(pending.values());
  killAll();
  const isExpected = [Error, SyntaxError].includes(error.constructor) || error.code;
  report.fail(isExpected ? error.message : error.stack);
  return true;
});
if (hasRun) report.finish();
process.exitCode = report.failed === 0 ? 0 : 1;
