/** `npm run bench:publish` with made-up rounds, which the real code summarises. */
import t from 'tap';
import type { LostRound } from '../../../loadtest/cluster/leader-loss.js';
import { casesOf, type FeaturePlan } from '../../../loadtest/features/plan.js';
import { featureMeasures } from '../../../loadtest/features/results.js';
import { processorOf, readMachine } from '../../../loadtest/meters/machine.js';
import type { NetworkPlan } from '../../../loadtest/network/plan.js';
import { networkMeasures } from '../../../loadtest/network/results.js';
import { parseBench } from '../../../loadtest/options.js';
import { slicesOf } from '../../../loadtest/peers/systems.js';
import { CONNECTION_COUNTS } from '../../../loadtest/profiles/run-connections.js';
import { isKept, measureAll, measureSustained } from '../../../loadtest/publish/measure.js';
import { RUNS } from '../../../loadtest/publish/plan.js';
import { publishedFiles } from '../../../loadtest/publish/published-files.js';
import { readResults } from '../../../loadtest/publish/results.js';
import {
  searchSustained,
  sustainedFlags,
  sustainedRate,
} from '../../../loadtest/publish/sustained.js';
import type { Summary } from '../../../loadtest/rounds/rounds.js';
import { type Fields, JAVA_FIELDS, LANGUAGE_FIELDS, resultOf } from './made-up-rounds.js';

const SAMPLE = { ops_per_second: 500, p50_ms: 3, p99_ms: 7, client_cpu_us_per_op: 3 };
const { latency_ms: LATENCY, commit: COMMIT } = resultOf('--profile headline', [{}]).report;
const ORIGIN = { commit: COMMIT, machine: readMachine() };

function p99(ms: number): Fields {
  return { latency_ms: { ...LATENCY, p99: ms } };
}

function lostRound(longestStallMs = 0, commit = COMMIT): LostRound {
  const stalls = { stalled_ms: longestStallMs, longest_stall_ms: longestStallMs };
  const probe = { ...stalls, stolen_percent: 0, crc32_mib_per_second: 900 };
  const seen = { node_id: 1, sign: 'it answered NOT_LEADER', at: '', directory: 'its/logs' };
  return { commit, leader_lost: { cause: 'transfer', ...seen, probe } };
}

const GAPS_MS = { typescript: 500, java: 600, go: 700, python: 650, etcd: 1_500, 'etcd-fast': 800 };

/** As read from its file, where a time that never came is null. etcd loses its shortest lease. */
function networkReport({ scenes, clients }: NetworkPlan): Summary {
  const samples = scenes.flatMap((scene) =>
    clients.map((client) => {
      const lost = { lost_3s: Number(client === 'etcd'), lost_5s: 0, lost_10s: 0 };
      const gapMs = GAPS_MS[client] + (scene === 'leader-vanishes' ? 0 : 100);
      return { round: 1, scene, client, figures: { gap_ms: gapMs, return_ms: Infinity, ...lost } };
    }),
  );
  const report = { ...ORIGIN, profile: 'network', command: 'network' };
  return JSON.parse(JSON.stringify({ ...report, measures: networkMeasures(samples) }));
}

/** Each caller makes ten cycles a second. */
function featuresReport(plan: FeaturePlan): Summary {
  const costs = { table: 'empty', client_cpu_us: 1, nodes_cpu_us: 1, commits: 1 } as const;
  const samples = casesOf(plan, null).map((each) => {
    return { ...each, ...costs, per_second: 10 * each.callers };
  });
  const report = { ...ORIGIN, profile: 'features', command: 'features' };
  return JSON.parse(JSON.stringify({ ...report, measures: featureMeasures(samples, []) }));
}

