/** The commit gap: who waits for company, and for how long. */
import t from 'tap';
import { Pacer } from '../../../src/replica/batches/pacer.js';
import { BATCH_BUSY_GAP_US_MAX, BATCH_GAP_US_MAX } from '../../../src/replica/limits.js';

/** Closes a batch of `operations` every `everyUs` for half a second; returns the time then. */
function run(pacer: Pacer, operations: number, everyUs: number, unanswered: number): number {
  let nowUs = 1_000_000;
  for (const endUs = nowUs + 500_000; nowUs < endUs; nowUs += everyUs) {
    pacer.onClosed(nowUs, operations, unanswered);
  }
  return nowUs - everyUs;
}

/** Offers a steady load for a second. Returns the longest wait in its second half, in µs. */
function longestWaitUs(pacer: Pacer, second: number, perSecond: number, commitUs: number): number {
  let batches: { size: number; doneUs: number }[] = [];
  let [open, openedUs, longestUs] = [0, 0, 0];
  for (let arrival = 0; arrival < perSecond; arrival += 1) {
    const nowUs = (second + arrival / perSecond) * 1_000_000;
    batches = batches.filter(({ doneUs }) => doneUs > nowUs);
    const unanswered = batches.reduce((sum, { size }) => sum + size, 0);
    pacer.observe(nowUs, unanswered);
    if (open === 0) openedUs = nowUs;
    open += 1;
    if (pacer.waitUs(nowUs, open, unanswered) > 0) continue;
    if (arrival > perSecond / 2) longestUs = Math.max(longestUs, nowUs - openedUs);
    pacer.onClosed(nowUs, open, unanswered);
    batches.push({ size: open, doneUs: nowUs + commitUs });
    open = 0;
  }
  return longestUs;
}

t.test('no rate causes a wait while commits keep up', async (t) => {
  t.equal(longestWaitUs(new Pacer(), 1, 6_000, 2_000), 0);
  t.equal(longestWaitUs(new Pacer(), 1, 50_000, 300), 0);
});

t.test('the same load waits while commits are slow, and no longer afterwards', async (t) => {
  const pacer = new Pacer();
  t.ok(longestWaitUs(pacer, 1, 6_000, 10_000) > 0.9 * BATCH_GAP_US_MAX);
  t.ok(pacer.isBehind);
  t.equal(longestWaitUs(pacer, 2, 6_000, 1_000), 0);
  t.notOk(pacer.isBehind);
});

t.test('distant followers alone cause no wait', async (t) => {
  t.equal(longestWaitUs(new Pacer(), 1, 900, 80_000), 0);
});

t.test('a first operation never waits', async (t) => {
  t.equal(new Pacer().waitUs(5, 1, 0), 0);
});

t.test('a lone caller never waits, however fast it is answered', async (t) => {
  const pacer = new Pacer();
  const nowUs = run(pacer, 1, 250, 0);
  t.ok(pacer.waitUs(nowUs + 1, 1, 0) <= 0);
});

t.test('callers who are all in the batch do not wait for others', async (t) => {
  const pacer = new Pacer();
  const nowUs = run(pacer, 64, 8_000, 0);
  t.ok(pacer.waitUs(nowUs + 100, 63, 0) > 0, 'one is missing');
  t.ok(pacer.waitUs(nowUs + 100, 64, 0) <= 0, 'all are there');
});

t.test('a stream on a fast disk makes no more commits than the gap allows', async (t) => {
  const [stepUs, commitUs, operationsAStep] = [100, 1_000, 10];
  const pacer = new Pacer();
  let closedUs = run(pacer, 500, BATCH_GAP_US_MAX, 0);
  let [open, last, commits] = [0, 500, 0];
  for (let nowUs = closedUs + stepUs; nowUs <= 3_000_000; nowUs += stepUs) {
    open += operationsAStep;
    const unanswered = nowUs - closedUs < commitUs ? last : 0;
    pacer.observe(nowUs, unanswered);
    if (pacer.waitUs(nowUs, open, unanswered) > 0) continue;
    pacer.onClosed(nowUs, open, unanswered);
    [last, open, closedUs] = [open, 0, nowUs];
    if (nowUs > 2_000_000) commits += 1;
  }
  t.ok(commits < (1.1 * 1_000_000) / BATCH_GAP_US_MAX, `${commits} in the last second`);
});

t.test('a batch waits longer only while a large one is under way', async (t) => {
  const pacer = new Pacer();
  const nowUs = run(pacer, 1_024, 8_000, 1_024);
  t.ok(pacer.waitUs(nowUs + BATCH_GAP_US_MAX, 100, 1_024) > 0);
  t.ok(pacer.waitUs(nowUs + BATCH_BUSY_GAP_US_MAX, 100, 1_024) <= 0, 'and not for ever');
  t.ok(pacer.waitUs(nowUs + BATCH_GAP_US_MAX, 1_024, 1_024) <= 0, 'not with half the peak');
  t.ok(pacer.waitUs(nowUs + BATCH_GAP_US_MAX, 10, 30) <= 0, 'not behind a small one');
  t.ok(pacer.waitUs(nowUs + BATCH_GAP_US_MAX, 100, 0) <= 0, 'not when the nodes have no work');
});

t.test('a steady stream with a backlog waits for the whole gap', async (t) => {
  const pacer = new Pacer();
  const nowUs = run(pacer, 30, 5_000, 30);
  t.ok(Math.abs(pacer.waitUs(nowUs, 1, 0) - BATCH_GAP_US_MAX) < BATCH_GAP_US_MAX / 10);
  t.ok(pacer.waitUs(nowUs + BATCH_GAP_US_MAX, 1, 0) <= 0, 'and not longer');
});

t.test('a thin stream does not wait', async (t) => {
  const pacer = new Pacer();
  const nowUs = run(pacer, 1, 1_100, 3);
  t.equal(pacer.waitUs(nowUs + 1, 1, 0), 0);
});

t.test('a past peak of concurrency is forgotten', async (t) => {
  const pacer = new Pacer();
  run(pacer, 1_000, 8_000, 1_000);
  pacer.onClosed(4_000_000, 10, 0);
  pacer.onClosed(4_000_500, 10, 0);
  t.ok(pacer.waitUs(4_000_501, 10, 0) <= 0);
});

t.test('half of a large peak concurrency does not wait, half of a small one does', async (t) => {
  const [large, small] = [new Pacer(), new Pacer()];
  t.ok(large.waitUs(run(large, 1_024, 8_000, 1_024) + 1, 1_024, 1_024) <= 0);
  t.ok(small.waitUs(run(small, 128, 5_000, 128) + 1, 128, 128) > 0);
});
