/** The build scripts, run on a project of a few files. */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { scratchDirectory } from '../integration/package/project.js';
import { matchExactly } from './match-exactly.js';
import { projectFile } from './paths.js';

const COPIED = ['package.json', 'package-lock.json', 'tsconfig.json', 'tsconfig.build.json'];
const LINKED = ['.package-lock.json', '@types', 'es-module-lexer', 'esbuild', 'typescript'];
const SOURCES = {
  'cli/start-lock.ts': `import '../client/index.js';`,
  'cli/watchdog/main.ts': `import '../../client/index.js';`,
  'cli/main.ts': `import { fail } from '../client/index.js';\nconsole.log('started');\nfail();`,
  'client/index.ts': [
    'import {',
    '  type Count,',
    '  TWO,',
    "} from './two.js';",
    'export interface Erased { count: Count }',
    'export const fail = (): never => { throw new Error(String(TWO)); };',
  ].join('\n'),
  'client/two.ts': 'export type Count = number;\nexport const TWO: Count = 2;',
  'guards/index.ts': `import { readFileSync } from 'node:fs';
    export const SQL = readFileSync(new URL('./marks.sql', import.meta.url), 'utf8');`,
  'guards/marks.sql': 'SELECT $$1$$;',
  'testing/index.ts': 'export const URL = import.meta.url;',
};
const THROW = /at fail \(.*\/src\/client\/index\.ts:6:42\)\n.*\/src\/cli\/main\.ts:3:1/;
const TYPE_ERROR = /src\/wrong\.ts\(1,14\): error TS2322/;

function smallProject(t: Test) {
  const cwd = fs.realpathSync(scratchDirectory(t));
  const inside = (file: string) => path.join(cwd, file);
  const write = (file: string, text: string) => {
    fs.mkdirSync(path.dirname(inside(file)), { recursive: true });
    fs.writeFileSync(inside(file), text);
  };
  for (const [file, text] of Object.entries(SOURCES)) write(`src/${file}`, text);
  const native = 'node_modules/typescript-native';
  const launcher = ['lib', 'package.json'].map((part) => `${native}/${part}`);
  for (const file of [...COPIED, 'src/tools', ...launcher]) {
    fs.cpSync(projectFile(file), inside(file), { recursive: true });
  }
  for (const name of [...LINKED, '@typescript']) {
    fs.symlinkSync(projectFile(`node_modules/${name}`), inside(`node_modules/${name}`));
  }
  const run = (program: string, ...words: string[]) =>
    spawnSync(program, words, { cwd, encoding: 'utf8' });
  const node = (...words: string[]) => run(process.execPath, '--enable-source-maps', ...words);
  const npm = (...words: string[]) => run('npm', `--prefix=${cwd}`, ...words);
  return { inside, write, node, npm };
}

t.test('the build makes modules, maps and CommonJS, and only a check reads types', async (t) => {
  const { inside, write, node } = smallProject(t);
  write('src/wrong.ts', 'export const wrong: string = 1;');
  write('dist/gone.js', '');
  const start = node('src/tools/start.mjs');
  t.equal(start.stdout, 'started\n', 'a start checks no types');
  t.match(start.stderr, /holdfast: compiling.*holdfast: starting/s);
  t.match(start.stderr, THROW, 'a stack trace has the lines and columns of the source');
  t.notMatch(node('src/tools/start.mjs').stderr, 'compiling', 'the next start builds nothing');
  t.notOk(fs.existsSync(inside('dist/gone.js')), 'an output without a source is deleted');

  const required = (entry: string, name: string) =>
    node('-p', `require('./dist/cjs/${entry}/index.js').${name}`).stdout;
  fs.rmSync(inside('dist/guards/marks.sql'));
  t.equal(required('guards', 'SQL'), 'SELECT $$1$$;\n');
  t.match(required('testing', 'URL'), /\/dist\/testing\/index\.js\n/);
  t.ok(fs.existsSync(inside('dist/cjs/client/two.d.ts')));
  t.notOk(fs.existsSync(inside('dist/cjs/cli')), 'CommonJS has only what the entries load');

  t.match(node('src/tools/exec.mjs', 'src/cli/main.ts').stderr, THROW, 'dist-test maps too');
  const checked = node('src/tools/check-types.mjs', 'tsconfig.json');
  matchExactly(t, checked, { status: 1, stderr: TYPE_ERROR });
});

t.test('a type error fails a build and every package, even if dist is current', async (t) => {
  const { write, npm } = smallProject(t);
  t.equal(npm('run', 'build').status, 0);
  write('src/wrong.ts', 'export const wrong: string = 1;');
  for (const command of ['run build', 'run release', 'run pack:client', 'pack']) {
    matchExactly(t, npm(...command.split(' ')), { status: 1, stderr: TYPE_ERROR }, command);
  }
});

t.test('a source that cannot be compiled is named, and nothing starts', async (t) => {
  const { write, node } = smallProject(t);
  for (const [text, stderr] of [
    ['export const = ;', /src\/wrong\.ts\(1,\d+\): error TS1/],
    ['export let count = 0;', /src\/wrong\.ts: export a constant, not the variable count/],
  ] as const) {
    write('src/wrong.ts', text);
    const failure = { status: 1, stdout: /^$/, stderr };
    matchExactly(t, node('src/tools/start.mjs'), failure);
    matchExactly(t, node('src/tools/exec.mjs', 'src/cli/main.ts'), failure);
  }
});

t.test('after an edit, only that file is compiled for the tests', async (t) => {
  const { inside, write, node } = smallProject(t);
  t.match(node('src/tools/exec.mjs', 'src/cli/main.ts').stderr, 'Error: 2');
  const writtenMs = () => fs.statSync(inside('dist-test/src/cli/main.js')).mtimeMs;
  const before = writtenMs();
  write('src/client/two.ts', SOURCES['client/two.ts'].replace('2', '3'));
  // A file that is restored from a copy has an old time.
  fs.utimesSync(inside('src/client/two.ts'), 1, 1);
  t.match(node('src/tools/exec.mjs', 'src/cli/main.ts').stderr, 'Error: 3');
  t.equal(writtenMs(), before);
});

t.test('a file that is saved while the compiler runs is compiled the next time', async (t) => {
  const { write, node } = smallProject(t);
  // The compiler's scratch directory is removed before any output is written.
  const editor = `import fs from 'node:fs';
    const { rmSync } = fs;
    fs.rmSync = (...args) => {
      fs.writeFileSync('src/client/two.ts', 'export const TWO = 3;');
      rmSync(...args);
    };`;
  write('editor.mjs', editor);
  const exec = ['src/tools/exec.mjs', 'src/cli/main.ts'];
  t.match(node('--import=./editor.mjs', ...exec).stderr, 'Error: 2');
  t.match(node(...exec).stderr, 'Error: 3');
});