/** A report with the fields of every profile. Redis without fsync is twice as fast as the rest. */
function reportOf(flags: string, changes: Fields = {}): Summary {
  const parsed = parseBench(flags.split(' '));
  if (parsed.kind !== 'run') throw new Error(flags);
  const { systems, rates, rate, network, features } = parsed.options;
  if (features) return featuresReport(features);
  if (network) return networkReport(network);
  const samples = slicesOf(systems, 1).map((slice) => {
    const rate = slice.key === 'node-redlock-volatile' ? 1_000 : 500;
    return { ...slice, ...SAMPLE, ops_per_second: rate, version: slice.key };
  });
  const point = { nodes: 5, ops_per_second: 9, acquire_p50_ms: 2, acquire_p99_ms: 20 };
  const fields: Fields = {
    ...LANGUAGE_FIELDS,
    ...JAVA_FIELDS,
    ...p99((rate ?? 0) > 60_000 ? 200 : 199),
    ...{ samples, own_loaders: {}, etcd: SAMPLE, plain: SAMPLE, encrypted: SAMPLE },
    ...{ sharded: SAMPLE, unrelated: SAMPLE, hand_overs_per_second: 1, leader_mib_before: 1 },
    unbatched: SAMPLE,
    curve: rates.map((rate) => ({ ...point, rate })),
    connection_steps: CONNECTION_COUNTS.map((connections) => {
      return { connections, leader_mib: 1, ...SAMPLE };
    }),
    failover_ms: { count: 9, p50: 444, p99: 555, max: 555 },
    snapshot: { peak_mib: 1, peak_mib_before: 1, restart_ms: 1, restart_all_ms: 1 },
    ...changes,
  };
  return resultOf(flags, [fields]).report;
}

t.test('the planned runs fill the pages, which say where Holdfast falls short', async (t) => {
  const files = publishedFiles(await measureAll(async (flags) => reportOf(flags), '9.9.9'));
  for (const [name, text] of files) t.notMatch(text, /undefined|NaN|\| — \|/, name);
  const page = files.get('docs/BENCHMARKS.md');
  t.match(page, '- TypeScript: Redlock in memory has 2 times Holdfast’s rate.');
  t.notMatch(page, '- Go: etcd has');
  t.match(page, '- Python: redis-py in memory has 2 times Holdfast’s rate and a shorter median.');
  t.match(page, '| a set of four | 640 | 640 | 640 | 640 | 640 | 640 | 640 | 40 |');
  t.match(page, '| a lock and a write to S3 | 10 | 640 |');
  t.match(page, '| Go | **Holdfast** | 2 | 9 | 3,840 |', 'a lock is two operations');
  t.match(page, '| 64 callers | Curator on ZooKeeper | 7 | 100 | 5 |');
  for (const text of [page, files.get('README.md')]) {
    const line = text?.replaceAll('\n', ' ');
    t.match(line, '**60,000 operations a second**');
    t.match(line, /and did not sustain that here|That is below the design rate of 100,000/);
  }
  t.match(files.get('README.md'), '| Go | etcd | 2 / 3 | 3,840 / 2,560 |');
  t.match(files.get('README.md'), /\| Java \| ZooKeeper \| \d+ \/ \d+ \| 500 \/ 100 \|/);
  t.match(page, '| **Holdfast**, Go | 800 | 700 | 800 | none |');
  t.match(page, '| etcd, Go | 1,600 | 1,500 | 1,600 | 3 s |');
  t.match(page, '| one operation | 500 | 7 |');
  const readme = files.get('README.md')?.replaceAll('\n', ' ');
  t.match(readme, '**0.50 to 0.80 s**. etcd’s took 1.50 to 1.60 s, or 0.80 to 0.90 s with');
  t.match(readme, 'at 50,000 acquires a second');
  t.match(readme, /A load generator sent the requests, and the rate depends .* on the processor/);
});

t.test('a search in which no rate held gives the closest one, and never 0', async (t) => {
  const pagesOf = async (p99Of: (rate: number, round: number) => number): Promise<string[]> => {
    const run = async (flags: string, round: number): Promise<Summary> => {
      const rate = Number(/--rate (\d+)/.exec(flags)?.[1]);
      return reportOf(flags, { ...p99(p99Of(rate, round)), leader_main_cpu_us_per_op: 4 });
    };
    const files = publishedFiles({ ...readResults(), sustained: await searchSustained(run) });
    const names = ['README.md', 'docs/BENCHMARKS.md'];
    return names.map((name) => String(files.get(name)).replaceAll('\n', ' '));
  };
  const close = await pagesOf((rate, round) => (rate === 50_000 ? 100 + 60 * round : 300));
  for (const text of close) {
    t.match(text, 'No rate stayed under a p99 of 200 ms in all 3 rounds');
    t.match(text, '**50,000 operations a second**, with a p99 of 100 to 220 ms');
  }
  t.match(close[1], 'from the rounds at 50,000 operations a second');
  for (const text of await pagesOf(() => 300)) {
    t.match(text, 'No rate stayed under a p99 of 200 ms');
    t.notMatch(text, /\*\*0 op|NaN|undefined/);
  }
});

