/**
 * Runs compiled test files, each in a process group of its own, and counts their assertions.
 *
 * A test file prints TAP when node runs it; starting it under tap's own runner costs a second a
 * file, so this only uses its parser. A file that breaks its plan, runs no assertion, exits
 * non-zero, or outlives its time counts as failed. What a file leaves running is killed with it.
 */

import { spawn } from 'node:child_process';
import path from 'node:path';
import { Parser } from 'tap-parser';
import { root } from '../../src/tools/project.mjs';

/** Only a file that hangs comes near it. */
const fileTimeMsMax = 600_000;
const outputBytesMax = 8 * 1024 * 1024;
const running = new Set();

function killGroup(child) {
  try {
    process.kill(-child.pid, 'SIGKILL');
  } catch (error) {
    if (error.code !== 'ESRCH') throw error; // ESRCH: everybody in the group has ended already
  }
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.once(signal, () => {
    for (const child of running) killGroup(child);
    process.exit(130);
  });
}

function keepEnd(text) {
  return text.length > outputBytesMax ? text.slice(-outputBytesMax / 2) : text;
}

/** Counts the assertions of the TAP that is written to `parser`. A TODO counts as a skip. */
function countingParser() {
  const counts = { passed: 0, failed: 0, skips: [], isValid: false };
  const parser = new Parser(({ ok }) => {
    counts.isValid = ok;
  });
  parser.on('result', ({ ok, name, skip, todo }) => {
    if (skip || todo) counts.skips.push({ name, reason: String(skip || todo) });
    else counts[ok ? 'passed' : 'failed'] += 1;
  });
  return { parser, counts };
}

/** The tests start thousands of processes, so these settings make a start cheaper. */
function environmentOf(file) {
  const environment = { ...process.env };
  // Node 22 and later can cache compiled code, but cached code gives imprecise coverage.
  if (environment.NODE_V8_COVERAGE === undefined) {
    environment.NODE_COMPILE_CACHE ??= path.join(root, 'dist-test/compile-cache');
  }
  // Node 20 parses these certificates at every start. Only tests that use a registry need them.
  if (!/integration\/(package|deploy)\/|npm-start|generated-client/.test(file)) {
    delete environment.NODE_EXTRA_CA_CERTS;
  }
  return environment;
}

/** The failed assertions of a TAP text, each with its diagnostics; the tail if there is none. */
export function excerptOf(text) {
  const lines = text.split('\n');
  const kept = [];
  let depth = -1; // indentation of the failed assertion whose diagnostics follow, or -1
  let hidden = -1; // indentation of a block that says nothing about the source, or -1
  for (const line of lines) {
    if (line.trim() === '') continue;
    const indent = line.length - line.trimStart().length;
    if (/^\s*not ok (?!.*# TODO)/.test(line)) depth = indent;
    else if (indent <= depth) depth = -1;
    if (indent <= hidden) hidden = -1;
    if (hidden < 0 && /^\s*(generated|typeName|isToplevel):/.test(line)) hidden = indent;
    if (depth >= 0 && hidden < 0) kept.push(line);
  }
  return (kept.length > 0 ? kept.slice(0, 200) : lines.slice(-60)).join('\n').trimEnd();
}

/** Judges one file's run. Returns what to add to the sums, and why it failed if it did. */
export function judge({ counts, status, signal, timedOut, timeMsMax = fileTimeMsMax }) {
  const { passed, skips, isValid } = counts;
  let { failed } = counts;
  let reason = failed > 0 ? `${failed} failed` : '';
  if (timedOut) reason = `still running after ${timeMsMax / 1_000} s`;
  else if (signal !== null) reason = `ended by ${signal}`;
  else if (status !== 0 && failed === 0) reason = `ended with status ${status}`;
  else if (passed + failed + skips.length === 0) reason = 'ran no assertion';
  else if (!isValid && failed === 0) reason = 'printed incomplete TAP';
  if (reason !== '' && failed === 0) failed = 1;
  return { passed, failed, skipped: skips.length, reason };
}

/**
 * Runs one compiled file, given relative to the root. With `shown`, its output is also printed. The
 * default time limit is for the files of `npm test`; others may be given more.
 */
export function runFile(file, shown, timeMsMax = fileTimeMsMax) {
  return new Promise((resolve) => {
    const started = Date.now();
    const child = spawn(process.execPath, ['--enable-source-maps', path.join(root, file)], {
      cwd: root,
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...environmentOf(file), TAP_TIMEOUT: String(timeMsMax / 1_000) },
    });
    running.add(child);
    const { parser, counts } = countingParser();
    let text = '';
    let noise = '';
    let timedOut = false;
    const timer = setTimeout(() => {
      timedOut = true;
      killGroup(child);
    }, timeMsMax);
    child.stdout.setEncoding('utf8').on('data', (chunk) => {
      parser.write(chunk);
      text = keepEnd(text + chunk);
      if (shown) process.stdout.write(chunk);
    });
    child.stderr.on('data', (chunk) => {
      noise = keepEnd(noise + chunk);
      if (shown) process.stderr.write(chunk);
    });
    // 'exit' comes before the pipes close, which a stray grandchild would hold open for ever.
    child.once('exit', () => killGroup(child));
    child.once('close', (status, signal) => {
      clearTimeout(timer);
      running.delete(child);
      parser.end();
      const verdict = judge({ counts, status, signal, timedOut, timeMsMax });
      resolve({ file, ...verdict, skips: counts.skips, text, noise, ms: Date.now() - started });
    });
  });
}
