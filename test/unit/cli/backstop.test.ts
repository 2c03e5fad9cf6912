/** No job may run after its deadline, even if its watchdog is stopped at the worst moment. */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import t, { type Test } from 'tap';
import { deadlineFrom, readInstant } from '../../../src/cli/watchdog/deadline.js';
import type { WatchdogProcess } from '../../../src/cli/watchdog/watchdog-process.js';
import { programWithWatchdogOn } from '../../cluster/harness/patched-clocks.js';
import { isAlive, stateOf } from '../../cluster/harness/process-state.js';
import { TestClock } from '../../cluster/harness/test-clock.js';
import { waitFor } from '../../cluster/harness/wait-for.js';

const TTL_MS = 300_000;
const LOST = { kind: 'lost', reason: 'deadline' };

/** Asks for a job, and returns when the watchdog has stopped itself before this line of code. */
async function stoppedBefore(t: Test, line: string, command = '/bin/sh') {
  const clock = new TestClock(true);
  const program = programWithWatchdogOn(t, clock, {
    file: 'cli/watchdog/main.ts',
    find: line,
    replace: `process.kill(process.pid, 'SIGSTOP'); ${line}`,
  });
  const file = path.join(path.dirname(program), 'watchdog/watchdog-process.js');
  const image: { WatchdogProcess: typeof WatchdogProcess } = await import(pathToFileURL(file).href);
  const watchdog = new image.WatchdogProcess({ sharesGroup: true });
  const pid = watchdog['child'].pid!;
  t.teardown(() => {
    watchdog['child'].kill('SIGKILL');
    return watchdog.ended;
  });
  const pidFile = path.join(t.testdir({}), 'pid');
  const args = ['-c', 'echo $$ >"$0"; exec sleep 600', pidFile];
  const job = { file: command, args, environment: { PATH: '/usr/bin:/bin' } };
  watchdog.send({ kind: 'start', job, deadline: deadlineFrom(readInstant(), TTL_MS, TTL_MS) });
  await waitFor('the stop', () => stateOf(pid) === 'T');
  return { clock, watchdog, pid, pidFile };
}

t.test('the backstop ends a job whose watchdog was stopped as it started the job', async (t) => {
  const { clock, watchdog, pid, pidFile } = await stoppedBefore(t, "this.phase = 'running';");
  const job = await waitFor('the job', () => Number(readFileSync(pidFile, 'utf8')) || null);
  t.ok(isAlive(job));
  await clock.pass(TTL_MS);
  await waitFor('the job to end', () => !isAlive(job));
  await waitFor('the watchdog to end', () => !isAlive(pid));
  t.strictSame(await watchdog.ended, LOST);
});

t.test('a watchdog that was stopped after its last check never starts the job', async (t) => {
  const { clock, watchdog, pid, pidFile } = await stoppedBefore(t, 'this.starter.start(');
  await clock.pass(TTL_MS);
  await waitFor('the watchdog to end', () => !isAlive(pid));
  t.strictSame(await watchdog.ended, LOST);
  t.notOk(existsSync(pidFile));
});

t.test('nor does one that was stopped before its backstop had a deadline', async (t) => {
  const line = '// Invariant: the backstop has a deadline';
  // An attempt to start this command would be reported as `failed`.
  const { clock, watchdog } = await stoppedBefore(t, line, '/no/such/command');
  await clock.pass(TTL_MS);
  watchdog['child'].kill('SIGCONT');
  // The watchdog refuses, unless the backstop is faster.
  t.match((await watchdog.ended).kind, /^(refused|lost)$/);
});