t.test('a processor is named with its family and model, where Linux gives them', async (t) => {
  const info = 'vendor_id\t: GenuineIntel\ncpu family\t: 6\nmodel\t\t: 85\nmodel name\t: Xeon\n';
  t.equal(processorOf('Xeon', info), 'Xeon (family 6, model 85)');
  t.equal(processorOf('Neoverse-N1', 'CPU part\t: 0xd0c\n'), 'Neoverse-N1');
});

t.test('a measurement that was continued on another machine names both', async (t) => {
  const machine = { ...readMachine(), cpu: 'Other CPU' };
  const pagesOf = async (moved: RegExp): Promise<string[]> => {
    const run = async (flags: string) => reportOf(flags, moved.test(flags) ? { machine } : {});
    const files = publishedFiles(await measureAll(run, '1'));
    const names = ['README.md', 'docs/BENCHMARKS.md'];
    return names.map((name) => String(files.get(name)).replaceAll('\n', ' '));
  };
  const [readme, page] = await pagesOf(/profile (java|open-loop)/);
  t.match(readme, 'The rows come from different machines');
  t.match(readme, 'It was measured apart');
  t.match(page, /The profile `java` ran on \S+ on another machine, with \d+ cores of Other CPU/);
  t.match(page, /These rounds ran on .* cores of Other CPU/);
  for (const text of await pagesOf(/nothing/)) t.notMatch(text, /(another|different) machine/);
  await t.rejects(pagesOf(/--rate 100000 /), /search ran on two machines/);
});

t.test('nothing is published from an invalid run, a skipped peer or two commits', async (t) => {
  const measure = (profile: string, changes: Fields) =>
    measureAll(async (flags) => reportOf(flags, flags.includes(profile) ? changes : {}), '1');
  await t.rejects(measure('shards', { errors: 1 }), /invalid: --profile shards/);
  await t.rejects(measure('open-loop', { errors: 1 }), /had 1 errors/);
  await t.rejects(measure('open-loop', { commit: 'other' }), /The code changed from .* to other/);
  await t.rejects(
    measureAll(async () => lostRound(), '1'),
    /Cause: transfer.*its\/logs.*invalid: --profile peers/s,
  );
  const withoutEtcd = await measure('http', { etcd: null });
  t.throws(() => publishedFiles(withoutEtcd), /did not measure etcd_/);
});

t.test('a rate is sustained only if every round keeps up and refuses nothing', async (t) => {
  const behind = { verified: [{ name: 'schedule', isKept: false, detail: '' }] };
  const search = async (limit: number, failure: Fields | null): Promise<number> => {
    const attempts = await searchSustained(async (flags, round) => {
      const fails = Number(/--rate (\d+)/.exec(flags)?.[1]) > limit && round === 2;
      if (fails && failure === null) return lostRound();
      return reportOf(flags, { ...p99(10), ...(fails ? failure : {}) });
    });
    return sustainedRate(attempts);
  };
  for (const failure of [p99(200), { refusals: 1 }, behind, null]) {
    const limits = [0, 10_000, 50_000, 90_000, 100_000, 150_000, 290_000];
    const found = await Promise.all(limits.map((limit) => search(limit, failure)));
    t.strictSame(found, limits);
  }
});

