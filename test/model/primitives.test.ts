/**
 * The production lock machine and the naive one agree on random logs of all lock primitives, in
 * which every pair of primitives meets on one name. Pauses and restarts from a snapshot change
 * nothing. The variables of lock-machine.test.ts apply.
 */

import t from 'tap';
import { sized } from '../repo/size.js';
import { checkLogs, runsOr } from './check-logs.js';
import { Comparison } from './comparison.js';
import { Coverage } from './coverage.js';
import { REQUIRED_MEETINGS } from './meetings.js';
import { REQUIRED_FOR_PRIMITIVES } from './required-coverage.js';

const RUNS_SMOKE = sized(250, 2_000);
const ENTRIES_MAX = 120;

t.setTimeout(0);

t.test('the primitives do what the rules say, alone and in pairs', async (t) => {
  const coverage = new Coverage();
  const runs = runsOr(RUNS_SMOKE);
  checkLogs(t, runs, ENTRIES_MAX, 'primitives', (log) => {
    const comparison = new Comparison(log);
    if (log.entries.length % 3 === 0) comparison.production.stepsMax = 1;
    for (const [at, entry] of log.entries.entries()) {
      comparison.applyEntry(entry, coverage);
      if (at % 29 === 28) comparison.production.restart(500, 3);
    }
    coverage.addPaths(comparison.naive.paths);
  });
  if (process.env.HOLDFAST_MODEL_REPORT !== undefined) {
    for (const line of coverage.report()) t.comment(line);
  }
  if (runs < RUNS_SMOKE) return;
  t.strictSame(coverage.missing(REQUIRED_MEETINGS), [], 'every pair met on one name');
  t.strictSame(coverage.missing(REQUIRED_FOR_PRIMITIVES), [], 'every answer and path was reached');
});
