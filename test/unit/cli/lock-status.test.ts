/** Node reports a real-time signal as exit code 0, which `holdfast lock` must never pass on. */
import { spawnSync } from 'node:child_process';
import { chmodSync, copyFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { planJob } from '../../../src/cli/lock/job-command.js';
import { compiledFile } from '../../repo/paths.js';
import { FileClock } from './file-clock.js';

new FileClock(t);

const PLACES = {
  'a deleted working directory': 'mkdir gone; cd gone; rmdir ../gone',
  'a small address space': 'ulimit -v 2000000',
};

for (const [name, prelude] of Object.entries(PLACES)) {
  t.test(`a real-time signal gives 128 + n in ${name}`, async (t) => {
    const lock = [process.execPath, compiledFile('test/unit/cli/lock-run-process.ts'), '600000'];
    const script = `${prelude}; exec "$@" sh -c 'kill -34 $$'`;
    const cwd = t.testdir({});
    const { status, stderr } = spawnSync('/bin/sh', ['-c', script, 'sh', ...lock], { cwd });
    t.equal(status, 162, String(stderr));
  });
}

t.test('the shell around a set-user-ID command reports its end, and hides nothing', async (t) => {
  const shell = path.join(t.testdir({}), 'sh');
  copyFileSync('/bin/sh', shell);
  chmodSync(shell, 0o4700);
  const run = (script: string, ignoresHangUp = false) => {
    const words = [shell, '-c', script, "it's"].map((word) => Buffer.from(word));
    const { file, args, environment } = planJob(words, ignoresHangUp);
    const { status, stdout } = spawnSync(file, args, { env: environment, input: 'in' });
    return [status, String(stdout)];
  };
  t.strictSame(run('kill -34 $$'), [162, '']);
  t.strictSame(run('echo "$0"; cat; exit 3'), [3, "it's\nin"]);
  t.strictSame(run('kill -TERM $PPID; kill -34 $PPID; exit 4'), [4, ''], 'it outlasts signals');
  t.strictSame(run('kill -TERM $$'), [143, ''], 'the command does not ignore them');
  t.strictSame(run('kill -HUP $$ $PPID', true), [0, '']);
  const launched = ['nice', shell, '-c', 'kill -34 $$'].map((word) => Buffer.from(word));
  const { file, args, environment } = planJob(launched, false);
  t.equal(spawnSync(file, args, { env: environment }).status, 162, 'also behind a launcher');
});

t.test('an ordinary or missing command gets no shell', async (t) => {
  for (const file of ['true', 'no-such-command', '/dev/null', '']) {
    t.equal(planJob([Buffer.from(file)], false).file, file);
  }
});