t.test('only the probe decides which rounds are repeated, and the page counts them', async (t) => {
  const quiet = { stalled_ms: 99, longest_stall_ms: 99, stolen_percent: 9 };
  /** The runs of the design rate's first round have these probes and p99s. No other rate holds. */
  const search = async (...runs: [probe: object, p99Ms: number][]) => {
    const numbers: number[] = [];
    const sustained = await searchSustained(async (flags, round) => {
      const isDesignRate = flags === sustainedFlags(100_000);
      if (isDesignRate) numbers.push(round);
      const [changes, p99Ms] = runs.shift() ?? [{}, isDesignRate ? 10 : 300];
      const probe = { ...quiet, crc32_mib_per_second: 900, ...changes };
      return reportOf(flags, { ...p99(p99Ms), probe, leader_main_cpu_us_per_op: 4 });
    });
    const page = publishedFiles({ ...readResults(), sustained }).get('docs/BENCHMARKS.md');
    const repeated = Number(/happened to\s(\d+)\sof/.exec(page ?? '')?.[1]);
    return [sustainedRate(sustained), numbers, repeated];
  };
  const [stall, stolen] = [{ longest_stall_ms: 100 }, { stolen_percent: 10 }];
  t.strictSame(await search([{}, 700]), [0, [0], 0], 'a bad result alone');
  t.strictSame(await search([stall, 700]), [100_000, [0, 3, 1, 2], 1]);
  t.strictSame(await search([stolen, 10], [{}, 700]), [0, [0, 3], 1], 'a good result is dropped');
  t.strictSame(await search([stall, 700], [stall, 700], [stall, 700]), [0, [0, 3, 6], 1]);
});

t.test('a round that lost its leader is judged by its probe, and keeps its cause', async (t) => {
  const losses = [lostRound(100), lostRound(99)];
  const sustained = await searchSustained(
    async (flags) => losses.shift() ?? reportOf(flags, p99(300)),
  );
  const { repeats, probe, leader_lost: loss } = sustained[0]!;
  t.strictSame([repeats, probe?.longest_stall_ms, loss?.directory], [1, 99, 'its/logs']);
  const page = publishedFiles({ ...readResults(), sustained }).get('docs/BENCHMARKS.md');
  t.match(page, '| 100,000 | leader lost (transfer) |');
  t.match(page, /happened to\s1\sof\s1\srounds/, 'a round without a reading is not counted');
});

t.test('the whole search tries the design rate first, and needs few rates', async (t) => {
  const attempts = await searchSustained(async (flags) =>
    reportOf(flags, p99(Number(/--rate (\d+)/.exec(flags)?.[1]) > 270_000 ? 200 : 10)),
  );
  const thousands = [...new Set(attempts.map(({ rate }) => rate / 1_000))];
  t.strictSame(thousands, [100, 200, 300, 250, 270, 280]);
});

t.test('a continued measurement repeats invalid runs, but no failed round', async (t) => {
  const behind = { verified: [{ name: 'schedule', isKept: false, detail: '' }] };
  const kept = (flags: string) =>
    [{}, behind, null, { errors: 1 }, { commit: 'other' }].map((changes) =>
      isKept(
        flags,
        changes ? reportOf(flags, { commit: 'abc', ...changes }) : lostRound(0, 'abc'),
        'abc',
      ),
    );
  t.strictSame(kept(sustainedFlags(100_000)), [true, true, true, false, false]);
  t.strictSame(kept(RUNS.hot), [true, false, false, false, false]);
  t.notOk(isKept(sustainedFlags(100_000), lostRound(0, 'other'), 'abc'));
});

t.test('a search alone starts where it is told, and is published with its origin', async (t) => {
  const rates: number[] = [];
  const fields = { commit: 'abc1234', leader_main_cpu_us_per_op: 4 };
  const run = async (flags: string): Promise<Summary> => reportOf(flags, fields);
  const found = await measureSustained(run, 'abc1234', 60_000, ({ rate }) => rates.push(rate));
  t.strictSame(rates, [60_000, 60_000, 60_000, 70_000]);
  const files = publishedFiles({ ...readResults(), ...found });
  for (const name of ['README.md', 'docs/BENCHMARKS.md']) t.match(files.get(name), '`abc1234`');
  t.match(files.get('docs/BENCHMARKS.md'), /\| main thread \| 4 \|.*250,000.*180,000/s);
});
