/** Each checker of the client simulation accepts a correct history and refuses a fabricated one. */
import t from 'tap';
import type { Verdict } from '../checkers/verdict.js';
import { checkCallDeadlines, checkIndependence, checkProgress } from './checkers/calls.js';
import {
  checkHeldIsAlive,
  checkOneHolder,
  checkOrphans,
  checkSafeDeadlines,
} from './checkers/leases.js';
import { checkLeftovers } from './checkers/leftovers.js';
import { checkStreams } from './checkers/streams.js';
import type { CallRecord, ClusterLease, Sample } from './history.js';

const NEVER = Number.POSITIVE_INFINITY;

/** Token 1 lives from 0 to 100 µs, and token 2 from then on. */
function leases(isForced = false): Map<number, ClusterLease> {
  const both = { lock: 'a', sinceMs: 0, options: { holdMsMin: 0, holdMsMax: 0, lockDelayMs: 0 } };
  return new Map([
    [1, { ...both, token: 1, tag: 'first', grantedUs: 0, endedUs: 100, isForced }],
    [2, { ...both, token: 2, tag: 'second', grantedUs: 100, endedUs: NEVER, isForced: false }],
  ]);
}

function sample(
  atUs: number,
  ...rows: [processId: number, token: number, state: string][]
): Sample[] {
  const reports = rows.map(([processId, token, state]) => ({ processId, token, state }));
  return [{ atUs, lock: 'a', reports }];
}

function call(fields: Partial<CallRecord>): CallRecord[] {
  const usual = { processId: 1, what: 'acquire', startedUs: 0, boundMs: 100, tookMs: 5 };
  return [{ ...usual, code: 'OK', message: '', ownCodes: [], ...fields }];
}

/** How many problems a checker found. It must have looked at something. */
function found({ problems, seen, checker }: Verdict): number {
  if (seen === 0) throw new Error(`${checker} looked at nothing`);
  return problems.length;
}

t.test('the checker "one holder" detects its violations', async (t) => {
  const both = sample(150, [1, 1, 'held'], [2, 2, 'held']);
  t.equal(found(checkOneHolder(both, leases())), 1);
  t.equal(found(checkOneHolder(both, leases(true))), 0, 'after a forced release');
  const early = sample(50, [1, 1, 'held'], [2, 2, 'held']);
  t.equal(found(checkOneHolder(early, leases(true))), 1, 'before the forced release');
  t.equal(found(checkOneHolder(sample(150, [1, 1, 'lost'], [2, 2, 'held']), leases())), 0);
  const reentrant = sample(150, [2, 2, 'held'], [2, 2, 'held']);
  t.equal(found(checkOneHolder(reentrant, leases())), 0, 'two handles of one lease');
  const shared = sample(150, [1, 2, 'held'], [2, 2, 'held']);
  t.equal(found(checkOneHolder(shared, leases())), 1, 'one lease in two processes');
});

t.test('the checker "held is alive" detects its violations', async (t) => {
  const check = (samples: Sample[], isForced = false): number =>
    found(checkHeldIsAlive(samples, leases(isForced), 1_000));
  t.equal(check(sample(99, [1, 1, 'held'])), 0);
  t.equal(check(sample(100, [1, 1, 'lost'])), 0);
  t.equal(check(sample(100, [1, 1, 'held'])), 1, 'even without a second holder');
  t.equal(check(sample(100, [1, 1, 'jeopardy'])), 1);
  t.equal(check(sample(100, [1, 3, 'held'])), 1, 'a token that was never granted');
  t.equal(check(sample(1_099, [1, 1, 'held']), true), 0, 'soon after a forced release');
  t.equal(check(sample(1_100, [1, 1, 'held']), true), 1, 'long after it');
});

t.test('the checker "safe deadline" detects its violations', async (t) => {
  const forecast = { atUs: 0, processId: 1, token: 1, earliestExpiryUs: 100 };
  t.equal(found(checkSafeDeadlines([{ ...forecast, believedUntilUs: 100 }])), 0);
  t.equal(found(checkSafeDeadlines([{ ...forecast, believedUntilUs: 101 }])), 1);
});

t.test('the checker "orphans" detects its violations', async (t) => {
  const check = (held: number[], leftToExpire: string[], fromUs = 150): number => {
    const census = { fromUs, atUs: 200, held: new Set(held), leftToExpire: new Set(leftToExpire) };
    return found(checkOrphans([census], leases()));
  };
  t.equal(check([2], []), 0);
  t.equal(check([], []), 1);
  t.equal(check([], ['second']), 0, 'the lease of a killed process');
  t.equal(check([1], ['first']), 1);
  t.equal(check([], [], 50), 0, 'one has ended since, and the other is new');
});

t.test('the checker "call deadlines" detects its violations', async (t) => {
  t.equal(found(checkCallDeadlines(call({ tookMs: 101 }))), 0);
  t.equal(found(checkCallDeadlines(call({ tookMs: 120 }))), 1);
  t.equal(found(checkCallDeadlines(call({ code: '' }))), 1, 'a call that never settled');
});

t.test('the checker "independence" detects its violations', async (t) => {
  const cancelled = { code: 'CANCELLED' };
  t.equal(found(checkIndependence(call({ ...cancelled, ownCodes: ['CANCELLED'] }), false)), 0);
  t.equal(found(checkIndependence(call(cancelled), true)), 1, "by another call's signal");
  t.equal(found(checkIndependence(call({ code: 'UNKNOWN_OUTCOME' }), true)), 0);
  t.equal(found(checkIndependence(call({ code: 'UNKNOWN_OUTCOME' }), false)), 1);
  t.equal(found(checkIndependence(call({ code: 'LIMIT' }), true)), 1);
  t.equal(found(checkIndependence(call({ code: 'FOREIGN' }), true)), 1);
});

t.test('the checker "progress" detects its violations', async (t) => {
  t.equal(found(checkProgress([{ processId: 1, what: 'read', isDone: true }])), 0);
  t.equal(found(checkProgress([{ processId: 1, what: 'read', isDone: false }])), 1);
});

t.test('the checker "streams" detects its violations', async (t) => {
  const events = ['a', 'a', 'b', 'a', 'a'].map((lock, at) => ({ kind: 1, lock, revision: at + 1 }));
  const check = (...revisions: number[]): number =>
    found(checkStreams([{ processId: 1, what: 'watch', prefix: 'a', revisions }], events));
  t.equal(check(2, 4), 0);
  t.equal(check(1, 4, 5), 1, 'an event is missing');
  t.equal(check(1, 2, 2), 1, 'an event comes twice');
  t.equal(check(2, 3), 1, 'an event of another lock');
  t.equal(check(5, 6), 1, 'an event that was not committed');
});

t.test('the checker "leftovers" detects its violations', async (t) => {
  t.equal(found(checkLeftovers([{ processId: 1, timers: 0, sockets: 0 }])), 0);
  t.equal(found(checkLeftovers([{ processId: 1, timers: 1, sockets: 0 }])), 1);
  t.equal(found(checkLeftovers([{ processId: 1, timers: 0, sockets: 1 }])), 1);
});
