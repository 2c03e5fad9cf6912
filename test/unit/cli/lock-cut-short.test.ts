/** A job that is cut short loses its children in other sessions, but not its daemons. */
// First, so that the code under test binds the virtual uptime.
import './file-clock.js';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { deadlineFrom, readInstant } from '../../../src/cli/watchdog/deadline.js';
import { JobProcesses, signalProcess } from '../../../src/cli/watchdog/job-processes.js';
import { readProcess } from '../../../src/cli/watchdog/process-table.js';
import { WatchdogProcess } from '../../../src/cli/watchdog/watchdog-process.js';
import { isAlive } from '../../cluster/harness/process-state.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { FileClock } from './file-clock.js';

const TTL_MS = 8_000;
const clock = new FileClock(t);

const SCRIPTS = {
  sleeper: 'echo $$ >"$1"; exec sleep 600',
  // The orphan has left its parent, but not the session of the worker.
  worker: 'cd "$1"; (sh sleeper orphan &); setsid sh sleeper inner & exec sh sleeper outer',
  job: `cd "$1"; eval "$2"; setsid -f sh sleeper daemon
    setsid sh worker . & echo $$ >command; wait`,
};

/** Resolves when the job's processes run. The test kills those that are left at its end. */
async function processesIn(t: Test, directory: string) {
  const pidOf = (name: string): Promise<number> =>
    waitFor(name, () => {
      try {
        return Number(readFileSync(path.join(directory, name), 'utf8')) || null;
      } catch {
        return null;
      }
    });
  const [command, daemon] = [await pidOf('command'), await pidOf('daemon')];
  const workers = await Promise.all(['outer', 'inner', 'orphan'].map(pidOf));
  const rows = [daemon, ...workers].map(readProcess);
  t.teardown(() => {
    for (const row of rows) {
      if (row && readProcess(row.pid)?.started === row.started) signalProcess(row.pid, 'SIGKILL');
    }
  });
  return { command, daemon, workers };
}

async function startJob(t: Test, sharesGroup: boolean, prelude = '') {
  const directory = t.testdir(SCRIPTS);
  const watchdog = new WatchdogProcess({ sharesGroup });
  const args = [path.join(directory, 'job'), directory, `exec >/dev/null 2>&1; ${prelude}`];
  const job = { file: '/bin/sh', args, environment: { PATH: '/usr/bin:/bin' } };
  watchdog.send({ kind: 'start', job, deadline: deadlineFrom(readInstant(), TTL_MS, TTL_MS) });
  return { watchdog, pid: watchdog['child'].pid!, ...(await processesIn(t, directory)) };
}

type Job = Awaited<ReturnType<typeof startJob>>;

/** A background process of a shell ignores SIGINT, so the SIGTERM for leftovers ends it. */
const CUTS: Record<string, [sharesGroup: boolean, cut: (job: Job) => unknown]> = {
  'a loss': [false, ({ watchdog }) => watchdog.send({ kind: 'lost' })],
  'a killed holdfast': [true, ({ watchdog }) => watchdog.hangUp()],
  'a passed deadline': [false, () => clock.advance(TTL_MS)],
  'a killed watchdog': [false, ({ pid }) => process.kill(pid, 'SIGKILL')],
  SIGTERM: [true, ({ watchdog }) => watchdog.send({ kind: 'signal', signal: 'SIGTERM' })],
  SIGINT: [false, ({ watchdog }) => watchdog.send({ kind: 'signal', signal: 'SIGINT' })],
  'a fatal SIGHUP': [false, ({ watchdog }) => watchdog.send({ kind: 'signal', signal: 'SIGHUP' })],
  'the backstop': [
    true,
    async ({ pid, workers }) => {
      process.kill(pid, 'SIGSTOP');
      clock.advance(TTL_MS);
      await waitFor('the backstop', () => !workers.some(isAlive)).finally(() =>
        signalProcess(pid, 'SIGCONT'),
      );
    },
  ],
};

for (const [name, [sharesGroup, cut]] of Object.entries(CUTS)) {
  t.test(`${name} ends the children in other sessions, and spares a daemon`, async (t) => {
    const job = await startJob(t, sharesGroup);
    await cut(job);
    await job.watchdog.ended;
    await waitFor('the workers to end', () => !job.workers.some(isAlive));
    t.ok(isAlive(job.daemon));
  });
}

t.test('a job that handles SIGHUP and then succeeds keeps them', async (t) => {
  const job = await startJob(t, false, 'trap "exit 0" HUP');
  job.watchdog.send({ kind: 'signal', signal: 'SIGHUP' });
  t.strictSame(await job.watchdog.ended, { kind: 'exited', status: 0 });
  t.ok(job.workers.every(isAlive));
});

t.test('so does one that signals its own group as it succeeds', async (t) => {
  const job = await startJob(t, false, `trap 'trap "" TERM; kill 0; exit 0' USR1`);
  process.kill(job.command, 'SIGUSR1');
  t.strictSame(await job.watchdog.ended, { kind: 'exited', status: 0 });
  t.ok(job.workers.every(isAlive));
});

t.test('children are remembered, because Ctrl-C may end their parent first', async (t) => {
  const directory = t.testdir(SCRIPTS);
  const child = spawn('/bin/sh', ['job', '.'], { cwd: directory, detached: true, stdio: 'ignore' });
  const { command, workers } = await processesIn(t, directory);
  const job = new JobProcesses({ watchdog: -1, session: command, group: command, marker: null });
  job.command = readProcess(command);
  job.remember();
  child.kill('SIGKILL');
  await once(child, 'exit');
  job.remember();
  t.strictSame(job.find(), []);
  job.suspectRemembered();
  job.cutShort();
  t.strictSame(new Set(job.find().map(({ pid }) => pid)), new Set(workers));
});
