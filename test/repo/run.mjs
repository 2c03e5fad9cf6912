/**
 * The test runner behind `npm test`: it installs what is missing, then runs checks and test files.
 *
 * Arguments name checks, suites, directories or files (selection.mjs). `--full` runs tests at their
 * full size, `--strict-skips` fails on a skip that skips.mjs does not list, and `--jobs N` sets how
 * many files run at once. `--grep PATTERN` selects tests by name, and `--coverage` reports the
 * lines of src that ran. `--io-threads N` gives that flag to the nodes of the cluster tests.
 * The last line is `N passed, N failed`: assertions, plus one a check.
 */

import { spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { installMissing, root } from '../../src/tools/project.mjs';
import { missingFor } from './prerequisites.mjs';
import { select, suiteOf } from './selection.mjs';
import { groupFiles, programFor } from './shared-process.mjs';
import { isExpected } from './skips.mjs';

const OPTIONS = {
  full: { type: 'boolean', default: false },
  'strict-skips': { type: 'boolean', default: false },
  jobs: { type: 'string' },
  'io-threads': { type: 'string', default: '0' },
  grep: { type: 'string' },
  coverage: { type: 'boolean', default: false },
};
/** Cluster tests mostly wait, so more files run at once than there are cores. */
const JOBS_DEFAULT = Math.min(2 * os.availableParallelism(), 12);
const LONG_FILE_MS_MAX = 1_800_000;
const SLOWEST_SHOWN = 8;
const RAW_COVERAGE = path.join(root, 'coverage/tmp');
/** These run programs that import the package by its name. */
const NEEDS_DIST =
  /^test\/(guards|integration|cluster\/(cli\/readme|start-cluster|acceptance\/npm-start))/;

const totals = { passed: 0, failed: 0 };
const complaints = [];

function seconds(ms) {
  return `${(ms / 1_000).toFixed(1)} s`;
}

function report(name, ok, detail, ms) {
  console.log(`${ok ? 'ok    ' : 'FAILED'} ${name.padEnd(12)} ${detail.padEnd(40)} ${seconds(ms)}`);
}

function runCheck({ name, words }) {
  const started = Date.now();
  return new Promise((resolve) => {
    const child = spawn(process.execPath, words, { cwd: root, stdio: ['ignore', 'pipe', 'pipe'] });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk) => {
        output += chunk;
      });
    }
    child.once('close', (status) => {
      const ok = status === 0;
      totals[ok ? 'passed' : 'failed'] += 1;
      if (!ok) complaints.push(`--- ${name}\n${output.split('\n').slice(0, 300).join('\n')}`);
      report(name, ok, '', Date.now() - started);
      resolve();
    });
  });
}

/** Calls `work` for each item, `jobs` at a time. */
async function inParallel(items, jobs, work) {
  const queue = [...items];
  const drain = async () => {
    while (queue.length > 0) await work(queue.shift());
  };
  await Promise.all(Array.from({ length: jobs }, drain));
}

/** One line for some results; the time is the sum of theirs. */
function reportResults(name, results) {
  const sum = (field) => results.reduce((total, result) => total + result[field], 0);
  const counts = ['failed', 'skipped'].filter((field) => sum(field) > 0);
  const detail = ['passed', ...counts].map((field) => `${sum(field)} ${field}`).join(', ');
  const files = sum('fileCount') > 1 ? ` (${sum('fileCount')} files)` : '';
  report(name, sum('failed') === 0, detail + files, sum('ms'));
}

function count(result, isShown, isStrict) {
  const { file, excerpt, noise, skips } = result;
  totals.passed += result.passed;
  totals.failed += result.failed;
  if (result.failed > 0) {
    const details = isShown ? '' : `\n${excerpt}\n${noise.slice(-4_000)}`;
    complaints.push(`--- ${file}: ${result.reason}${details}`);
  }
  for (const skip of skips) {
    if (skip.reason.startsWith('filter: ')) continue; // left out by --grep
    console.log(`skip   ${file}: ${skip.name}: ${skip.reason}`);
    if (!isStrict || isExpected(skip)) continue;
    totals.failed += 1;
    complaints.push(`--- ${file}: a skip that test/repo/skips.mjs does not list: ${skip.name}`);
  }
}

