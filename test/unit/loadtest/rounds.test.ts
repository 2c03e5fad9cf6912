/** How the rounds of a benchmark become medians, ratios and reports. */
import t from 'tap';
import { Latency } from '../../../loadtest/meters/latency.js';
import { binCounts, decadesOf } from '../../../loadtest/reports/histogram.js';
import { htmlReport } from '../../../loadtest/reports/html-report.js';
import { isSound } from '../../../loadtest/reports/report.js';
import { textReport } from '../../../loadtest/reports/text-report.js';
import { compareSlices } from '../../../loadtest/rounds/sliced-builds.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { rates, resultOf } from './made-up-rounds.js';

t.test('a ratio divides the medians, and its range is that of the rounds', async (t) => {
  const result = resultOf('--against abc', rates(10, 40, 20), rates(20, 5, 8));
  matchExactly(t, result.report.against?.ratios['ops_per_second'], {
    median: 2.5,
    min: 0.5,
    max: 8,
  });
  t.equal(result.report.ops_per_second, 20, 'the other fields are those of the median round');
  t.match(textReport(result), /^operations a second +20 +10 to 40 +8 +5 to 20 +2.5 +0.5 to 8$/m);
});

t.test('any invalid round of either build makes the run invalid', async (t) => {
  const broken = [...rates(1, 2), { ops_per_second: 3, errors: 1 }];
  t.ok(isSound(resultOf('--against abc', rates(1, 2, 3), rates(1, 2, 3)).report));
  t.notOk(isSound(resultOf('--rounds 3', broken).report));
  t.notOk(isSound(resultOf('--against abc', rates(1, 2, 3), broken).report));
});

t.test('a library is compared with the client, each at its best median', async (t) => {
  const round = (lucky: number) => {
    const samples = [
      ['node-redlock', 64, 100, 40],
      ['node-redlock', 256, lucky, 50],
      ['client', 64, 90, 10],
      ['client', 1_024, 500, 8],
      ['raw', 64, 7_000, 1],
    ].map(([key, inflight, rate, cpu]) => {
      return { key, inflight, ops_per_second: rate, client_cpu_us_per_op: cpu, p50_ms: 1 };
    });
    return { samples, own_loaders: {} };
  };
  const { report } = resultOf('--profile peers', [round(80), round(900), round(70)]);
  const medians = Object.entries(report.measures).map(([name, { median }]) => [name, median]);
  t.strictSame(Object.fromEntries(medians), {
    client_over_node_redlock: 5,
    cpu_client_over_node_redlock: 0.2,
  });
  matchExactly(t, report.peers, [{ name: 'node-redlock', inflight: 64, ratio: 5 }]);
  t.strictSame(report.losses, ['Holdfast client is slower than node-redlock with 64 in flight.']);
});

t.test('a histogram has every latency in its bin', async (t) => {
  const latency = new Latency();
  for (let i = 0; i < 100_000; i += 1) latency.record(1.1);
  for (const ms of [11, 11, 99]) latency.record(ms);
  const decades = decadesOf([latency]);
  t.strictSame(decades, { first: 0, last: 2 });
  const filled = [...binCounts(latency, decades).entries()].filter(([, count]) => count > 0);
  t.strictSame(Object.fromEntries(filled), { 0: 100_000, 16: 2, 31: 1 });
});

t.test('the page escapes all text', async (t) => {
  const markup = '<img src=x>';
  const verified = [{ name: markup, isKept: true, detail: markup }];
  const result = resultOf('--against <img>', [{ commit: markup, verified }], rates(1));
  const page = htmlReport({ ...result, latencies: new Map([[markup, result.meter.total()]]) });
  t.notMatch(page, '<img');
  t.match(page, '&#60;img src=x&#62;');
  t.match(page, '<rect');
});

t.test('slices are compared by the median of their ratios', async (t) => {
  const rest = { leader_main_cpu_us_per_op: null, all_threads_us_per_op: 1, catch_up_ms: 1 };
  const slices = (...values: number[]) => values.map((rate) => ({ ...rest, ops_per_second: rate }));
  const { ratios } = compareSlices({ own: slices(2, 3, 8), other: slices(1, 6, 4) }, 'a').against;
  t.equal(ratios['ops_per_second']?.median, 2);
  t.equal(ratios['leader_main_cpu_us_per_op'], undefined);
});
