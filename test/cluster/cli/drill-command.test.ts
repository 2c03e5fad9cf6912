/**
 * The command around the drills: what it refuses, how a signal ends it, and the canary on a cluster
 * that somebody else uses. A drill also judges latency: see test/drills for those runs.
 */

import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { ExitCode } from '../../../src/ops/terminal/exit-codes.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { sized } from '../acceptance/size.js';
import { Cli, runCli } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { CLUSTER_START_MS_MAX, Cluster } from '../harness/cluster.js';
import { recordsIn, scratch } from '../harness/drill-run.js';
import { childrenOf, isAlive } from '../harness/process-state.js';
import { steadyLeaderEnvironment } from '../harness/steady-leader.js';
import { waitFor } from '../harness/wait-for.js';

const roles = mkdtempSync(path.join(tmpdir(), 'holdfast-roles-'));
t.teardown(() => rmSync(roles, { recursive: true, force: true }));

t.test('a drill that the machine does not permit is refused by a code', async (t) => {
  const { directory, environment } = scratch(t);
  // Without a PATH there is no `mount` to be found, as there is none to be used without root.
  const end = await runCli(t, ['drill', 'full-disk'], { ...environment, PATH: directory });
  t.equal(end.status, ExitCode.Forbidden, end.err);
  t.match(end.err, /^holdfast: DRILL_NOT_PERMITTED: run this drill as root/);
  t.equal(end.out, '');
  t.same(readdirSync(directory), [], 'nothing is left behind');
});

t.test('a signal ends a drill, its nodes and its directory', async (t) => {
  const { directory, environment } = scratch(t);
  const steady = steadyLeaderEnvironment(roles);
  const cli = new Cli(t, ['drill', 'paused-owner'], { ...environment, ...steady });
  const pids = await waitFor(
    'five nodes and the program',
    () => {
      const children = childrenOf(cli.child.pid ?? 0);
      return children.length >= 6 ? children : null;
    },
    CLUSTER_START_MS_MAX,
  );
  cli.signal('SIGINT');
  t.equal((await cli.ended).status, 128 + 2, cli.err);
  await waitFor('every process to end', () => !pids.some(isAlive));
  t.same(readdirSync(directory), [], 'nothing is left behind');
});

t.test('the canary plays on a cluster that others use', async (t) => {
  const cluster = await Cluster.start({ test: t, nodes: sized(2, 3) });
  const endpoints = { HOLDFAST_ENDPOINTS: cluster.endpointList };
  const client = await connect({ endpoints: cluster.endpoints });
  t.teardown(() => client.close());
  const other = await client.acquire('of-others', { session: null, ttlMs: 3_600_000 });

  await t.test('once, for a timer', async (t) => {
    const { directory, environment } = scratch(t);
    const words = ['drill', '--canary', '--once', '--json'];
    const end = await runCli(t, words, { ...endpoints, ...environment });
    const [record] = recordsIn(end.out);
    const reconciliation = { status: 'reconciled' };
    matchExactly(
      t,
      record,
      { drill: 'canary', reconciliation, lock: /^holdfast-drill\/canary\// },
      end.err,
    );
    // Whether latency comes back to what it was depends on what else the machine does.
    const isBack = record?.service.not_back.length === 0;
    t.equal(record?.complete, isBack);
    t.equal(end.status, isBack ? ExitCode.Ok : ExitCode.Refused, end.err);
    t.same(readdirSync(directory), [], 'nothing is left behind');
  });

  for (const [mode, fault] of [
    ['unprotected', /no write is done under a token below an earlier one: A, late wrote/],
    ['gap', /was acknowledged at \d+, and is not/],
  ] as const) {
    await t.test(`it fails under ${mode}`, async (t) => {
      const words = ['drill', '--canary', '--once', '--json'];
      const environment = { ...endpoints, ...scratch(t).environment, HOLDFAST_DRILL_TEST: mode };
      const end = await runCli(t, words, environment);
      t.equal(end.status, ExitCode.Refused, end.err);
      t.match(end.err, fault);
    });
  }

  await t.test('it leaves no lock of its own, and those of others as they were', async (t) => {
    const mine = await runInProcess(['ls', 'holdfast-drill/', '--json'], cluster.endpointList);
    t.same(JSON.parse(mine.out).locks, []);
    t.equal((await client.get('of-others')).holder?.token, other.token);
  });

  await t.test('without a leader it says so', async (t) => {
    const words = ['drill', '--canary', '--once', '--endpoints', '127.0.0.1:1'];
    const end = await runCli(t, [...words, '--timeout', '1s']);
    t.equal(end.status, ExitCode.Unavailable, end.err);
    t.match(end.err, /NO_QUORUM/);
  });
});
