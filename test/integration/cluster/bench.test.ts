/** `npm run bench` in small, against real nodes: fields that scripts rely on, and its checks. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import t, { type Test } from 'tap';
import type { Sample } from '../../../loadtest/meters/sample.js';
import { buildCommit } from '../../../loadtest/rounds/other-build.js';
import type { Summary } from '../../../loadtest/rounds/rounds.js';
import { isFull } from '../../cluster/acceptance/size.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { steadyLeaderEnvironment } from '../../cluster/harness/steady-leader.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { LAST_RELEASE_COMMIT } from '../../model/older-build.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { compiledFile } from '../../repo/paths.js';

const directory = mkdtempSync(path.join(tmpdir(), 'holdfast-bench-'));
t.teardown(() => rmSync(directory, { recursive: true, force: true }));

interface Ran {
  readonly status: number | null;
  readonly report: Record<string, unknown>;
  /** The standard output, then the standard error. */
  readonly words: string;
}

/** Flags for the shortest useful run. Later flags override them. */
const BRIEF = ['--warm-up', '0.1', '--duration', '1'];
/** Starting nodes is most of the cost of a brief run. */
const ONE_NODE = ['--nodes', '1'];

function bench(...words: string[]): Ran {
  const json = path.join(directory, 'report.json');
  const script = compiledFile('loadtest/main.ts');
  const ran = spawnSync(process.execPath, [script, '--json', json, ...BRIEF, ...words], {
    encoding: 'utf8',
    timeout: 120_000,
    // A run whose leader changes is void.
    env: { ...process.env, ...steadyLeaderEnvironment(directory) },
  });
  const report = ran.status === 0 || ran.status === 1 ? readFileSync(json, 'utf8') : '{}';
  return { status: ran.status, report: JSON.parse(report), words: ran.stdout + ran.stderr };
}

/** Every check of the report has to hold except `schedule`, which measures the machine's speed. */
function checkOpenLoop(t: Test, { report, words }: Ran): void {
  const checks = (report['verified'] ?? []) as { name: string; isKept: boolean }[];
  const broken = checks.filter(({ name, isKept }) => !isKept && name !== 'schedule');
  t.strictSame([broken, report['errors']], [[], 0], words);
}

/** Every path of a JSON value that leads to no object. */
function paths(value: unknown, before = ''): string[] {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return [before];
  return Object.entries(value).flatMap(([name, each]) => {
    return paths(each, before === '' ? name : `${before}.${name}`);
  });
}

const FIELDS = [
  'profile commit machine.cpu machine.cores machine.kernel machine.node cluster.nodes',
  'cluster.durable load.connections load.inflight load.rate load.duration_s ops ops_per_second',
  'errors latency_ms.p50 latency_ms.p90 latency_ms.p99 latency_ms.p999 latency_ms.max',
  'cpu_us_per_op.leader cpu_us_per_op.follower cpu_us_per_op.client cpu_us_per_op.total',
  'bytes_per_op.client bytes_per_op.peer commits_per_second ops_per_commit',
].flatMap((line) => line.split(' '));

