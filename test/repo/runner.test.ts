/** The test runner counts everything that did not pass as failed. */

import { readFileSync } from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { mock } from 'node:test';
import { pathToFileURL } from 'node:url';
import t, { type Test } from 'tap';
import { matchExactly } from './match-exactly.js';
import { projectFile, projectRoot } from './paths.js';

interface Result {
  passed: number;
  failed: number;
  skipped: number;
  reason: string;
  text: string;
  skips: { name: string; reason: string }[];
}

interface Runner {
  runFile(file: string): Promise<Result>;
  judge(run: { counts: object; status: number; signal: null; timedOut: boolean }): Result;
  excerptOf(text: string): string;
}

const gateModule = (name: string): string => pathToFileURL(projectFile(`test/repo/${name}`)).href;
const runner: Runner = await import(gateModule('tap.mjs'));

const cases: [name: string, code: string, wanted: Partial<Result>][] = [
  ['passes', 't.equal(1, 1); t.equal(2, 2);', { passed: 2, failed: 0, reason: '' }],
  ['fails', 't.equal(1, 1); t.equal(1, 2);', { passed: 1, failed: 1, reason: '1 failed' }],
  ['throws', "t.equal(1, 1); throw new Error('x');", { passed: 1, failed: 1 }],
  ['exits early', 't.plan(2); t.equal(1, 1); process.exit(0);', { passed: 1, failed: 1 }],
  ['is killed', "process.kill(process.pid, 'SIGKILL');", { failed: 1, reason: 'ended by SIGKILL' }],
  ['asserts nothing', '', { passed: 0, failed: 1 }],
  ['has only an empty test', "t.test('a', async () => {});", { passed: 0, failed: 1 }],
  ['never settles', "t.test('a', () => new Promise(() => {}));", { passed: 0, failed: 1 }],
];

for (const [name, code, wanted] of cases) {
  t.test(`a file that ${name}`, async (t) => {
    const directory = t.testdir({ 'a.test.mjs': `import t from 'tap';\n${code}\n` });
    const file = path.relative(projectRoot, path.join(directory, 'a.test.mjs'));
    matchExactly(t, await runner.runFile(file), wanted);
  });
}

/** A killed process may stay as a zombie until its new parent looks. */
function isRunning(pid: number): boolean {
  try {
    return !/^\d+ \(.*\) Z/.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false; // the process has gone, and its directory with it
  }
}

t.test('a process that a file leaves running ends with it', async (t) => {
  const code = `
    import { spawn } from 'node:child_process';
    import t from 'tap';
    const child = spawn('sleep', ['600'], { stdio: 'inherit' });
    child.unref();
    t.comment('pid ' + child.pid);
    t.pass();
  `;
  const directory = t.testdir({ 'a.test.mjs': code });
  const file = path.relative(projectRoot, path.join(directory, 'a.test.mjs'));
  const result = await runner.runFile(file);
  const pid = Number(/pid (\d+)/.exec(result.text)?.[1]);
  matchExactly(t, result, { passed: 1, failed: 0 });
  t.ok(pid > 0);
  while (isRunning(pid)) await new Promise(setImmediate);
});

/** Runs a file that prints these lines. Four minutes of the runner's time pass after each. */
async function runSlowly(t: Test, lines: string[]): Promise<Result> {
  const clock = net.createServer((socket) => {
    mock.timers.tick(240_000);
    socket.destroy();
  });
  await new Promise<void>((resolve) => clock.listen(0, '127.0.0.1', resolve));
  // The comment is longer than a pipe holds, so the runner has read the line before time passes.
  const code = `
    import net from 'node:net';
    for (const line of ${JSON.stringify(lines)}) {
      const text = line + '\\n' + '#'.repeat(1_000_000) + '\\n';
      await new Promise((resolve) => process.stdout.write(text, resolve));
      const socket = net.connect(${(clock.address() as net.AddressInfo).port}, '127.0.0.1');
      await new Promise((resolve) => socket.resume().on('close', resolve));
    }
  `;
  const file = path.relative(projectRoot, path.join(t.testdir({ 'a.mjs': code }), 'a.mjs'));
  mock.timers.enable({ apis: ['setTimeout'] });
  try {
    return { ...(await runner.runFile(file)), text: '' };
  } finally {
    mock.timers.reset();
    clock.close();
  }
}

