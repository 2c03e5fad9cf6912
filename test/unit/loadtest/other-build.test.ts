/** `--against` builds a commit of a small made-up clone with that commit's own scripts. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import t from 'tap';
import { buildCommit, runOwnBenchmark } from '../../../loadtest/rounds/other-build.js';
import { matchExactly } from '../../repo/match-exactly.js';

const root = mkdtempSync(path.join(tmpdir(), 'holdfast against '));
t.teardown(() => rmSync(root, { recursive: true, force: true }));

/** Writes its arguments as its report, unless it is asked for a profile that it lacks. */
const BENCH = `const words = process.argv.slice(2);
if (words.includes('unknown')) process.exit(64);
const loss = { node_id: 1, sign: 'a sign', cause: 'election', directory: 'logs' };
const report = words.includes('lost') ? { leader_lost: loss } : { words };
const { writeFileSync } = require('node:fs');
if (words.includes('--json')) writeFileSync(words.at(-1), JSON.stringify(report));`;

function git(...words: string[]): void {
  const settings = ['user.name=a', 'user.email=a@example.com', 'commit.gpgsign=false'];
  execFileSync('git', [...settings.flatMap((each) => ['-c', each]), ...words], { cwd: root });
}

function commit(build: string): void {
  const files = {
    '.npmrc': 'offline=true\naudit=false\nupdate-notifier=false\n',
    'package.json': JSON.stringify({ scripts: { build, bench: 'node bench.cjs' } }),
    'package-lock.json': JSON.stringify({ lockfileVersion: 3, packages: { '': {} } }),
    'bench.cjs': BENCH,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(path.join(root, name), text);
  git('add', ...Object.keys(files));
  git('commit', '-q', '-m', 'a commit');
}

t.test('a directory without git history is refused', async (t) => {
  t.throws(() => buildCommit('HEAD', root), /has no git history/);
});

t.test('a commit is built once, and runs its own benchmark', async (t) => {
  git('init', '-q', '-b', 'main');
  commit('echo built >> builds');
  buildCommit('HEAD', root);
  const build = buildCommit('main', root);
  t.equal(readFileSync(path.join(build.directory, 'builds'), 'utf8'), 'built\n');
  const report = runOwnBenchmark(build, ['--profile', 'hot']);
  matchExactly(t, report, {
    commit: build.commit,
    words: ['--profile', 'hot', '--json', /report-\d+\.json$/],
  });
  t.throws(() => runOwnBenchmark(build, ['unknown']), /without a report \(exit code 64\)/);
  t.throws(() => runOwnBenchmark(build, ['lost']), /Cause: election. See .*builds.\w+.logs/);
});

t.test('text that is no commit is refused, and reaches no shell', async (t) => {
  for (const text of ['0000000', '', '--all', '^HEAD', 'HEAD:bench.cjs', 'HEAD; touch ran']) {
    t.throws(() => buildCommit(text, root), /this clone has no such commit/, text);
  }
  t.notOk(existsSync(path.join(root, 'ran')));
});

t.test('a failed build shows its output and is not cached', async (t) => {
  commit('echo a type error && exit 1');
  for (const attempt of ['first', 'second']) {
    t.throws(() => buildCommit('HEAD', root), /npm run build failed:\n.*a type error/s, attempt);
  }
});
