/** Runs one job of the runner: test files, a check or a long command. */

import path from 'node:path';
import { root } from '../../src/tools/project.mjs';
import { CHECKS } from './checks.mjs';
import { withOldestGo } from './oldest-go.mjs';
import { runProgram } from './process-group.mjs';
import { node20Directory } from './programs.mjs';
import { programFor } from './shared-process.mjs';
import { withStartupSnapshot } from './startup-snapshot.mjs';

/** For the full size, for slow rows, and for tests that work at the speed of a registry. */
const LONG_GAP_MS_MAX = 1_800_000;
/** A row of this many seconds may have one step, such as a build, that takes most of them. */
const SLOW_ROW_SECONDS = 150;
const OUTPUT_LINES_MAX = 300;

function withPrograms({ needs }, env) {
  return needs.includes('go') ? withOldestGo(env) : env;
}

function environmentOf({ options }) {
  const env = { ...process.env };
  if (options.includes('full')) env.HOLDFAST_TEST_SIZE = 'full';
  if (options.includes('threads')) env.HOLDFAST_TEST_IO_THREADS = '2';
  if (options.includes('node20')) env.PATH = `${node20Directory()}${path.delimiter}${env.PATH}`;
  // The tests start thousands of processes, so the next two settings make a start cheaper.
  // Node 22 and later can cache compiled code, but cached code gives imprecise coverage.
  if (env.NODE_V8_COVERAGE === undefined) {
    env.NODE_COMPILE_CACHE ??= path.join(root, 'dist-test/compile-cache');
  }
  // Node 20 parses these certificates at every start.
  if (!options.includes('registry')) delete env.NODE_EXTRA_CA_CERTS;
  return env;
}

async function runFiles(job, isShown) {
  // These import packages, which a fresh clone has only just installed.
  const { outputOf } = await import('../../src/tools/compile.mjs');
  const { excerptOf, runFile } = await import('./tap.mjs');
  const env = withStartupSnapshot(job, withPrograms(job, environmentOf(job)));
  const isLong =
    env.HOLDFAST_TEST_SIZE === 'full' ||
    job.options.includes('registry') ||
    job.seconds >= SLOW_ROW_SECONDS;
  const result = await runFile(programFor(job.files.map(outputOf)), {
    isShown,
    env,
    node: job.options.includes('node20') ? path.join(node20Directory(), 'node') : undefined,
    gapMsMax: isLong ? LONG_GAP_MS_MAX : undefined,
  });
  const isQuiet = isShown || result.failed === 0;
  // The failed assertions come last, because a CI service may show only the end of the output.
  const details = isQuiet ? '' : `${result.noise.slice(-4_000)}\n${excerptOf(result.text)}`;
  return { ...result, details };
}

/** Runs a command that counts as one test, which passes if the command exits with 0. */
export async function runAsOneTest(command, options) {
  const { status, signal, text, noise, ms } = await runProgram(command, options);
  const failed = status === 0 ? 0 : 1;
  const details = `${text}${noise}`.split('\n').slice(-OUTPUT_LINES_MAX).join('\n');
  const reason = `ended with ${signal ?? `status ${status}`}`;
  return { passed: 1 - failed, failed, skips: [], reason, details, ms };
}

/**
 * Resolves with `{ passed, failed, skips, ms }`, and with the `reason` and `details` of a failure.
 * With `isShown`, a test file's output is printed as it comes. A long command's always is.
 */
export function runJob(job, isShown) {
  if (job.kind === 'files') return runFiles(job, isShown);
  const words = job.name.split(' ');
  if (job.kind === 'check') return runAsOneTest(CHECKS[words[1]]);
  console.log(`== ${job.name}`);
  return runAsOneTest(words, { isShown: true, env: withPrograms(job, process.env) });
}
