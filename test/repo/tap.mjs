/**
 * Runs compiled test files and counts their assertions.
 *
 * A test file prints TAP when node runs it; starting it under tap's own runner costs a second a
 * file, so this only uses its parser. A file that breaks its plan, runs no assertion, exits
 * non-zero, or hangs counts as failed.
 */

import path from 'node:path';
import { Parser } from 'tap-parser';
import { root } from '../../src/tools/project.mjs';
import { runProgram } from './process-group.mjs';

/** A file hangs if it asserts nothing for this long. Its whole time depends on the machine. */
const GAP_MS_MAX = 600_000;
const ASSERTION = /^ *(not )?ok\b/m;

/** Counts the assertions of the TAP that is written to `parser`. A TODO counts as a skip. */
function countingParser() {
  const counts = { passed: 0, failed: 0, skips: [], failures: [], isValid: false };
  const parser = new Parser(({ ok }) => {
    counts.isValid = ok;
  });
  parser.on('result', ({ ok, name, skip, todo }) => {
    if (skip || todo) counts.skips.push({ name, reason: String(skip || todo) });
    else counts[ok ? 'passed' : 'failed'] += 1;
    if (!ok && !skip && !todo) counts.failures.push(name);
  });
  return { parser, counts };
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
export function judge({ counts, status, signal, timedOut, gapMsMax = GAP_MS_MAX }) {
  const { passed, skips, isValid } = counts;
  let { failed } = counts;
  let reason = failed > 0 ? `${failed} failed` : '';
  if (timedOut) reason = `no assertion for ${gapMsMax / 1_000} s`;
  else if (signal !== null) reason = `ended by ${signal}`;
  else if (status !== 0 && failed === 0) reason = `ended with status ${status}`;
  else if (passed + failed + skips.length === 0) reason = 'ran no assertion';
  else if (!isValid && failed === 0) reason = 'printed incomplete TAP';
  if (reason !== '' && failed === 0) failed = 1;
  return { passed, failed, skipped: skips.length, reason };
}

/** Runs one compiled file, given relative to the root. With `isShown`, its output is printed. */
export async function runFile(file, options = {}) {
  const { isShown = false, gapMsMax = GAP_MS_MAX } = options;
  const { node = process.execPath, env = process.env } = options;
  const { parser, counts } = countingParser();
  const end = await runProgram([node, '--enable-source-maps', path.join(root, file)], {
    env: { ...env, TAP_TIMEOUT: '0' },
    progress: { pattern: ASSERTION, gapMsMax },
    isShown,
    onText: (chunk) => parser.write(chunk),
  });
  parser.end();
  const { text, noise, ms } = end;
  // tap reports a test without assertions as one that has passed.
  counts.passed -= text.match(/^ +1\.\.0\n *ok /gm)?.length ?? 0;
  const { skips, failures } = counts;
  return { file, ...judge({ ...end, counts, gapMsMax }), skips, failures, text, noise, ms };
}
