// First, so that the code under test binds the virtual uptime.
import './file-clock.js';
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { constants } from 'node:os';
import path from 'node:path';
import t, { type Test } from 'tap';
import {
  type CommandLease,
  type LockFailure,
  type LockRun,
  runUnderLock,
} from '../../../src/cli/lock/lock-run.js';
import { FILTER_MS } from '../../../src/cli/watchdog/leftovers.js';
import { readProcess } from '../../../src/cli/watchdog/process-table.js';
import { ExitCode } from '../../../src/ops/terminal/exit-codes.js';
import { isAlive, stateOf } from '../../cluster/harness/process-state.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { compiledFile } from '../../repo/paths.js';
import { FileClock } from './file-clock.js';

const TTL_MS = 8_000;
/** The watchdog sends TERM and KILL when so much of the lease is left. */
const TERM_LEAD_MS = TTL_MS / 4;
const KILL_LEAD_MS = TTL_MS / 10;
const SIGKILL_BIT = 1 << 8;

const clock = new FileClock(t);

/** A lease whose time the test sets. */
class TestLease implements CommandLease {
  readonly token = 41;
  readonly leaseId = '00112233445566778899aabbccddeeff';
  readonly ttlMs = TTL_MS;
  readonly lossController = new AbortController();
  readonly lost = this.lossController.signal;
  released = 0;
  /** Called at the release, to look at the world at that moment. */
  onRelease: () => void = () => undefined;
  private deadline = Number.POSITIVE_INFINITY;

  remainingMs(): number {
    return Math.min(this.ttlMs, this.deadline - clock.nowMs);
  }

  /** From now on nothing renews it. */
  stopRenewing(): void {
    this.deadline = clock.nowMs + this.ttlMs;
  }

  async release(): Promise<void> {
    this.released += 1;
    this.onRelease();
  }
}

interface Scene {
  readonly lease: TestLease;
  readonly said: string[];
  readonly failed: [LockFailure, string][];
  readonly run: LockRun;
}

function scene(script: string, acquire?: LockRun['acquire']): Scene {
  const lease = new TestLease();
  const said: string[] = [];
  const failed: [LockFailure, string][] = [];
  return {
    lease,
    said,
    failed,
    run: {
      name: 'jobs/nightly',
      command: '/bin/sh',
      args: ['-c', script],
      endpoints: '127.0.0.1:7401',
      acquire: acquire ?? (async () => lease),
      say: (text) => said.push(text),
      fail: (code, text) => failed.push([code, text]),
    },
  };
}

async function pidIn(file: string): Promise<number> {
  const text = await waitFor(`a process id in ${file}`, () => {
    if (!existsSync(file)) return null;
    const content = readFileSync(file, 'utf8');
    return content.endsWith('\n') ? content : null;
  });
  return Number(text);
}

/** False from the SIGKILL on: a killed process looks alive until it gets a core to end on. */
function canRun(pid: number): boolean {
  try {
    const status = readFileSync(`/proc/${pid}/status`, 'latin1');
    const pending = Number.parseInt(/^ShdPnd:.*(\w{4})$/m.exec(status)?.[1] ?? '0', 16);
    return (pending & SIGKILL_BIT) === 0 && isAlive(pid);
  } catch {
    return false; // the process has gone, and its directory with it
  }
}

/** A command that records TERM in the file `term` and keeps running. */
function stubborn(directory: string): string {
  const trap = `trap ": > ${directory}/term" TERM`;
  return `${trap}; echo $$ > ${directory}/pid; while :; do sleep 0.02; done`;
}

/** Moves the clock to KILL_LEAD_MS before the end of a fresh lease; the command must then end. */
async function runOutLease(t: Test, directory: string, pid: number): Promise<void> {
  clock.advance(TTL_MS - TERM_LEAD_MS);
  await waitFor('TERM', () => existsSync(path.join(directory, 'term')));
  t.ok(canRun(pid), 'TERM comes first, and is ignored');
  clock.advance(TERM_LEAD_MS - KILL_LEAD_MS);
  await waitFor('the command to end before the deadline', () => !isAlive(pid));
}

