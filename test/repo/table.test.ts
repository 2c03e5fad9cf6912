/** Every test is in a tier of test/tiers.txt, and the runner runs what the table says. */

import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { matchExactly } from './match-exactly.js';
import { filesBelow, projectFile } from './paths.js';

interface Job {
  name: string;
  tier: string;
  seconds: number;
  files: string[];
  options: string[];
  needs: string[];
  isRepeat: boolean;
}

const load = (name: string) => import(pathToFileURL(projectFile(`test/repo/${name}`)).href);
const read = (file: string): string => readFileSync(projectFile(file), 'utf8');
const { groupsOf, parseTable, readTable, tableProblems } = await load('table.mjs');
const { runQueue } = await load('queue.mjs');
const { select } = await load('selection.mjs');

const rows = readTable();
const files = filesBelow('test');
const testFiles = files.filter((file) => /\.(test|accept)\.ts$/.test(file));
const { scripts } = JSON.parse(read('package.json'));
const jobsOf = (...words: string[]): Job[] => select(rows, words);

t.test('every test file, check and long command has a row, and every row a test', async (t) => {
  t.strictSame(tableProblems(rows), []);
  t.strictSame(tableProblems(readTable(true)), [], 'also when shortened');
});

t.test('a test or long command in no tier is a problem, and so is a stale row', async (t) => {
  for (const file of ['test/cluster/new.test.ts', 'test/new/a.accept.ts', 'test/new/main.ts']) {
    matchExactly(t, tableProblems(rows, [...files, file], scripts), [/new.* is in no tier/]);
  }
  for (const file of ['test/unit/cli/a.spec.ts', 'test/unit/cli/a.test.js', 'src/a.test.ts']) {
    matchExactly(t, tableProblems(rows, [...files, file], scripts), [/would never run/]);
  }
  const withScript = { ...scripts, fresh: 'node src/tools/exec.mjs test/long/new.ts' };
  matchExactly(t, tableProblems(rows, files, withScript), [/^npm run fresh is in no tier/]);
  const without = (name: string) => rows.filter((row: Job) => row.name !== name);
  matchExactly(t, tableProblems(without('check lint')), [/^check lint is in no tier/]);
  const more = parseTable('unit/gone/ | quick\nnpm run gone | long:a\ncluster/admin | long:a');
  t.strictSame(tableProblems([...rows, ...more]), [
    'unit/gone/ has a row, but does not exist',
    'npm run gone has a row, but does not exist',
    'cluster/admin has two rows',
  ]);
});

t.test('the runner itself refuses a tier while a test has no row', async (t) => {
  const rest = rows.filter((row: Job) => row.name !== 'repo/');
  t.throws(() => select(rest, ['gate']), /test\/repo\/seed\.test\.ts is in no tier/);
  t.equal(select(rest, ['test/repo/seed.test.ts']).length, 1, 'a file still runs by its name');
});

t.test('a malformed row is refused, with what is wrong', async (t) => {
  for (const [row, message] of [
    ['unit/', /the tier is ""/],
    ['unit/ | long', /the tier is "long"/],
    ['unit/ | gate | soon', /the seconds are "soon"/],
    ['unit/ | gate | | lonely', /lonely is not one of the options/],
    ['unit/ | gate | | | cobol', /has no program cobol/],
    ['unit/ | quick | | | redis', /a quick test needs only Node/],
    ['unit/ | gate | | | cc | go', /6 columns/],
    ['unit/ | quick | | uws', /a quick test cannot have the option uws/],
    ['test/unit/a.test.ts | gate', /without test\/ and without its suffix/],
    ['npm run sim --seeds 7 | long:a', /put -- before the flags/],
  ] as const) {
    t.throws(() => parseTable(row), { message }, row);
  }
});

t.test('the gate and the long tier together run every test file once', async (t) => {
  const once = jobsOf('gate', 'long').filter(({ isRepeat }) => !isRepeat);
  t.strictSame(once.flatMap((job) => job.files).sort(), testFiles);
  t.strictSame(new Set(jobsOf().map(({ tier }) => tier)), new Set(['quick']), 'npm test');
  t.strictSame(new Set(jobsOf('gate').map(({ tier }) => tier)), new Set(['quick', 'gate']));
});

