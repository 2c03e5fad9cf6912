/** The flags of the `network` profile, and how it derives figures from what its workers print. */
import t from 'tap';
import { Traffic } from '../../../loadtest/network/network.js';
import { faultOf, HOLDFAST_CLIENTS, HOSTS } from '../../../loadtest/network/plan.js';
import { networkMeasures, networkTables, type Sample } from '../../../loadtest/network/results.js';
import { Timeline } from '../../../loadtest/network/timeline.js';
import { type BenchOptions, loadFlags, parseBench } from '../../../loadtest/options.js';

function parsed(flags: string): BenchOptions {
  return (parseBench(`--profile network ${flags}`.split(' ')) as { options: BenchOptions }).options;
}

type Line = readonly [atMs: number, text: string];

function timelineOf(lines: readonly Line[]): Timeline {
  const timeline = new Timeline();
  for (const [atMs, text] of lines) timeline.add(text, atMs);
  return timeline;
}

t.test(
  'scenes and clients are chosen by name or group, and the command repeats them',
  async (t) => {
    const options = parsed(
      '--scenes loads,regions,interview --clients etcd,go --arrangements quota',
    );
    const scenes = ['regions', 'leader-stalls', 'interview', 'distant-callers'];
    t.strictSame(options.network, { scenes, clients: ['go', 'etcd'], arrangements: ['quota'] });
    t.strictSame(parsed(loadFlags(options).join(' ')), options);
    t.strictSame(parsed('--transport tls').network?.clients, HOLDFAST_CLIENTS);
  },
);

t.test('what the profile cannot measure is refused', async (t) => {
  t.throws(() => parsed('--scenes constructor'), /"constructor" is not one of outages/);
  t.throws(() => parsed('--clients go,'), /"" is not one of holdfast/);
  t.throws(() => parsed('--clients etcd --transport tls'), /etcd is not measured with TLS/);
  t.throws(() => parsed('--clients etcd --scenes slow-flushes'), /not measured in slow-flushes/);
  t.throws(() => parsed('--arrangements all --transport tls'), /haproxy is not measured with TLS/);
  t.throws(() => parsed('--transport websocket'), /tcp or tls/);
  t.throws(() => parseBench(['--scenes', 'healthy']), /only for the profile network/);
});

t.test('the endpoints of a client begin with the nodes that will fail', async (t) => {
  const links = { from: [5, 1], to: HOSTS, loss: 1 };
  t.strictSame(faultOf('zone-vanishes', 5), { links, order: [5, 1, 2, 3, 4] });
  t.strictSame(faultOf('followers-vanish', 4).order, [5, 1, 4, 2, 3]);
});

t.test('a gap includes the time before the first lock and after the last', async (t) => {
  const timeline = timelineOf([
    [100, 'ok 5'],
    [900, 'ok 5'],
    [1_000, 'error x'],
    [1_200, 'ok 5'],
  ]);
  t.equal(timeline.gapMs(500, 1_300), 400);
  t.equal(timeline.gapMs(800, 1_300), 300, 'a failed call does not end a gap');
  t.equal(timeline.gapMs(500, 3_000), 1_800);
});

t.test('an outage ends early only when no figure is still open', async (t) => {
  const before: Line[] = [
    [0, 'held 3 2000'],
    [0, 'held 10 7000'],
    [100, 'held 10 9000'],
  ];
  const needed: Line[] = [
    ...['wait', 'watch', 'call', 'lost 5', 'held 3 2700', 'held 10 9500'].map(
      (text): Line => [700, text],
    ),
    ...[1_250, 1_500, 1_750].map((atMs): Line => [atMs, 'ok 5']),
  ];
  const hasRecovered = (lines: Line[]): boolean =>
    timelineOf([...before, ...lines, [1_900, 'held 3 100']]).hasRecovered(0, 2_000);
  t.ok(hasRecovered(needed));
  for (const line of needed) {
    t.notOk(hasRecovered(needed.filter((each) => each !== line)), `without ${line}`);
  }
});

t.test('an answer after the end of the fault is no recovery, but a loss counts', async (t) => {
  const timeline = timelineOf([
    [700, 'wait'],
    [2_100, 'watch'],
    [2_200, 'lost 5'],
  ]);
  t.strictSame(timeline.idleFigures(100, 2_000), {
    wait_ms: 600,
    watch_ms: Infinity,
    call_ms: Infinity,
  });
  t.strictSame(timeline.failures(), { lost_3s: 0, lost_5s: 1, lost_10s: 0, errors: 0 });
});

t.test('a loss, an error or an early answer spoils the start of a scene', async (t) => {
  const lines = ['ready', 'ok 5', 'held 3 2000', 'lost 3', 'error x', 'watch'];
  const spoiling = lines.filter((text) => !timelineOf([[0, text]]).isUndisturbed);
  t.strictSame(spoiling, lines.slice(3));
});

t.test('traffic is counted for each sender since an earlier reading', async (t) => {
  const now = new Traffic([
    [6, 1, 130, 1],
    [6, 2, 10, 2],
    [7, 2, 500, 9],
  ]);
  const traffic = now.since(new Traffic([[6, 1, 100, 1]]));
  t.strictSame([traffic.share(6, 1), traffic.dials(6, [1, 2]), traffic.share(8, 1)], [0.75, 2, 0]);
});

t.test('a gap is compared with that client’s killed leader, and one loss shows', async (t) => {
  const rounds = (scene: string, client: string, gaps: number[]): Sample[] =>
    gaps.map((gapMs, at) => {
      const figures = { gap_ms: gapMs, lost_3s: Number(gapMs > 3_000), watch_ms: Infinity };
      return { round: at + 1, scene, client, figures };
    });
  const samples = [
    ...rounds('leader-vanishes', 'go', [700, 5_000, 800]),
    ...rounds('leader-killed', 'java', [100, 100, 100]),
    ...rounds('leader-killed', 'go', [400, 500, 900]),
  ];
  t.equal(networkMeasures(samples)['leader-vanishes.go.over_killed_ms']?.median, 300);
  const row = networkTables(samples, 'abc')[0]?.rows.at(-1)?.filter(Boolean);
  t.strictSame(row, ['leader-vanishes, go', '800 (5,000)', '300', 'never', '1']);
});
