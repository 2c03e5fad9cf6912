/** Counts the results of the runner's jobs, prints them, and records the time of each. */

import fs from 'node:fs';
import path from 'node:path';
import { root } from '../../src/tools/project.mjs';
import { isExpected } from './skips.mjs';

const TIMES_FILE = 'dist-test/times.txt';
const SLOWEST_SHOWN = 8;
const FAILURES_SHOWN = 5;

function seconds(ms) {
  return `${(ms / 1_000).toFixed(1)} s`;
}

function printLine(name, results) {
  const sum = (field) => results.reduce((total, result) => total + result[field], 0);
  const counts = ['passed', ...['failed', 'skipped'].filter((field) => sum(field) > 0)];
  const detail = counts.map((field) => `${sum(field)} ${field}`).join(', ');
  const verdict = sum('failed') === 0 ? 'ok    ' : 'FAILED';
  console.log(`${verdict} ${name.padEnd(20)} ${detail.padEnd(32)} ${seconds(sum('ms'))}`);
}

/** The jobs of one directory of test/ share a line. */
function suiteOf({ files, name }) {
  return files[0]?.split('/')[1] ?? name;
}

export class Report {
  passed = 0;
  failed = 0;
  #started = performance.now();
  #complaints = [];
  #summaries = [];
  #results = [];
  #jobs = [];
  #isStrict = false;

  /** With `isStrict`, a skip that skips.mjs does not list is a failure. */
  expect(jobs, isStrict) {
    this.#jobs = jobs;
    this.#isStrict = isStrict;
  }

  fail(complaint) {
    this.failed += 1;
    this.#complaints.push(`--- ${complaint}`);
  }

  add(job, { passed, failed, skips, failures = [], reason, details, ms }) {
    const { name, tier } = job;
    const result = { name, tier, suite: suiteOf(job), passed, failed, skipped: skips.length, ms };
    this.#results.push(result);
    this.passed += passed;
    this.failed += failed;
    const names = failures.slice(0, FAILURES_SHOWN).map((each) => `  not ok: ${each}`);
    if (failed > 0) {
      this.#complaints.push(`--- ${name}: ${reason}\n${details}`);
      this.#summaries.push([`FAILED ${name}: ${reason}`, ...names].join('\n'));
    }
    for (const skip of skips) {
      if (skip.reason.startsWith('filter: ')) continue; // left out by --grep
      console.log(`skip   ${name}: ${skip.name}: ${skip.reason}`);
      if (!this.#isStrict || isExpected(skip)) continue;
      this.fail(`${name}: a skip that test/repo/skips.mjs does not list: ${skip.name}`);
    }
    const done = this.#results.filter(({ suite }) => suite === result.suite);
    const planned = this.#jobs.filter((each) => suiteOf(each) === result.suite);
    if (failed > 0 && planned.length > 1) printLine(name, [result]);
    if (done.length >= planned.length) printLine(result.suite, done);
    if (names.length > 0) console.log(names.join('\n'));
  }

  /** Prints the slowest jobs, the failures and the totals. */
  finish() {
    if (this.#results.length > SLOWEST_SHOWN) this.#recordTimes();
    for (const complaint of this.#complaints) console.log(`\n${complaint}`);
    // A CI service may show only the last lines, which the details of one failure can fill.
    for (const summary of this.#summaries) console.log(`\n${summary}`);
    console.log(`\n${seconds(performance.now() - this.#started)}`);
    console.log(`${this.passed} passed, ${this.failed} failed`);
  }

  #recordTimes() {
    const lines = this.#results
      .sort((left, right) => right.ms - left.ms)
      .map(({ name, tier, ms }) => `${seconds(ms).padStart(9)}  ${tier.padEnd(16)} ${name}`);
    fs.mkdirSync(path.join(root, path.dirname(TIMES_FILE)), { recursive: true });
    fs.writeFileSync(path.join(root, TIMES_FILE), `${lines.join('\n')}\n`);
    console.log(`\nThe slowest (${TIMES_FILE} has all):`);
    for (const line of lines.slice(0, SLOWEST_SHOWN)) console.log(line);
  }
}