t.test('every test of uWebSockets.js also runs on Node 20', async (t) => {
  const onNode20 = jobsOf('gate', 'long').filter(({ options }) => options.includes('node20'));
  const usesUws = testFiles.filter((file) => /import .*(uwsSkip|on-uws)\b.*';$/m.test(read(file)));
  t.ok(usesUws.length > 0);
  for (const file of usesUws) {
    t.ok(
      onNode20.some((job) => job.files.includes(file)),
      file,
    );
  }
});

t.test('every scenario of the simulator has a long run', async (t) => {
  const list = /const scenario =\s*\(\[(.*?)\]/.exec(read('test/sim/main.ts'))![1]!;
  const commands = jobsOf('long').map(({ name }) => name);
  for (const [, scenario] of list.matchAll(/'(\w+)'/g)) {
    const start = `npm run sim -- --${scenario} --seeds`;
    t.ok(
      commands.some((name) => name.startsWith(start)),
      start,
    );
  }
});

t.test('a repeat keeps the needs of the test that it repeats', async (t) => {
  const repeat = jobsOf('long:node20').find(({ name }) => name.includes('http/proxies'));
  matchExactly(t, repeat, { options: ['node20', 'threads'], needs: ['proxies', 'node20'] });
});

t.test("a directory's time is that of its shared process, and not of its other jobs", async (t) => {
  const jobs: Job[] = select(parseTable('unit/replica/ | gate | 50'), ['unit/replica']);
  t.ok(jobs.length > 1);
  const timed = jobs.filter(({ seconds }) => seconds > 0);
  matchExactly(t, timed, [{ name: 'test/unit/replica/', seconds: 50 }]);
});

t.test('the tests of the model share a process, except at full size', async (t) => {
  const isShared = (jobs: Job[]) => jobs.some(({ name }) => /^test\/model\/( |$)/.test(name));
  t.ok(isShared(jobsOf('model')));
  t.notOk(isShared(select(rows, ['model'], true)));
  t.notOk(isShared(jobsOf('long:full-size')));
});

t.test('a file is selected by its path or by its name in the table', async (t) => {
  for (const word of ['test/cluster/admin.test.ts', './test/cluster/admin', 'cluster/admin']) {
    matchExactly(t, jobsOf(word), [{ tier: 'gate', files: ['test/cluster/admin.test.ts'] }], word);
  }
  matchExactly(t, select([], ['cluster/admin']), [{ tier: 'no row' }]);
});

t.test('a word that selects nothing is refused', async (t) => {
  t.throws(() => jobsOf('no-such-suite'), /there is no tier, check or test file for no-such-suite/);
  t.throws(() => jobsOf('src/limits.ts'), /there is no tier, check or test file/);
  t.throws(() => jobsOf('long:none'), /there is no group none; there are .*simulator/);
  t.equal(spawnSync('bash', [projectFile('.ci/long'), '--list', 'none']).status, 1);
});

t.test('the workflow and CONTRIBUTING know every group', async (t) => {
  const groups: string[] = groupsOf(rows);
  const printed = execFileSync('bash', [projectFile('.ci/long'), '--groups'], { encoding: 'utf8' });
  t.equal(printed, `${groups.join('\n')}\n`);
  t.match(read('.github/workflows/long.yml'), '.ci/long --groups');
  const page = read('docs/CONTRIBUTING.md');
  for (const group of groups) t.match(page, `\n| \`${group}\` |`, group);
});

t.test(
  'interfaces is an alias for four groups, and the workflow does not run it too',
  async (t) => {
    const list = (...groups: string[]) =>
      execFileSync('bash', [projectFile('.ci/long'), '--list', ...groups], { encoding: 'utf8' })
        .split('\n')
        .sort();
    t.strictSame(list('interfaces'), list('cli', 'streams', 'shards', 'security'));
    t.notOk(groupsOf(rows).includes('interfaces'));
  },
);

t.test('the queue starts the longest first, passes a blocked job, and ends alone', async (t) => {
  const job = (name: string, seconds: number, ...options: string[]) => ({ name, seconds, options });
  const jobs = [job('short', 1), job('alone', 9, 'alone'), job('blocked', 8), job('long', 5)];
  let install = (): void => undefined;
  let installing: Promise<void> | undefined = new Promise((resolve) => {
    install = () => {
      installing = undefined;
      resolve();
    };
  });
  const started: string[] = [];
  let running = 0;
  const blockerOf = ({ name }: Job) => (name === 'blocked' ? installing : undefined);
  await runQueue(jobs, 2, blockerOf, async ({ name }: Job) => {
    started.push(name === 'alone' ? `alone beside ${running}` : name);
    running += 1;
    await nextTurn();
    if (name === 'short') install();
    running -= 1;
  });
  t.strictSame(started, ['long', 'short', 'blocked', 'alone beside 0']);
});