t.test('the command gets lock, token, lease id and endpoints in its environment', async (t) => {
  const file = path.join(t.testdir({}), 'env');
  const { run, lease } = scene(
    `echo "$HOLDFAST_LOCK|$HOLDFAST_TOKEN|$HOLDFAST_LEASE_ID|$HOLDFAST_ENDPOINTS" > ${file}`,
  );
  t.equal(await runUnderLock(run), 0);
  t.equal(
    readFileSync(file, 'utf8'),
    'jobs/nightly|41|00112233445566778899aabbccddeeff|127.0.0.1:7401\n',
  );
  t.equal(lease.released, 1);
});

t.test('the command gets the extra certificates of Node, and its watchdog does not', async (t) => {
  t.intercept(process, 'env', { value: { ...process.env, NODE_EXTRA_CA_CERTS: '/dev/null' } });
  const has = (pid: string): string =>
    `grep -qa NODE_EXTRA_CA_CERTS=/dev/null /proc/${pid}/environ`;
  t.equal(await runUnderLock(scene(`${has('$$')} && ! ${has('$PPID')}`).run), 0);
});

t.test('the status of the command is passed on', async (t) => {
  t.equal(await runUnderLock(scene('exit 7').run), 7);
  t.equal(await runUnderLock(scene('kill -9 $$').run), 128 + 9);
});

t.test(
  'a command that cannot be started has its own status, and the lock is released',
  async (t) => {
    const { run, lease, failed } = scene('');
    t.equal(await runUnderLock({ ...run, command: 'no-such-command' }), ExitCode.NotFound);
    t.equal(await runUnderLock({ ...run, command: '/nowhere/at/all' }), ExitCode.NotFound);
    const directory = t.testdir({ plain: 'not a program' });
    const plain = path.join(directory, 'plain');
    t.equal(await runUnderLock({ ...run, command: plain }), ExitCode.NotExecutable);
    t.equal(lease.released, 3);
    t.same(failed, [
      ['COMMAND_NOT_FOUND', 'cannot start no-such-command: not found in PATH'],
      [
        'COMMAND_NOT_FOUND',
        'cannot start /nowhere/at/all: no such file, or no interpreter ' +
          '(check its #! line, also for a Windows line end)',
      ],
      ['COMMAND_NOT_STARTED', `cannot start ${plain}: it is not executable`],
    ]);
  },
);

t.test('a refusal to grant is the caller’s error, and no watchdog stays behind', async (t) => {
  const busy = Object.assign(new Error('busy'), { code: 'LOCK_BUSY' });
  const { run } = scene('exit 0', async () => Promise.reject(busy));
  await t.rejects(runUnderLock(run), { code: 'LOCK_BUSY' });
});

t.test(
  'a signal before the grant: the command never starts, the late grant is released',
  async (t) => {
    const file = path.join(t.testdir({}), 'ran');
    const lease = new TestLease();
    const { run } = scene(`touch ${file}`, async (signal) => {
      process.kill(process.pid, 'SIGTERM');
      await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }));
      return lease;
    });
    t.equal(await runUnderLock(run), 128 + 15);
    t.equal(lease.released, 1);
    t.notOk(existsSync(file));
  },
);

t.test('a signal while the command runs is passed on to its whole group', async (t) => {
  const directory = t.testdir({});
  const { run, lease } = scene(
    `trap "wait; exit 5" TERM; ` +
      `sh -c 'trap "echo inner > ${directory}/inner; exit 3" TERM; echo $$ > ${directory}/pid; ` +
      `while :; do sleep 0.05; done' & wait`,
  );
  const status = runUnderLock(run);
  await pidIn(path.join(directory, 'pid'));
  process.kill(process.pid, 'SIGTERM');
  t.equal(await status, 5);
  t.equal(readFileSync(path.join(directory, 'inner'), 'utf8'), 'inner\n');
  t.equal(lease.released, 1);
});

