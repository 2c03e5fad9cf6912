import t from 'tap';
import { ExitCode } from '../../../src/ops/terminal/exit-codes.js';
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { readVersion } from '../../../src/server/version.js';
import { matchExactly } from '../../repo/match-exactly.js';
import {
  acquireOperation,
  grantIn,
  releaseOperation,
  renewOperation,
} from '../acceptance/operations.js';
import { Cli, runCli } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { LeaderCaller } from '../harness/leader-caller.js';
import { childrenOf } from '../harness/process-state.js';
import { waitFor } from '../harness/wait-for.js';

const HOUR_MS = 3_600_000;

const cluster = await Cluster.start({ test: t, nodes: 3 });
const ENDPOINTS = { HOLDFAST_ENDPOINTS: cluster.endpointList };
const run = (words: readonly string[]) => runInProcess(words, cluster.endpointList);

t.test('status shows every node, and fails without a leader', async (t) => {
  // Until then a line says who is waited for.
  await waitFor('the feature level to rise', async () => {
    const statuses = await cluster.settled();
    return statuses.every(({ featureLevel }) => featureLevel === FEATURE_LEVEL_MAX);
  });
  const plain = await runCli(t, ['status'], ENDPOINTS);
  t.equal(plain.status, 0, plain.err);
  const [verdict, headings, ...rows] = plain.out.trim().split('\n');
  t.equal(verdict, '3 of 3 up; serving; tolerates 1 more failure');
  t.match(
    headings,
    /^node +endpoint +role +term +leader +applied +revision +cluster time +digest +level +version$/,
  );
  t.equal(rows.length, 3);
  t.equal(rows.filter((row) => row.includes('leader, serving')).length, 1);

  const json = await run(['status', '--json']);
  const status = JSON.parse(json.out);
  t.equal(status.leader, await cluster.leader());
  t.same(status.disagreeing, []);
  t.equal(status.nodes.length, 3);
  for (const node of status.nodes) {
    matchExactly(t, node, {
      reachable: true,
      version: readVersion(),
      node_id: Number,
      term: Number,
      digest: /^[0-9a-f]{32}$/,
    });
  }

  const nobody = await runInProcess(['status'], '127.0.0.1:1');
  t.equal(nobody.status, ExitCode.Unavailable);
  t.match(nobody.out, /unreachable \(refused\)/);
});

t.test('transfer makes the named node lead, and keeps leases and tokens', async (t) => {
  const caller = new LeaderCaller(cluster);
  t.teardown(() => caller.close());
  const held = grantIn(await caller.call(acquireOperation('before', 'moved', 3_600_000)));
  const leader = await cluster.leader();
  const target = cluster.nodeIds.find((nodeId) => nodeId !== leader) ?? 0;
  const moved = await runCli(t, ['transfer', String(target), '--json'], ENDPOINTS);
  t.equal(moved.status, 0, moved.err);
  t.same(JSON.parse(moved.out), { leader: target, previous: leader });
  t.equal(await cluster.leader(), target);
  const again = await run(['transfer', String(target)]);
  t.equal(again.status, 0);
  t.match(again.out, /leads already/);
  const unknown = await run(['transfer', '77']);
  t.equal(unknown.status, ExitCode.Usage);
  t.match(unknown.err, /BAD_REQUEST/);

  const renewed = await caller.call(renewOperation(held.leaseId));
  t.same([renewed.code, renewed.fields[2]], [ErrorCode.Ok, held.token], 'the lease is as it was');
  await caller.call(releaseOperation('end before', held.leaseId));
  const next = grantIn(await caller.call(acquireOperation('after', 'moved', 3_600_000)));
  t.ok(next.token > held.token, 'tokens go on rising');
  await caller.call(releaseOperation('end after', next.leaseId));
});

t.test('ls lists held locks by prefix in byte order', async (t) => {
  const names = ['list/b', 'list/a', 'other'];
  const holders = names.map((name) => new Cli(t, ['lock', name, '--', 'sleep', '600'], ENDPOINTS));
  const listed = await waitFor('three locks', async () => {
    const { out } = await run(['ls', '--json']);
    const { locks } = JSON.parse(out) as { locks: { name: string }[] };
    return locks.length === 3 ? locks.map((lock) => lock.name) : null;
  });
  t.same(listed, ['list/a', 'list/b', 'other']);
  const prefixed = await runCli(t, ['ls', 'list/'], ENDPOINTS);
  const lines = prefixed.out.trim().split('\n');
  t.match(lines[0], /^name +state +token +waiters +holder$/);
  t.match(lines[1], /^list\/a +held +\d+ +0 +.* pid \d+: sleep$/);
  t.equal(lines.length, 3);
  await waitFor('every watchdog to start', () =>
    holders.every(({ child }) => childrenOf(child.pid ?? 0).length > 0),
  );
  for (const holder of holders) holder.signal('SIGINT');
  for (const holder of holders) t.equal((await holder.ended).status, 'SIGINT');
  const empty = await run(['ls']);
  t.equal(empty.status, 0);
  t.equal(empty.out, '');
  t.equal(empty.err, 'holdfast: no lock is held or waited for\n');
  const none = await run(['ls', '--json']);
  t.equal(none.err, '', 'the result says it');
});