async function runTests(files, options, outputOf) {
  // This imports tap-parser, which a fresh clone has only just installed.
  const { excerptOf, runFile } = await import('./tap.mjs');
  const groups = groupFiles(files);
  const isShown = files.length === 1;
  const results = [];
  await inParallel(groups, options.jobs, async (group) => {
    // The package tests install and build whole clones, at the speed of the registry.
    // The checks of the clients compile Go's standard library with the race detector.
    const isLong = options.full || /^test\/integration\/(package\/|clients\/checks)/.test(group[0]);
    const timeMsMax = isLong ? LONG_FILE_MS_MAX : undefined;
    const file = group.length === 1 ? group[0] : `${path.dirname(group[0])}/`;
    const run = await runFile(programFor(group.map(outputOf)), isShown, timeMsMax);
    const result = { ...run, file, fileCount: group.length, excerpt: excerptOf(run.text) };
    results.push(result);
    count(result, isShown, options['strict-skips']);
    const inSuite = (each) => suiteOf(each) === suiteOf(file);
    const done = results.filter((each) => inSuite(each.file));
    if (result.failed > 0 && !isShown) reportResults(file, [result]);
    const planned = groups.filter(([first]) => inSuite(first));
    if (done.length === planned.length) reportResults(suiteOf(file), done);
  });
  if (isShown) return;
  console.log('\nslowest files:');
  const slowest = results.sort((left, right) => right.ms - left.ms).slice(0, SLOWEST_SHOWN);
  for (const { file, ms } of slowest) console.log(`${seconds(ms).padStart(9)}  ${file}`);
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

function demandPrograms(files) {
  const missing = missingFor(files);
  if (missing.length === 0) return;
  const names = missing.map(({ name }) => name).join(', ');
  const packages = missing.flatMap((each) => each.packages || []).join(' ');
  const advice = packages === '' ? '' : `\nOn Debian: apt-get install ${packages}`;
  throw new Error(
    `no test was started, because this is missing: ${names}.${advice}\n` +
      'To run some of the tests, name their folder: npm test -- test/integration/http',
  );
}

function readArguments() {
  const { values, positionals } = parseArgs({ options: OPTIONS, allowPositionals: true });
  // At full size a test may need the whole machine.
  const jobs = Number(values.jobs ?? (values.full ? 1 : JOBS_DEFAULT));
  if (!Number.isInteger(jobs) || jobs < 1) throw new Error('--jobs: give a whole number from 1');
  return { ...select(positionals, values.full), options: { ...values, jobs } };
}

async function main() {
  const { checks, files, options } = readArguments();
  // A developer's own profile must not send the tests' commands to a real cluster.
  process.env.HOLDFAST_PROFILE = 'none';
  if (options.full) process.env.HOLDFAST_TEST_SIZE = 'full';
  if (options.grep !== undefined) process.env.TAP_GREP = String(new RegExp(options.grep));
  process.env.HOLDFAST_TEST_IO_THREADS = options['io-threads'];
  demandPrograms(files);
  // The build runs below, in its own process, while this one compiles the tests.
  installMissing({ HOLDFAST_PREPARE: 'skip' });
  const isBuild = ({ name }) => name === 'build';
  const needsDist = checks.some(isBuild) || files.some((file) => NEEDS_DIST.test(file));
  const built = needsDist ? runCheck(select(['build']).checks[0]) : null;
  const compiler = files.length > 0 ? await import('../../src/tools/compile.mjs') : null;
  compiler?.compile();
  await built;
  if (options.coverage) {
    fs.rmSync(RAW_COVERAGE, { recursive: true, force: true });
    process.env.NODE_V8_COVERAGE = RAW_COVERAGE;
  }
  const others = checks.filter((check) => !isBuild(check));
  await Promise.all([
    inParallel(others, compiler === null ? 2 : 1, runCheck),
    compiler && runTests(files, options, compiler.outputOf),
  ]);
  if (options.coverage) reportCoverage();
  if (totals.passed + totals.failed === 0 && options.grep !== undefined) {
    throw new Error(`no test's name matches --grep ${options.grep}`);
  }
}

const started = Date.now();
try {
  await main();
} catch (error) {
  totals.failed += 1;
  complaints.push(`--- ${error.constructor === Error ? error.message : error.stack}`);
}
for (const complaint of complaints) console.log(`\n${complaint}`);
console.log(`\n${seconds(Date.now() - started)}`);
console.log(`${totals.passed} passed, ${totals.failed} failed`);
process.exitCode = totals.failed === 0 ? 0 : 1;
