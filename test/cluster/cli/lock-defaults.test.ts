/** With default settings, `holdfast lock` runs no work beside another holder. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { signalProcess } from '../../../src/cli/watchdog/job-processes.js';
import { ExitCode } from '../../../src/ops/terminal/exit-codes.js';
import { runCli } from '../harness/cli.js';
import { Cluster } from '../harness/cluster.js';
import { isAlive } from '../harness/process-state.js';
import { waitFor } from '../harness/wait-for.js';

const cluster = await Cluster.start({ test: t, nodes: 1 });
const ENVIRONMENT = { HOLDFAST_ENDPOINTS: cluster.endpointList };

t.test('without a name, the job does not run', async (t) => {
  const { status, out } = await runCli(t, ['lock', '--', 'env', 'echo', 'ran'], ENVIRONMENT);
  t.strictSame([status, out], [ExitCode.Usage, '']);
});

t.test('a worker with its own session ends with a job that is stopped', async (t) => {
  const file = path.join(t.testdir({}), 'pids');
  const script = `
    const options = { detached: true, stdio: 'ignore' };
    const worker = require('child_process').spawn('sleep', ['600'], options);
    const stat = require('fs').readFileSync('/proc/' + process.ppid + '/stat', 'utf8');
    const holdfast = stat.split(') ')[1].split(' ')[1];
    require('fs').writeFileSync(process.argv[1], worker.pid + ' ' + holdfast + '\\n');`;
  const ended = runCli(t, ['lock', 'a', '--', process.execPath, '-e', script, file], ENVIRONMENT);
  const pids = await waitFor('the worker', () => /^(\d+) (\d+)\n/.exec(readFileSync(file, 'utf8')));
  const [worker, holdfast] = [Number(pids[1]), Number(pids[2])];
  t.teardown(() => void (isAlive(worker) && signalProcess(worker, 'SIGKILL')));
  process.kill(holdfast, 'SIGTERM');
  t.equal((await ended).status, 143);
  await t.resolves(waitFor('the worker to end', () => !isAlive(worker)));
});
