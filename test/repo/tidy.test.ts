/** The product is tidy, and each rule of tidiness refuses a planted violation. */

import { readFileSync } from 'node:fs';
import t from 'tap';
import { matchExactly } from './match-exactly.js';
import { filesBelow, projectFile } from './paths.js';
import { anyBorders, fileLinesMax, headerLines, tidy } from './tidy.js';

const files = ['src', 'test', 'loadtest']
  .flatMap(filesBelow)
  .filter((file) => /\.(ts|mjs)$/.test(file));

function read(file: string): string {
  return readFileSync(projectFile(file), 'utf8');
}

t.test('every file keeps to the limits of size, names, headers and purity', async (t) => {
  t.ok(files.length > 0, 'there is something to check');
  t.strictSame(
    files.flatMap((file) => tidy(file, read(file))),
    [],
  );
});

t.test('any enters by one file at most', async (t) => {
  const borders = files.filter((file) => file.startsWith('src/') && anyBorders(read(file)) > 0);
  t.ok(borders.length <= 1, 'one border', { borders });
});

t.test('versions are exact and the lock file has no addresses to download from', async (t) => {
  const manifest = JSON.parse(read('package.json'));
  for (const kind of ['dependencies', 'optionalDependencies', 'devDependencies']) {
    for (const [name, version] of Object.entries<string>(manifest[kind])) {
      t.match(version, /^(npm:@?[^@]+@)?\d+\.\d+\.\d+[-.\w]*$/, `${name} has an exact version`);
    }
  }
  t.notMatch(read('package-lock.json'), /"resolved": "http/);
});

t.test('src imports every runtime dependency', async (t) => {
  const { dependencies, optionalDependencies } = JSON.parse(read('package.json'));
  const sources = files
    .filter((file) => /^src\/.*\.ts$/.test(file))
    .map(read)
    .join('');
  const names = Object.keys({ ...dependencies, ...optionalDependencies });
  t.strictSame(
    names.filter((name) => !sources.includes(`'${name}'`) && !sources.includes(`from '${name}/`)),
    [],
  );
});

const header = '/**\n * One.\n * Two.\n * Three.\n */\n';

/** Text planted in a file, and what must be said about it. */
const planted: [rule: string, file: string, text: string, complaint: RegExp][] = [
  ['a long line', 'src/net/a.ts', `${header}// ${'x'.repeat(98)}\n`, /101 columns/],
  ['a long file', 'src/net/a.ts', header + '\n'.repeat(fileLinesMax), /lines, at most 700/],
  ['no header', 'src/net/a.ts', 'export const a = 1;\n', /opens with 0 lines/],
  ['a name in another case', 'src/net/tcpServer.ts', header, /kebab-case/],
  ['a folder named by kind', 'src/net/utils/a.ts', header, /by kind/],
  ['a silenced compiler', 'src/net/a.ts', `${header}// @ts-${'ignore'}\n`, /silences/],
  ['a focused test', 'test/unit/a.test.ts', "t.only('a', () => {});\n", /one test only/],
  ['an empty array as a pattern', 'test/cluster/a.test.ts', 't.match(a, []);', /matches anything/],
  ['an empty object as a pattern', 'test/unit/a.test.ts', 't.has(a, {});', /matches anything/],
  ['a nested empty array', 'test/unit/a.ts', 't.match(a, [{ b: [] }]);', /matches anything/],
  ['a cast empty array', 'test/unit/a.ts', 't.hasStrict(a, [] as B[]);', /matches anything/],
  ['an empty array in an error', 'test/unit/a.ts', 't.throws(a, { b: [] });', /matches anything/],
  ['a loose object pattern', 'test/unit/a.ts', "t.match(a, { b: 'c' });", /by substring/],
  ['no expected error', 'test/unit/a.ts', 't.throws(a);', /any error/],
  ['a name in place of an error', 'test/unit/a.ts', "t.rejects(a, 'fails');", /any error/],
  ['unseeded fast-check', 'test/cluster/a.ts', "import fc from 'fast-check';", /without a seed/],
  ['an unseeded number', 'test/unit/a.test.ts', 'const a = Math.random();', /unseeded/],
];

/** Code that differs between two nodes or two runs, planted in the core. */
const impure = [
  'const a = Date.now();',
  'const a = Math.random();',
  'const { random } = Math;',
  'const a = Promise.resolve();',
  'let a: Promise<void>;',
  'async function a() {}',
  'class A { async a() {} }',
  'const a = async () => {};',
  'async function a() { await b; }',
  'async function a() { for await (const c of b) {} }',
  'const a = new Intl.Collator();',
  "const a = 'b'.localeCompare('c');",
  'const a = (1).toLocaleString();',
  'setTimeout(b, 1);',
  'const a = { performance };',
  'const a = globalThis;',
];

t.test('a planted violation of each rule is found', async (t) => {
  for (const [rule, file, text, complaint] of planted) {
    matchExactly(t, tidy(file, text), [complaint], rule);
  }
  for (const code of impure) {
    for (const file of ['src/core/locks/a.ts', 'src/core/raft/a.ts', 'src/collections/a.ts']) {
      t.not(tidy(file, `${header}${code}\n`).length, 0, `${file}: ${code}`);
    }
    t.strictSame(tidy('src/server/a.ts', `${header}${code}\n`), [], `server may: ${code}`);
  }
  t.not(tidy('src/replica/a.ts', `${header}const a = Date.now();\n`).length, 0);
  t.not(tidy('src/wire/a.ts', `${header}const a = Buffer.alloc(1);\n`).length, 0);
});

t.test('an empty array is allowed where it is compared exactly', async (t) => {
  const code = 't.strictSame(a, []); matchExactly(t, a, { b: [] }); t.has(c([]), { d: e({}) });';
  t.strictSame(tidy('test/unit/a.test.ts', code), []);
});

t.test('a name that only looks like a banned one is left alone', async (t) => {
  const code =
    'class A { process(date: number) { return this.performance + this.random + Math.max(date); } }';
  t.strictSame(tidy('src/core/raft/a.ts', `${header}${code}\n`), []);
  t.equal(headerLines('#!/usr/bin/env node\n// a\n// b\n// c\nexport {};\n'), 3);
});