t.test('a lost lease ends the command: TERM first', async (t) => {
  const directory = t.testdir({});
  const { run, lease, failed } = scene(
    `trap "echo term > ${directory}/term; exit 0" TERM; echo $$ > ${directory}/pid; ` +
      'while :; do sleep 0.02; done',
  );
  const status = runUnderLock(run);
  const pid = await pidIn(path.join(directory, 'pid'));
  lease.lossController.abort();
  t.equal(await status, ExitCode.Lost);
  t.equal(readFileSync(path.join(directory, 'term'), 'utf8'), 'term\n');
  t.notOk(canRun(pid));
  matchExactly(t, failed, [['LEASE_EXPIRED', /^the lease of jobs\/nightly is lost \(lost\)/]]);
});

t.test('a lost lease ends a command that ignores TERM, and its children: KILL', async (t) => {
  const directory = t.testdir({});
  const { run, lease } = scene(
    `sh -c 'trap "" TERM; echo $$ > ${directory}/inner; while :; do sleep 0.02; done' & ` +
      stubborn(directory),
  );
  const status = runUnderLock(run);
  const pid = await pidIn(path.join(directory, 'pid'));
  const inner = await pidIn(path.join(directory, 'inner'));
  lease.lossController.abort();
  await waitFor('TERM', () => existsSync(path.join(directory, 'term')));
  t.ok(canRun(pid) && canRun(inner));
  clock.advance(TERM_LEAD_MS);
  t.equal(await status, ExitCode.Lost);
  t.notOk(canRun(pid));
  t.notOk(canRun(inner));
});

t.test('without renewals the command is gone before the safe deadline', async (t) => {
  const directory = t.testdir({});
  const { run, lease } = scene(stubborn(directory));
  const status = runUnderLock(run);
  const pid = await pidIn(path.join(directory, 'pid'));
  lease.stopRenewing();
  await runOutLease(t, directory, pid);
  t.equal(await status, ExitCode.Lost);
  t.notOk(canRun(pid));
});

t.test('a lease with no time left starts nothing', async (t) => {
  const file = path.join(t.testdir({}), 'ran');
  const { run, lease } = scene(`touch ${file}`);
  lease.remainingMs = () => 50;
  t.equal(await runUnderLock(run), ExitCode.Lost);
  t.notOk(existsSync(file));
  t.equal(lease.released, 1);
});

/** Each is tested in its own session, and in the caller's process group as at a terminal. */
const GROUP_MODES = [false, true];

/** Advances the clock until the run has ended. */
function advanceUntil<T>(ended: Promise<T>): Promise<T> {
  const timer = setInterval(() => clock.advance(TERM_LEAD_MS / 4), 50);
  return ended.finally(() => clearInterval(timer));
}

