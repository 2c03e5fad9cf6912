/** `holdfast lock` tells the cluster when a job may still have requests under way. */
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { ExitCode } from '../../../src/ops/terminal/exit-codes.js';
import { runCli } from '../harness/cli.js';
import { Cluster } from '../harness/cluster.js';
import { waitFor } from '../harness/wait-for.js';

const cluster = await Cluster.start({ test: t, nodes: 1 });
const ENVIRONMENT = { HOLDFAST_ENDPOINTS: cluster.endpointList };
const client = await connect({ endpoints: cluster.endpoints });
t.teardown(() => client.close({ releaseAll: true }));

t.test('the lock delay follows a job that was cut short, and no other', async (t) => {
  const cases = [
    ['exit 3', '', 3, undefined],
    ['kill -34 $$', '', 162, 'lock_delay'],
    ['kill -KILL $$', '', 137, 'lock_delay'],
    ['timeout 0.1 sleep 600', '', 124, 'lock_delay'],
    ['sleep 600 &', '', 0, 'lock_delay'],
    ['trap "exit 0" TERM; sleep 600 & wait', ' --hold-at-most 3s', ExitCode.Lost, 'lock_delay'],
  ] as const;
  for (const [at, [script, flags, status, delay]] of cases.entries()) {
    const line = `lock delay/${at} --lock-delay 1h${flags}`;
    const words = [...line.split(' '), '--', '/bin/sh', '-c', script];
    t.equal((await runCli(t, words, ENVIRONMENT)).status, status, script);
    t.equal((await client.get(`delay/${at}`)).delay, delay, script);
  }
});

t.test('the minimum hold follows a job that has started, and no other', async (t) => {
  const cases = [
    ['/no/such/job', ExitCode.NotFound, false],
    ['/dev/null', ExitCode.NotExecutable, false],
    ['false', 1, true],
  ] as const;
  for (const [job, status, isDelayed] of cases) {
    const words = ['lock', job, '--hold-at-least', '1h', '--', job];
    t.equal((await runCli(t, words, ENVIRONMENT)).status, status, job);
    t.equal((await client.get(job)).delay !== undefined, isDelayed, job);
  }
});

t.test('a full queue names the policy or the setting that limits it', async (t) => {
  const why = { actor: 'test', reason: 'a test' };
  const wait = { waitMs: 600_000 };
  await client.policies.set('full/', { waitersMax: 0 }, why);
  await client.policies.set('roomy/', { waitersMax: 5 }, why);
  await client.settings.set({ waitersPerLockMax: 1 }, why);
  await client.acquireAll(['full/a', 'roomy/a'], { ttlMs: 600_000 });
  const { err } = await runCli(t, ['lock', 'free', '--and', 'full/a', '--', 'true'], ENVIRONMENT);
  t.match(err, /a policy has waiters_max 0.*holdfast policy list/);
  client.acquire('roomy/a', wait).catch(() => undefined);
  await waitFor('a waiter', async () => (await client.get('roomy/a')).waiters === 1 || null);
  await t.rejects(client.acquire('roomy/a', wait), /the setting waitersPerLockMax allows 1,/);
});
