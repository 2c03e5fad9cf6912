/** A job must end at its deadline even if its watchdog is stopped at the worst moment. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { deadlineFrom, readInstant } from '../../../src/cli/watchdog/deadline.js';
import { signalProcess } from '../../../src/cli/watchdog/job-processes.js';
import type { WatchdogProcess } from '../../../src/cli/watchdog/watchdog-process.js';
import { programWithWatchdogOn } from '../../cluster/harness/patched-clocks.js';
import { isAlive } from '../../cluster/harness/process-state.js';
import { TestClock } from '../../cluster/harness/test-clock.js';
import { waitFor } from '../../cluster/harness/wait-for.js';

const TTL_MS = 300_000;

t.test('the backstop ends a job whose watchdog was stopped as it started the job', async (t) => {
  const clock = new TestClock(true);
  const started = "this.phase = 'running';";
  const program = programWithWatchdogOn(t, clock, {
    file: 'cli/watchdog/main.ts',
    find: started,
    replace: `process.kill(process.pid, 'SIGSTOP'); ${started}`,
  });
  const file = path.join(path.dirname(program), 'watchdog/watchdog-process.js');
  const image: { WatchdogProcess: typeof WatchdogProcess } = await import(pathToFileURL(file).href);
  const watchdog = new image.WatchdogProcess({ sharesGroup: true });
  t.teardown(() => {
    signalProcess(watchdog['child'].pid!, 'SIGKILL');
    return watchdog.ended;
  });
  const pidFile = path.join(t.testdir({}), 'pid');
  const args = ['-c', 'echo $$ >"$0"; exec sleep 600', pidFile];
  const job = { file: '/bin/sh', args, environment: { PATH: '/usr/bin:/bin' } };
  watchdog.send({ kind: 'start', job, deadline: deadlineFrom(readInstant(), TTL_MS, TTL_MS) });
  const pid = await waitFor('the job', () => Number(readFileSync(pidFile, 'utf8')) || null);
  t.ok(isAlive(pid));
  await clock.pass(TTL_MS);
  await t.resolves(waitFor('the job to end', () => !isAlive(pid)));
});
