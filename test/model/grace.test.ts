/**
 * The production lock machine and the naive one agree on random logs that begin in the grace period
 * of a restore, which operators shorten and old nodes prolong. Pauses and restarts from a snapshot
 * change nothing.
 */

import t, { type Test } from 'tap';
import { sized } from '../repo/size.js';
import { checkLogs, runsOr } from './check-logs.js';
import { Comparison } from './comparison.js';
import { Coverage } from './coverage.js';
import type { Draft, LogKind } from './drafts.js';

const RUNS_SMOKE = sized(200, 1_000);
const ENTRIES_MAX = 30;
const GRACE_MS = 1_900;
const REQUIRED = [
  'ShortenGrace Ok',
  'ShortenGrace Ok replay',
  'event Grace',
  'no grace to shorten',
  'grace is not lengthened',
  'grace shortened',
  'grace ended',
  'grace restarted',
  'grace restarted with waiters',
  'swept reserved lock',
  'sweep of reserved lock bounded',
  'settled reserved',
];

t.setTimeout(0);

/** Nothing is held in a grace period, so its logs can spare their forced releases. */
function withShortening(draft: Draft): Draft {
  return draft.op === 'forceRelease' && draft.freeId % 2 === 0
    ? { ...draft, op: 'shortenGrace' }
    : draft;
}

async function checkGrace(t: Test, kind: LogKind): Promise<void> {
  const coverage = new Coverage();
  const runs = runsOr(RUNS_SMOKE);
  checkLogs(t, runs, ENTRIES_MAX, kind, (log) => {
    const comparison = new Comparison(log);
    comparison.restore(GRACE_MS);
    if (log.entries.length % 2 === 0) comparison.production.stepsMax = 1;
    for (const [at, { advanceMs, drafts }] of log.entries.entries()) {
      const restartsGrace = log.entries.length % 3 === 0 && at % 7 === 3;
      const entry = { advanceMs, drafts: drafts.map(withShortening), restartsGrace };
      comparison.applyEntry(entry, coverage);
      if (at % 11 === 10) comparison.production.restart(500, 3);
    }
    coverage.addPaths(comparison.naive.paths);
  });
  if (runs >= RUNS_SMOKE) t.strictSame(coverage.missing(REQUIRED), [], 'every path was reached');
}

t.test('a grace period and its shortening follow the rules', (t) => checkGrace(t, 'locks'));
t.test('all primitives queue correctly in a grace period', (t) => checkGrace(t, 'primitives'));