t.test('a closed loop: every field, a distribution, a page, and nothing wrong', async (t) => {
  const hgrm = path.join(directory, 'run.hgrm');
  const plot = path.join(directory, 'run.html');
  const words = ['--profile', 'headline', '--inflight', '64'];
  const ran = bench(...words, '--hgrm', hgrm, '--plot', plot);
  t.equal(ran.status, 0, ran.words);
  const found = paths(ran.report);
  for (const field of FIELDS) t.ok(found.includes(field), field);
  t.match(ran.words, /ok log of node 5 +\d+ operations/, 'every log was counted');
  matchExactly(t, ran.report, { cluster: { compaction: false, snapshots: { begun: 0, made: 0 } } });
  t.match(readFileSync(hgrm, 'utf8'), /Percentile/);
  const page = readFileSync(plot, 'utf8');
  t.match(ran.words, `HTML report: ${plot}`);
  t.match(ran.words, /^operations a second +[\d,]+$/m);
  t.notMatch(ran.words, '"ops_per_second"', 'JSON is printed only on request');
  t.match(page, /new uPlot/);
  t.notMatch(page, /(src|href)=["']?http/, 'the page loads nothing');
});

t.test('node-cpu lasts until every node has made a snapshot, beside a probe', async (t) => {
  const ran = bench('--profile', 'node-cpu', '--inflight', '64', '--snapshot-entries', '1500');
  t.equal(ran.status, 0, ran.words);
  t.match(ran.words, /^ok snapshots +5 of 5 nodes/m);
  t.match(ran.words, /^all threads of the nodes, µs\/op +\d/m);
  t.match(ran.words, /stalled for \d+ ms.*CRC-32 at [1-9]\d* MiB/);
});

t.test('with slices, a round of node-cpu lasts until there are snapshots', async (t) => {
  buildCommit(LAST_RELEASE_COMMIT);
  const load = ['--profile', 'node-cpu', '--inflight', '64', '--snapshot-entries', '600'];
  const ran = bench(...load, '--against', LAST_RELEASE_COMMIT, '--slices', '--rounds', '1');
  t.equal(ran.status, 0, ran.words);
  t.match(ran.words, /^all threads of all nodes, µs\/op +\d/m);
  const { snapshots } = ran.report['cluster'] as { snapshots: { made: number } };
  t.ok(snapshots.made >= 5, `${snapshots.made} snapshots`);
});

t.test('the client profile has the same fields, and ratios to raw and to withLock', async (t) => {
  const ran = bench('--profile', 'client', '--inflight', '16', ...ONE_NODE);
  t.equal(ran.status, 0, ran.words);
  const found = paths(ran.report);
  for (const field of FIELDS) t.ok(found.includes(field), field);
  t.match(ran.words, /ok log of node 1 +\d+ operations/, 'the log holds what the client counted');
  const { measures, ops_per_second: rate, raw, bytes_per_op: bytes } = ran.report as Summary;
  t.equal(measures['client_over_raw']?.median, rate / (raw as Sample).ops_per_second);
  t.ok(Number(measures['with_lock_over_client']?.median) > 0);
  t.ok(bytes.client > 0, 'the sockets of the client were found');
});

t.test('connections reports CPU and memory of the leader', async (t) => {
  const ran = bench('--profile', 'connections', '--connections', '300', ...ONE_NODE);
  t.equal(ran.status, 0, ran.words);
  const { measures } = ran.report as Summary;
  t.ok(Number(measures['leader_cpu_us_per_op_at_300']?.median) > 0);
  t.ok(Number(measures['leader_mib_at_300']?.median) > 0);
  t.ok(Number(measures['busiest_over_bare_at_300']?.median) > 0);
});

t.test('load-curve plots the latency at each rate', async (t) => {
  const page = path.join(directory, 'curve.html');
  const words = ['--profile', 'load-curve', '--nodes', '1', '--rates', '200,100'];
  const ran = bench(...words, '--io-threads', '1', '--html', page);
  t.equal(ran.status, 0, ran.words);
  matchExactly(t, ran.report, { cluster: { nodes: 1 }, io_threads: 1 });
  const { measures } = ran.report as Summary;
  const medians = [100, 200].map((rate) => measures[`acquire_p50_ms_at_${rate}_on_1`]?.median);
  t.ok(readFileSync(page, 'utf8').includes(`"data":[[100,200],[${medians}]]`));
});

t.test('with --json -, the standard output is the JSON report alone', async (t) => {
  const words = [
    '--profile',
    'connections',
    '--connections',
    '5',
    ...BRIEF,
    ...ONE_NODE,
    '--json',
    '-',
  ];
  const ran = spawnSync(process.execPath, [compiledFile('loadtest/main.ts'), ...words], {
    encoding: 'utf8',
  });
  t.equal(ran.status, 0, ran.stderr);
  t.ok((JSON.parse(ran.stdout) as Summary).measures['leader_mib_before']);
  t.match(ran.stderr, 'leader memory before, MiB');
});

t.test('a running cluster of somebody else', async (t) => {
  const cluster = await Cluster.start({ nodes: 3, test: t, hasSteadyLeader: true });

  await t.test('what cannot be seen is null and said', async (t) => {
    const words = ['--connections', '1', '--inflight', '1', '--endpoints', cluster.endpointList];
    const ran = bench(...words);
    t.equal(ran.status, 0, ran.words);
    matchExactly(t, ran.report, { cluster: { nodes: 3 }, cpu_us_per_op: { leader: null } });
    t.match(ran.words, /\?\? log +SKIPPED/);
  });

  await t.test('a lost leader ends the run at once, with the reason and no result', async (t) => {
    const leader = await cluster.leader();
    const other = cluster.nodeIds.find((nodeId) => nodeId !== leader);
    const endpoints = ['--endpoints', cluster.endpointList];
    const words = [...BRIEF, '--duration', '120', '--inflight', '8', ...endpoints];
    const child = spawn(process.execPath, [compiledFile('loadtest/main.ts'), ...words]);
    t.teardown(() => child.kill('SIGKILL'));
    let said = '';
    let results = '';
    child.stderr.on('data', (text: Buffer) => {
      said += text.toString();
    });
    child.stdout.on('data', (text: Buffer) => {
      results += text.toString();
    });
    const ended = once(child, 'close');
    await waitFor('the load to run', () => /headline +1 s/.test(said));
    t.equal((await runInProcess(['transfer', String(other), ...endpoints])).status, 0);
    t.equal((await ended)[0], 69, said);
    t.match(said, new RegExp(`^node ${leader} led and was lost under load: it .* Cause: `, 'm'));
    t.equal(results, '');
  });
});

t.test('wrong words end with a status of their own', async (t) => {
  t.equal(bench('--profile', 'none').status, 64);
  const unwritable = bench('--html', path.join(directory, 'missing/page.html'));
  t.equal(unwritable.status, 64);
  t.match(unwritable.words, /^--html .*cannot write there/);
});

// Each of these starts five nodes and warms them up under load.
if (isFull) {
  t.test('the mixed workload in small: renewals in the log, no lease lost', async (t) => {
    const ran = bench('--profile', 'interview', '--rate', '300');
    checkOpenLoop(t, ran);
    const renewals = ran.report['renewals'] as Record<string, number>;
    t.equal(renewals['lost_leases'], 0);
    t.equal(ran.report['renewals_logged'], renewals['acknowledged']);
  });

  t.test(
    'HTTP by autocannon, in small: every answer looked at, all of it in the log',
    async (t) => {
      const ran = bench('--profile', 'http', '--connections', '4');
      t.equal(ran.status, 0, ran.words);
      t.ok(Number(ran.report['ops']) > 0);
      t.match(ran.words, /ok statuses +autocannon counted 0/);
    },
  );

  t.test('snapshots in small: made by every node, started from, no lease lost', async (t) => {
    const ran = bench('--profile', 'snapshot', '--leases', '5000');
    t.equal(ran.status, 0, ran.words);
    matchExactly(t, ran.report, {
      cluster: { compaction: true, snapshots: { begun: 6, made: 6 } },
    });
    t.match(ran.words, /ok leases +5000 on each node/);
    const results = ran.report['snapshot'] as Record<string, number>;
    for (const name of ['restart_ms', 'restart_all_ms', 'peak_mib', 'stall_ms', 'stall_all_ms']) {
      t.ok(Number(results[name]) > 0, `${name} ${results[name]}`);
    }
  });
}

t.test('an interrupted run leaves no files', async (t) => {
  const scratch = mkdtempSync(path.join(directory, 'interrupted-'));
  const words = [
    compiledFile('loadtest/main.ts'),
    ...BRIEF,
    '--inflight',
    '8',
    ...ONE_NODE,
    '--profile',
    'client',
    '--duration',
    '600',
  ];
  const env = { ...process.env, ...steadyLeaderEnvironment(directory), TMPDIR: scratch };
  const child = spawn(process.execPath, words, { env, stdio: ['ignore', 'ignore', 'pipe'] });
  const exited = once(child, 'exit');
  let progress = '';
  child.stderr.on('data', (chunk) => {
    progress += chunk;
  });
  await waitFor('the measurement', () => progress.includes('ops/s'), 120_000);
  t.not(readdirSync(scratch).length, 0);
  child.kill('SIGINT');
  await exited;
  t.strictSame(readdirSync(scratch), []);
});
