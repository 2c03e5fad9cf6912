import t from 'tap';
import { parseBench } from '../../../loadtest/options.js';
import type { Report } from '../../../loadtest/reports/report.js';
import { engineRatios } from '../../../loadtest/rounds/engines.js';
import { matchExactly } from '../../repo/match-exactly.js';

function reportOf(rate: number, more = {}): Report {
  const metrics = { latency_ms: { p99: 1_000 / rate }, cpu_us_per_op: { total: 10 } };
  return { ops_per_second: rate, ...metrics, ...more } as unknown as Report;
}

t.test('a ratio is the median over pairs of neighbouring runs', async (t) => {
  const [node, uws] = [
    [10, 100, 20],
    [20, 100, 80],
  ].map((rates) => rates.map((r) => reportOf(r)));
  const wanted = { pairs: 3, ops_per_second: 2, p99_ms: 0.5, cpu_us_per_op: 1 };
  t.strictSame(engineRatios(node!, uws!), wanted);
  const lagging = (p99: number): Report[] => [reportOf(1, { watch_fanout: { lag_ms: { p99 } } })];
  t.equal(engineRatios(lagging(10), lagging(30)).p99_ms, 3);
});

t.test('--http-engine is for the profiles that use HTTP', async (t) => {
  const both = parseBench(['--profile', 'watch-fanout', '--http-engine', 'both']);
  matchExactly(t, both, { options: { httpEngine: 'both' } });
  t.throws(() => parseBench(['--http-engine', 'uws']), /only for http, http-fleet and/);
  t.throws(() => parseBench(['--profile', 'http', '--http-engine', 'x']), /node, uws or both/);
});