t.test('get shows a free lock as free', async (t) => {
  const { status, out } = await runCli(t, ['get', 'never-used'], ENDPOINTS);
  t.equal(status, 0);
  t.equal(out, 'never-used  free (not in use)\n');
  const stale = await run(['get', 'never-used', '--stale', '--json']);
  matchExactly(t, JSON.parse(stale.out), {
    name: 'never-used',
    holder: null,
    waiters: 0,
    age_ms: Number,
  });
});

t.test('a session is opened, renewed and closed with its secret', async (t) => {
  const opened = await runCli(t, ['session', 'open', '--ttl', '1h', '--json'], ENDPOINTS);
  t.equal(opened.status, 0, opened.err);
  const { session, secret, ttl_ms: ttlMs } = JSON.parse(opened.out);
  t.match(session, /^[0-9a-f]{32}$/);
  t.equal(ttlMs, HOUR_MS);
  const withSecret = { ...ENDPOINTS, HOLDFAST_SESSION_SECRET: secret };

  const renewed = await runCli(
    t,
    ['session', 'renew', session, '--ttl', '3h', '--json'],
    withSecret,
  );
  t.equal(renewed.status, 0, renewed.err);
  t.ok(JSON.parse(renewed.out).expires_in_ms > 2 * HOUR_MS, renewed.out);

  const wrong = await run(['session', 'renew', session, '--secret', session]);
  t.equal(wrong.status, ExitCode.Lost);
  t.match(wrong.err, /is expired or closed, or its id or secret is wrong: open a new one/);
  const shorter = await runCli(t, ['session', 'renew', session, '--ttl', '5s'], withSecret);
  t.match(shorter.out, /lives [23]h.* more: a renewal never shortens/);
  const bare = await run(['session', 'renew', session]);
  t.equal(bare.status, ExitCode.Usage);

  const closed = await runCli(t, ['session', 'close', session], withSecret);
  t.equal(closed.status, 0, closed.err);
  t.equal(closed.out, `session ${session} closed\n`);
  const late = await runCli(t, ['session', 'renew', session], withSecret);
  t.equal(late.status, ExitCode.Lost, late.err);
});

t.test('a value that the cluster refuses is named with its option and its range', async (t) => {
  const cases: readonly (readonly [readonly string[], string, RegExp])[] = [
    [
      ['lock', 'a', '--ttl', '500ms', '--', 'true'],
      'ttl_ms',
      /^--ttl: 500ms is out of.* 1s to 24h/,
    ],
    [['lock', 'a', '--ttl', '100h', '--', 'true'], 'ttl_ms', /^--ttl: 100h is out of range: 1s to/],
    [['lock', 'a', '--wait', '100d', '--', 'true'], 'wait_ms', /^--wait: 100d .* 0s to 1h, unless/],
    [['session', 'open', '--ttl', '100h'], 'ttl_ms', /^--ttl: 100h .* sessionTtlMsGreatest$/],
    [['ls', '\u0001'], 'prefix', /^PREFIX: "\\u0001" is malformed/],
  ];
  for (const [[command = '', ...words], field, message] of cases) {
    const { status, err } = await run([command, '--json', ...words]);
    t.equal(status, ExitCode.Usage, err);
    matchExactly(t, JSON.parse(err).error, { code: 'BAD_REQUEST', field, message });
  }
});

t.test('serve below /proc ends with a message', async (t) => {
  const words = ['serve', '--node-id', '1', '--data', '/proc/nc'];
  words.push('--client', '127.0.0.1:1', '--clients', '1=127.0.0.1:1');
  words.push('--peer', '127.0.0.1:2', '--peers', '1=127.0.0.1:2');
  const { status, out } = await runCli(t, words);
  t.equal(status, ExitCode.Configuration);
  t.match(out, /Choose another data folder: \/proc\/nc cannot be made \(ENOENT\)/);
});

t.test('bad values are 64 before anything is sent', async (t) => {
  const cases = [
    ['lock', 'a', '--ttl', '30', '--', 'true'],
    ['lock', 'a', '--ttl', '0s', '--', 'true'],
    ['lock', 'a'],
    ['lock', '', '--', 'true'],
    ['lock', 'a', '--ttl', '1ms', '--', 'true'],
    ['get'],
    ['get', 'a', 'b'],
    ['get', 'a', '--endpoints', 'nowhere'],
    ['get', 'a', '--endpoints', ''],
    ['status', '--timeout', '2m'],
    ['session', 'close', 'xyz', '--secret', 'xyz'],
    ['transfer', 'one'],
    ['serve', '--node-id', '1'],
  ];
  for (const words of cases) {
    const hasEndpoints = words[0] === 'serve' || words.includes('--endpoints');
    const { status, out } = await (hasEndpoints ? runInProcess(words) : run(words));
    t.equal(status, ExitCode.Usage, words.join(' '));
    t.equal(out, '');
  }
});
