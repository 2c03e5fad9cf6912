/** A job under `holdfast lock` gets each SIGTERM once, whoever else the sender signals. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import t, { type Test } from 'tap';
import { readProcess, readProcFile } from '../../../src/cli/watchdog/process-table.js';
import { DOUBT_MS, SENDER_MS_MAX } from '../../../src/cli/watchdog/signal-witness.js';
import { isAlive, stateOf } from '../../cluster/harness/process-state.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { compiledFile } from '../../repo/paths.js';
import { FileClock } from './file-clock.js';

const clock = new FileClock(t);

const JOB = `for name in TERM USR1; do trap "echo $name >> $1/log" $name; done
echo $$ > $1/pid; while [ ! -e $1/done ]; do sleep 0.02; done 2> /dev/null`;
/** The parent of the CLI. It runs each line of its input. */
const SUPERVISOR = '"$@" & cli=$!; while read -r line; do eval "$line"; done; wait $cli';

/** `wrapper` is a script that starts the job as "$@". */
async function supervise(t: Test, wrapper = 'exec "$@"', unit?: string) {
  const directory = t.testdir({ log: '' });
  const job = ['/bin/sh', '-c', wrapper, 'sh', 'bash', '-c', JOB, 'bash', directory];
  const lock = [process.execPath, compiledFile('test/unit/cli/lock-run-process.ts'), '60000'];
  const args = ['-c', SUPERVISOR, 'bash', ...lock, ...job];
  const supervisor = spawn('bash', args, {
    env: { ...process.env, INVOCATION_ID: unit },
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  const read = (name: string): string =>
    existsSync(`${directory}/${name}`) ? readFileSync(`${directory}/${name}`, 'utf8') : '';
  const pid = await waitFor('the job', () => Number(read('pid')) || null);
  const watchdog = readProcess(pid)?.group ?? 0;
  const run = (line: string): unknown => supervisor.stdin.write(`${line}\n`);
  const untilLines = (count: number) =>
    waitFor(`${count} signals`, () => read('log').split('\n').length > count);
  /** Signals are forwarded in order, so USR1 comes after any second SIGTERM. */
  const finish = async (): Promise<string> => {
    const count = (): number => read('log').split('USR1').length;
    const before = count();
    run('kill -USR1 $cli');
    await waitFor('USR1', () => count() > before);
    run(`touch ${directory}/done; break`);
    await once(supervisor, 'exit');
    return read('log');
  };
  return { supervisor, pid, watchdog, run, untilLines, finish };
}

/** Waits until the watchdog has woken up many times, which takes longer than a fixed wait. */
async function letRun(watchdog: number): Promise<void> {
  const count = (): number =>
    Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(readProcFile(watchdog, 'status'))?.[1]);
  const before = count();
  await waitFor('the watchdog to run', () => count() > before + 15);
}

t.test('a supervisor that signals every process may be held up in between', async (t) => {
  const { supervisor, pid, watchdog, run, untilLines, finish } = await supervise(t);
  run(`kill $cli; kill -STOP $$; kill ${watchdog} ${pid}`);
  await waitFor('the supervisor to stop', () => stateOf(supervisor.pid ?? 0) === 'T');
  await letRun(watchdog);
  supervisor.kill('SIGCONT');
  await untilLines(1);
  t.equal(await finish(), 'TERM\nUSR1\n');
});

t.test('each signal to holdfast alone is forwarded, also after one to the job', async (t) => {
  const { watchdog, run, untilLines, finish } = await supervise(t);
  run(`kill -- -${watchdog}`);
  await untilLines(1);
  await letRun(watchdog);
  clock.advance(SENDER_MS_MAX);
  for (const count of [2, 3]) {
    run('kill $cli');
    await untilLines(count);
  }
  t.equal(await finish(), 'TERM\nTERM\nTERM\nUSR1\n');
});

for (const [unit, log] of [
  [undefined, 'USR1\nTERM\nUSR1\n'],
  ['a unit', 'USR1\nUSR1\n'],
]) {
  t.test(`a signal to holdfast and its child, in ${unit ?? 'no unit'}`, async (t) => {
    const { watchdog, run, untilLines, finish } = await supervise(t, undefined, unit);
    const isDelivered = `grep -q '^ShdPnd:.0*$' /proc/$cli/status`;
    run(`kill ${watchdog} $cli; until ${isDelivered}; do sleep 0.02; done; kill -USR1 $cli`);
    await untilLines(1);
    clock.advance(DOUBT_MS);
    if (unit === undefined) await untilLines(2);
    else await letRun(watchdog);
    t.equal(await finish(), log);
  });
}

for (const [targets, others] of [
  ['holdfast', ''],
  ['every process', '-$group'],
]) {
  t.test(`a server drains after SIGTERM to ${targets} has ended its shell`, async (t) => {
    const { pid, watchdog, run, untilLines, finish } = await supervise(t, '"$@"; exit');
    const shell = readProcess(pid)?.parent ?? 0;
    run(`group=${watchdog}; kill -- $cli ${others}`);
    await untilLines(1);
    await waitFor('the shell to end', () => !isAlive(shell));
    await letRun(watchdog);
    t.equal(await finish(), 'TERM\nUSR1\n');
  });
}
