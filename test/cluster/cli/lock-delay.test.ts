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
t.teardown(() => client.close());
await waitFor('feature level 6', () => client.acquire('level', { mode: 'shared' }));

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
