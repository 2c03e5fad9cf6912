import t from 'tap';
import { type NativeRun, TARGETS } from '../../../loadtest/benchmark-targets.js';
import { benchmarksPage, type Kept } from '../../../loadtest/benchmarks-page.js';
import { readHistory } from '../../../loadtest/reports/history.js';
import { isSound } from '../../../loadtest/reports/report.js';
import { type Fields, keptOf, LANGUAGE_FIELDS, rates } from './kept-runs.js';

const FIVE = rates(130_000, 90_000, 101_000, 100_500, 120_000);
const HEADLINE = '--profile headline';
const BARE = { thread_cpu_us_per_op: { busiest: 8, main: 8, all: 9 } };
const CURVE = [1, 3].flatMap((nodes) =>
  [1_000, 6_000].map((rate) => {
    return {
      nodes,
      rate,
      ops_per_second: rate,
      acquire_p50_ms: nodes + rate / 1_000,
      acquire_p99_ms: 20,
    };
  }),
);

/** The median, range and result in the target row that starts with `measure`. */
function row(measure: string, history: Kept[], native: NativeRun[] = []): string {
  const lines = benchmarksPage(history, native).split('\n');
  const cells = lines.find((line) => line.startsWith(`| ${measure}`))?.split(' | ') ?? [];
  return [cells[1], cells[2], cells[4]].join('; ');
}

t.test('every kept run passed its checks and has measures', async (t) => {
  const unfit = readHistory().filter((run) => !isSound(run) || run.measures === undefined);
  t.strictSame(unfit, []);
});

t.test('a target is judged on the newest run with its load and five rounds', async (t) => {
  const measure = '`headline`: operations';
  const good = keptOf(HEADLINE, FIVE);
  const unfit = [keptOf(HEADLINE, rates(7, 7, 7, 7)), keptOf(`${HEADLINE} --inflight 9`, FIVE)];
  t.equal(row(measure, unfit), '; ; not measured');
  t.equal(row(measure, [good, ...unfit]), '101,000; 90,000 to 130,000; met');
  t.equal(row(measure, [good, keptOf(HEADLINE, rates(5, 6, 7, 8, 9))]), '7; 5 to 9; **missed**');
  t.equal(benchmarksPage([good], []).split('101,000').length, 2, 'the figure stands once');
});

t.test('a ratio between builds counts only against the release', async (t) => {
  const against = (commit: string): Kept[] => [
    keptOf(`${HEADLINE} --against ${commit}`, rates(2, 4, 6, 8, 10), rates(4, 2, 3, 1, 5)),
  ];
  t.equal(row('raw ÷ raw at', against('37d15af')), '2; 0.5 to 8; met');
  t.equal(row('raw ÷ raw at', against('1234567')), '; ; not measured');
});

t.test('a ratio between builds outlasts a run without one, and names its commit', async (t) => {
  const older = { ...keptOf(`${HEADLINE} --against 37d15af`, FIVE, FIVE), commit: 'older' };
  const page = benchmarksPage([older, { ...keptOf(HEADLINE, FIVE), commit: 'newer' }], []);
  t.match(page, /^\| raw ÷ raw at .* met .* `older` \|$/m);
  t.match(page, /^\| `headline`: operations .* `newer` \|$/m);
});

t.test('forced I/O threads count only for CPU time, and HTTP only if it lasts', async (t) => {
  const forced = keptOf(`${HEADLINE} --io-threads 2`, FIVE);
  t.equal(row('`headline`: operations', [forced]), '; ; not measured');
  const http = (isKept: boolean | null): string => {
    const fields = { bare: BARE, verified: [{ name: 'retention', isKept, detail: '' }] };
    const run = keptOf('--profile http-fleet --io-threads 2', Array(5).fill(fields));
    return row('HTTP over five nodes: busiest', [run]);
  };
  t.strictSame([http(true), http(null)], ['0.25; ; met', '; ; not measured']);
});

t.test('latencies at two rates are compared on the same number of nodes', async (t) => {
  const history = [keptOf('--profile load-curve', Array(5).fill({ curve: CURVE }))];
  t.equal(
    row('median acquire at 6,000 a second ÷ that at 1,000, on 3', history),
    '2.25; ; **missed**',
  );
  t.match(benchmarksPage(history, []), '| 1 node | 6,000 | 6,000 | 7 | 20 |');
});

t.test('the longest turn comes from the newest native run that has one', async (t) => {
  const figure = (name: string, value: number) => {
    return { name, unit: 'ms', value, least: value - 1, most: value + 1 };
  };
  const native = [
    [figure('longest turn: a', 900)],
    [figure('longest turn: a', 20), figure('longest turn: b', 60)],
    [figure('a commit', 70)],
  ].map((figures) => ({ rounds: 3, figures }));
  t.equal(row('longest turn', [], native), '60; 59 to 61; **missed**');
});

t.test('the command of each target fills its row', async (t) => {
  const sample = { ops_per_second: 5, p50_ms: 1, p99_ms: 2, client_cpu_us_per_op: 3, ...BARE };
  const side = { ...sample, leader_cpu_us_per_op: 1 };
  const keys = ['raw', 'client', 'etcd', 'etcd3', 'redlock', 'node-redlock'];
  const { cluster } = keptOf(HEADLINE, FIVE);
  const fields: Fields = {
    ...{ raw: sample, with_lock: sample, hand_overs_per_second: 1, idle_cpu_percent: 1 },
    ...{ snapshot: { peak_mib: 1 }, headline_ops_per_second: 1, own_loaders: {} },
    ...{ plain: sample, encrypted: sample, alone: sample, noisy: { rounds: 1 } },
    ...{ sharded: side, unrelated: side, imbalance_points: 1 },
    samples: keys.flatMap((key) => [1, 16].map((inflight) => ({ key, inflight, ...sample }))),
    ...{ bare: sample, etcd: sample, bare_steps: [sample, sample], curve: CURVE },
    connection_steps: [1_000, 9_990].map((connections) => ({
      connections,
      leader_mib: 1,
      ...sample,
    })),
    ...LANGUAGE_FIELDS,
    burst: { p99_back_after_s: 1 },
    cluster: { ...cluster, snapshots: { begun: 1, made: 1 } },
  };
  const rounds = FIVE.map(() => fields);
  for (const { command, measure, find } of TARGETS) {
    const flags = command.split('npm run bench -- ')[1];
    if (flags === undefined) continue;
    t.ok(find([keptOf(flags, rounds, flags.includes('--against') ? rounds : [])], []), measure);
  }
});
