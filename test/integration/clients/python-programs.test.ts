/** The seeded Python programs lose no deposit, and by themselves find the faults of 0.6.0. */
import { execFileSync, spawnSync } from 'node:child_process';
import t from 'tap';
import { testWithOldBuild, VERSION_0_6_COMMIT } from '../../model/older-build.js';
import { projectFile, projectRoot } from '../../repo/paths.js';
import { scratchDirectory } from '../package/project.js';

const PYTHON = 'src/clients/python';
const SEEDS = '0-66';

/** Runs today's programs with the package in `directory`. Each failure quotes its program. */
function runPrograms(directory: string): { status: number | null; failures: string[] } {
  const env = { ...process.env, SEEDS, PYTHONPATH: projectFile(`${PYTHON}/tests`) };
  const options = { cwd: directory, env, encoding: 'utf8', maxBuffer: 64 << 20 } as const;
  const words = ['-B', '-m', 'unittest', 'test_programs'];
  const { status, stderr } = spawnSync('python3', words, options);
  return { status, failures: stderr.split(/^={70}$/m).slice(1) };
}

t.setTimeout(0);
t.test('the client passes', { timeout: 0 }, async (t) => {
  t.strictSame(runPrograms(projectFile(PYTHON)), { status: 0, failures: [] });
});

testWithOldBuild(t, 'the client of 0.6.0 loses deposits', async (t) => {
  t.setTimeout(0);
  const directory = scratchDirectory(t);
  const words = ['archive', VERSION_0_6_COMMIT, `${PYTHON}/holdfast`];
  const input = execFileSync('git', words, { cwd: projectRoot, maxBuffer: 64 << 20 });
  execFileSync('tar', ['-x', '-C', directory], { input });
  const { failures } = runPrograms(`${directory}/${PYTHON}`);
  const isFound = (form: string, cause: string): boolean => {
    const others = form === 'give_up(' ? failures : failures.filter((e) => !e.includes('give_up('));
    return others.some((each) => each.includes(form) && each.includes(` : after ${cause}`));
  };
  t.ok(isFound('lease = await client.acquire(name)', 'close'), "a close frees a task's lease");
  t.ok(isFound('lease = client.acquire(name)', 'close'), "a close frees a thread's lease");
  t.ok(isFound('give_up(', 'no fault'), 'a cancellation frees the lock under a thread');
  t.ok(isFound('return rows()', 'no fault'), 'a returned generator runs without the lock');
  t.ok(isFound('return submit(', 'no fault'), 'a returned future runs without the lock');
});