for (const sharesGroup of GROUP_MODES) {
  t.test(`leftovers get TERM, then KILL before the release (shared: ${sharesGroup})`, async (t) => {
    const directory = t.testdir({ leftover: stubborn('$1') });
    // The leftover is an orphan without the job's environment.
    const { run, lease } = scene(
      `(env -i /bin/sh ${directory}/leftover ${directory} &); ` +
        `while [ ! -s ${directory}/pid ]; do sleep 0.02; done; exit 3`,
    );
    const status = runUnderLock({ ...run, sharesGroup });
    const pid = await pidIn(path.join(directory, 'pid'));
    let aliveAtRelease = true;
    lease.onRelease = () => {
      aliveAtRelease = canRun(pid);
    };
    await waitFor('TERM', () => existsSync(path.join(directory, 'term')));
    t.ok(canRun(pid), 'it has a grace period');
    t.equal(lease.released, 0);
    clock.advance(TERM_LEAD_MS);
    t.equal(await status, 3);
    t.notOk(aliveAtRelease);
  });

  t.test(`a nested job ends with the outer lock (shared: ${sharesGroup})`, async (t) => {
    const directory = t.testdir({ job: stubborn('$1') });
    const file = compiledFile('test/unit/cli/lock-run-process.ts');
    const inner = `${process.execPath} ${file} 600000 /bin/sh ${directory}/job ${directory}`;
    const { run, lease } = scene(`exec ${inner}`);
    const status = runUnderLock({ ...run, sharesGroup });
    const pid = await pidIn(path.join(directory, 'pid'));
    lease.lossController.abort();
    await waitFor('TERM', () => existsSync(path.join(directory, 'term')));
    clock.advance(TERM_LEAD_MS);
    t.equal(await status, ExitCode.Lost);
    t.notOk(canRun(pid), 'the longer grace period of the inner lock does not apply');
  });

  t.test(`the watchdog skips Node's shutdown (shared: ${sharesGroup})`, async (t) => {
    const file = path.join(t.testdir({}), 'pid');
    t.equal(await runUnderLock({ ...scene(`echo $PPID > ${file}; exit 4`).run, sharesGroup }), 4);
    t.notOk(clock.hasShutDown(await pidIn(file)), 'it can deadlock, with the lock still held');
  });

  t.test(`a process that starts a session is left alone (shared: ${sharesGroup})`, async (t) => {
    const directory = t.testdir({ daemon: stubborn('$1') });
    const { run } = scene(
      `setsid /bin/sh ${directory}/daemon ${directory} >/dev/null 2>&1 & ` +
        `while [ ! -s ${directory}/pid ]; do sleep 0.02; done`,
    );
    t.equal(await runUnderLock({ ...run, sharesGroup }), 0);
    const pid = await pidIn(path.join(directory, 'pid'));
    t.ok(canRun(pid));
    process.kill(pid, 'SIGKILL');
  });
}

t.test('a filter of the job’s output gets no TERM until its time is up', async (t) => {
  const directory = t.testdir({ filter: stubborn('$1') });
  const other =
    `trap ': > ${directory}/other; exit' TERM; ` +
    `: > ${directory}/ready; while :; do sleep 0.02; done`;
  const { run, lease } = scene(
    `: | /bin/sh ${directory}/filter ${directory} & (${other}) & ` +
      `until [ -s ${directory}/pid -a -e ${directory}/ready ]; do sleep 0.02; done`,
  );
  // The lease outlasts every jump of the clock.
  lease.remainingMs = () => 1_000 * FILTER_MS;
  const status = runUnderLock(run);
  await waitFor('TERM to the other leftover', () => existsSync(path.join(directory, 'other')));
  t.notOk(existsSync(path.join(directory, 'term')));
  clock.advance(FILTER_MS);
  await waitFor('TERM to the filter', () => existsSync(path.join(directory, 'term')));
  clock.advance(TERM_LEAD_MS);
  t.equal(await status, 0);
  t.equal(lease.released, 1);
});

t.test('after a signal, a cluster that does not answer is not waited for', async (t) => {
  const never = new Promise<never>(() => undefined);
  const directory = t.testdir({});
  const { run, lease, said } = scene(`echo $$ > ${directory}/pid; exec sleep 600`);
  lease.release = () => never;
  const fatal: unknown[] = [];
  const status = runUnderLock({ ...run, close: () => never, onSignalled: (by) => fatal.push(by) });
  await pidIn(path.join(directory, 'pid'));
  process.kill(process.pid, 'SIGUSR2');
  t.equal(await status, 128 + constants.signals.SIGUSR2);
  t.strictSame(fatal, [null]);
  matchExactly(t, said, [/was not released/]);
});

t.test('a child in a process group of its own is ended with the session', async (t) => {
  const directory = t.testdir({});
  const { run, lease } = scene(
    // timeout(1) puts itself and its command into a new process group.
    `timeout 600 sh -c 'trap "" TERM HUP; echo $$ > ${directory}/pid; ` +
      `while :; do sleep 0.02; done' & wait`,
  );
  const status = runUnderLock(run);
  const pid = await pidIn(path.join(directory, 'pid'));
  const place = readProcess(pid)!;
  t.not(place.group, place.session, 'its group is not that of the watchdog');
  lease.lossController.abort();
  t.equal(await advanceUntil(status), ExitCode.Lost);
  await waitFor('the stray to end', () => !isAlive(pid));
});

