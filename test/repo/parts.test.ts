/** The parts of the gate together are the whole gate, and the workflow runs them all. */
import { spawnSync } from 'node:child_process';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { parse } from 'yaml';
import { readPage } from '../docs/markdown.js';
import { matchExactly } from './match-exactly.js';
import { projectFile } from './paths.js';

const { partOf } = await import(pathToFileURL(projectFile('test/repo/parts.mjs')).href);

function gate(...words: string[]) {
  return spawnSync('bash', [projectFile('.ci/run'), '--list', ...words], { encoding: 'utf8' });
}

function listed(...words: string[]): string[] {
  const { status, stdout } = gate(...words);
  if (status !== 0) throw new Error(stdout);
  return stdout.trim().split('\n');
}

t.test("the workflow's parts together list each job of the gate once", async (t) => {
  const { strategy, steps } = parse(readPage('.github/workflows/ci.yml')).jobs.test;
  t.match(steps.at(-1).run, /^bash \.ci\/run --part \$\{\{ matrix\.part \}\}$/);
  t.strictSame(strategy.matrix, { part: ['1/2', '2/2'] });
  const parts = strategy.matrix.part.map((part: string) => listed('--part', part));
  const whole = listed();
  t.strictSame(new Set(whole.map((line) => line.split(' ')[0])), new Set(['quick', 'gate']));
  t.strictSame(parts.flat().sort(), whole.sort());
});

t.test('parts have about the same time, whatever the order of the jobs', async (t) => {
  const jobs = Object.entries({ a: 0, b: 40, c: 0, d: 70, e: 30, f: 0, g: 0 }).map(
    ([name, seconds]) => ({ name, seconds }),
  );
  const names = (given: typeof jobs, part: string): string =>
    partOf(given, part)
      .map(({ name }: { name: string }) => name)
      .sort()
      .join('');
  for (const given of [jobs, jobs.toReversed()]) {
    t.strictSame([names(given, '1/2'), names(given, '2/2')], ['adf', 'bceg']);
    t.equal(names(given, '1/1'), 'abcdefg');
  }
});

t.test('a part that does not exist is refused', async (t) => {
  for (const part of ['', '1', '0/2', '3/2', '1/0', '1/2/3', '1.5/2', 'a/b', ' 1/2']) {
    t.throws(() => partOf([{}, {}, {}], part), { message: /give K\/N with K from 1 to N/ }, part);
  }
  t.throws(() => partOf([{}], '1/2'), { message: /fewer jobs than parts: 1/ });
  matchExactly(t, gate('--part', '3/2'), { status: 1, stdout: /"3\/2".*\n0 passed, 1 failed\n$/s });
});
