/** What the dashboard computes without a browser: formats, rates, quantiles and rights. */
import t from 'tap';
import { formatDateTime, formatTime } from '../../../src/dashboard/format.js';
import { quantileOf, sampleBetween } from '../../../src/dashboard/overview/samples.js';
import { INCLUDED_IN } from '../../../src/dashboard/rights.js';
import { GRANTABLE_VERBS, VERB_ROWS } from '../../../src/schema/verbs.js';
import { counted } from '../../../src/views/format.js';
import { matchExactly } from '../../repo/match-exactly.js';

t.test('a time has its date unless that is today', async (t) => {
  const at = (day: number): number => new Date(2026, 2, day, 14, 3, 9).getTime();
  t.strictSame(
    [formatTime(at(5), at(5)), formatTime(at(4), at(5))],
    ['14:03:09', 'Mar 4 14:03:09'],
  );
});

t.test('an audit time has its local date, and a count of one has no plural', async (t) => {
  t.equal(formatDateTime(new Date(2026, 2, 5, 0, 3, 9).getTime()), '2026-03-05 00:03:09');
  const counts = [0, 1, 2_000].map((count) => counted(count, 'event'));
  t.strictSame(counts, ['0 events', '1 event', '2,000 events']);
});

t.test('a quantile lies inside its bucket, in proportion', async (t) => {
  const bounds = [10, 25, 50];
  t.equal(quantileOf(bounds, [4, 0, 0, 0], 0.5), 5);
  t.equal(quantileOf(bounds, [10, 0, 20, 0], 0.5), 31.25);
  t.equal(quantileOf(bounds, [1, 0, 0, 9], 0.99), 50);
  t.equal(quantileOf(bounds, [0, 0, 0, 0], 0.5), null);
});

t.test('rates add up the members, without one that restarted or came back', async (t) => {
  const traffic = (node: number, uptime: number, writes: Record<number, number>) => ({
    ...{ node, uptime_ms: uptime, leases: 1, waits: 0 },
    members: Object.entries(writes).map(([id, count]) => ({
      ...{ node_id: Number(id), writes: count, reads: 0, refusals: 0 },
      // Node 2 is of an older version.
      latencies: id === '2' ? null : { bounds_ms: [8], writes: [count, 0], disk: [0, 0] },
    })),
  });
  const before = traffic(1, 1_000, { 1: 100, 2: 50, 3: 900 });
  const after = { 1: 120, 2: 60, 3: 5, 4: 7_000 };
  const sample = sampleBetween(before, traffic(1, 3_000, after), 5_000, 0);
  matchExactly(t, sample, { writes: 15, writeP50Ms: 4, diskP50Ms: null });
  const elsewhere = sampleBetween(before, traffic(2, 3_000, after), 5_000, 0);
  t.equal(elsewhere.writes, 6, 'the uptimes of two nodes are not compared');
});

t.test('the page knows which verbs include others', async (t) => {
  t.strictSame(INCLUDED_IN, {
    read: GRANTABLE_VERBS.filter((verb) => VERB_ROWS[verb].includesRead),
    status: GRANTABLE_VERBS.filter((verb) => VERB_ROWS[verb].includesStatus),
  });
});