t.test('a stopped command is ended too', async (t) => {
  const directory = t.testdir({});
  const { run, lease } = scene(`echo $$ > ${directory}/pid; while :; do sleep 0.02; done`);
  const status = runUnderLock(run);
  const pid = await pidIn(path.join(directory, 'pid'));
  process.kill(pid, 'SIGSTOP');
  await waitFor('the command to stop', () => stateOf(pid) === 'T');
  lease.lossController.abort();
  t.equal(await status, ExitCode.Lost);
  t.notOk(canRun(pid));
});

t.test('a killed watchdog: the CLI ends the command', async (t) => {
  const directory = t.testdir({});
  const { run, lease, failed } = scene(
    `echo $PPID > ${directory}/watchdog; echo $$ > ${directory}/pid; while :; do sleep 0.02; done`,
  );
  const status = runUnderLock(run);
  const watchdog = await pidIn(path.join(directory, 'watchdog'));
  const pid = await pidIn(path.join(directory, 'pid'));
  process.kill(watchdog, 'SIGKILL');
  t.equal(await status, ExitCode.Fault);
  matchExactly(t, failed, [['WATCHDOG_KILLED', /the command was ended/]]);
  await waitFor('the command to end', () => !isAlive(pid));
  t.equal(lease.released, 1);
});

function startProcess(ttlMs: number, script: string): ChildProcess {
  const file = compiledFile('test/unit/cli/lock-run-process.ts');
  return spawn(process.execPath, [file, String(ttlMs), '/bin/sh', '-c', script], {
    stdio: ['ignore', 'inherit', 'pipe'],
  });
}

t.test('kill -9 of the CLI ends the command at once', async (t) => {
  const directory = t.testdir({});
  const cli = startProcess(60_000, `echo $$ > ${directory}/pid; while :; do sleep 0.02; done`);
  const pid = await pidIn(path.join(directory, 'pid'));
  cli.kill('SIGKILL');
  const ending = waitFor('the command to end', () => !isAlive(pid));
  await t.resolves(ending, 'the clock has not moved, so no deadline has ended it');
});

t.test('SIGTSTP stops the job with the CLI, and SIGCONT continues both', async (t) => {
  const directory = t.testdir({});
  const file = compiledFile('test/unit/cli/lock-run-process.ts');
  const job = `echo $$ > ${directory}/pid; exec sleep 600`;
  // With set -m the CLI has its own group in the shell's session, so the kernel lets it stop.
  const script = `set -m; "$@" & echo $! > ${directory}/cli; read -r line; kill -9 $!`;
  const args = ['-c', script, 'bash', process.execPath, file, '60000', '/bin/sh', '-c', job];
  const shell = spawn('bash', args, { stdio: ['pipe', 'ignore', 'ignore'], detached: true });
  t.teardown(() => shell.stdin.end());
  const pids = [await pidIn(path.join(directory, 'cli')), await pidIn(path.join(directory, 'pid'))];
  process.kill(pids[0]!, 'SIGTSTP');
  await t.resolves(waitFor('both to stop', () => pids.every((pid) => stateOf(pid) === 'T')));
  process.kill(pids[0]!, 'SIGCONT');
  await t.resolves(waitFor('both to go on', () => pids.every((pid) => stateOf(pid) === 'S')));
});

t.test('a stopped CLI: the command is gone when the last deadline comes', async (t) => {
  const directory = t.testdir({});
  const cli = startProcess(TTL_MS, stubborn(directory));
  const pid = await pidIn(path.join(directory, 'pid'));
  cli.kill('SIGSTOP');
  await waitFor('the CLI to stop', () => stateOf(cli.pid!) === 'T');
  await runOutLease(t, directory, pid);
  const status = new Promise((resolve) => cli.once('exit', resolve));
  cli.kill('SIGCONT');
  t.equal(await status, ExitCode.Lost);
});