t.test('a slow file passes while its assertions keep coming, also in a subtest', async (t) => {
  const inner = ['# Subtest: a', '    ok 1', '    ok 2', '    ok 3', '    1..3'];
  const result = await runSlowly(t, [...inner, 'ok 1 - a', 'ok 2', 'ok 3', '1..3']);
  matchExactly(t, result, { passed: 5, failed: 0 });
});

t.test('a file that prints but no longer asserts is ended', async (t) => {
  const result = await runSlowly(t, ['ok 1', '# a log', '# a log', 'ok 2', '1..2']);
  matchExactly(t, result, { passed: 1, failed: 1, reason: 'no assertion for 600 s' });
});

t.test('tap sets no limit of its own on the time of a file', async (t) => {
  const code = "import t from 'tap'; t.equal(t.options.timeout, undefined);";
  const file = path.relative(projectRoot, path.join(t.testdir({ 'a.mjs': code }), 'a.mjs'));
  matchExactly(t, await runner.runFile(file), { passed: 1, failed: 0 });
});

t.test('a file that hung has failed, whatever it printed', async (t) => {
  const counts = { passed: 1, failed: 0, skips: [], isValid: true };
  matchExactly(t, runner.judge({ counts, status: 0, signal: null, timedOut: true }), { failed: 1 });
});

t.test('the excerpt shows the failed assertion and no other', async (t) => {
  const text =
    '    ok 1 - fine\n    not ok 2 - bad\n      ---\n      why: x\n      ...\n    ok 3 - fine\n';
  t.equal(runner.excerptOf(text), '    not ok 2 - bad\n      ---\n      why: x\n      ...');
});

t.test('the report ends with the name of each failure, however long its details', async (t) => {
  const code = `import t from 'tap';
    t.fail('the first', { log: Array.from({ length: 300 }, String) });
    t.fail('the second');`;
  const file = path.relative(projectRoot, path.join(t.testdir({ 'a.mjs': code }), 'a.mjs'));
  const result = await runner.runFile(file);
  const report = new (await import(gateModule('report.mjs'))).Report();
  const printed = t.capture(console, 'log');
  const lines = () => printed.args().map(([line]) => line);
  const names = '  not ok: the first\n  not ok: the second';
  report.add({ name: 'a.mjs', files: [] }, { ...result, details: runner.excerptOf(result.text) });
  t.ok(lines().includes(names), 'they are also printed at once');
  report.finish();
  t.equal(lines().at(-3), `\nFAILED a.mjs: 2 failed\n${names}`);
});

t.test('skips are found with their reasons, and only listed ones are expected', async (t) => {
  const { isExpected } = await import(gateModule('skips.mjs'));
  const code = `import t from 'tap';
    t.test('outer', async (t) => {
      t.test('a', { skip: 'etcd is not installed here' }, () => {});
      t.pass('b', { skip: true });
      t.todo('c');
    });`;
  const file = path.relative(projectRoot, path.join(t.testdir({ 'a.mjs': code }), 'a.mjs'));
  const { skips } = await runner.runFile(file);
  t.strictSame(
    skips.map((skip: { name: string }) => [skip.name, isExpected(skip)]),
    [
      ['a', true],
      ['b', false],
      ['c', false],
    ],
  );
});

t.test('in a shared process, every file runs, and one without assertions fails', async (t) => {
  const { programFor } = await import(gateModule('shared-process.mjs'));
  const sources = {
    'fails.mjs': "import t from 'tap'; t.test('a', async (t) => t.fail('planted'));",
    'empty.mjs': '',
    'passes.mjs': "import t from 'tap'; t.test('b', async (t) => t.pass('reached'));",
  };
  const directory = path.relative(projectRoot, t.testdir(sources));
  const program = programFor(Object.keys(sources).map((name) => path.join(directory, name)));
  matchExactly(t, await runner.runFile(program), {
    failed: 2,
    text: /not ok 1 - planted.*not ok \d - \.\/empty\.mjs.* ok 1 - reached/s,
  });
});
