import t from 'tap';
import { parseBench } from '../../../loadtest/options.js';
import type { Report } from '../../../loadtest/reports/report.js';
import { engineRatios } from '../../../loadtest/rounds/engines.js';
import { matchExactly } from '../../repo/match-exactly.js';

function reportOf(rate: number): Report {
  const metrics = { latency_ms: { p99: 1_000 / rate }, cpu_us_per_op: { total: 10 } };
  return { ops_per_second: rate, ...metrics } as unknown as Report;
}

t.test('a ratio is the median over pairs of neighbouring runs', async (t) => {
  const [node, uws] = [
    [10, 100, 20],
    [20, 100, 80],
  ].map((rates) => rates.map((r) => reportOf(r)));
  const wanted = { pairs: 3, ops_per_second: 2, p99_ms: 0.5, cpu_us_per_op: 1 };
  t.strictSame(engineRatios(node!, uws!), wanted);
});

t.test('--http-engine is for the profiles that use HTTP', async (t) => {
  const both = parseBench(['--profile', 'http', '--http-engine', 'both']);
  matchExactly(t, both, { options: { httpEngine: 'both' } });
  t.throws(() => parseBench(['--http-engine', 'uws']), /only for the profile http/);
  t.throws(() => parseBench(['--profile', 'http', '--http-engine', 'x']), /node, uws or both/);
});
