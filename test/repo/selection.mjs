/** Turns the runner's arguments into checks and test files. */

import fs from 'node:fs';
import path from 'node:path';
import { listFiles, root } from '../../src/tools/project.mjs';
import { isExhaustive } from './exhaustive.mjs';

const tsc = 'node_modules/typescript/bin/tsc';
const biome = 'node_modules/@biomejs/biome/bin/biome';
const biomeWords = ['--config-path=test/repo/lint.json', '--error-on-warnings', '--colors=off'];

/** The steps that are not tests: each is a script and its arguments, and counts as one. */
const CHECKS = [
  { name: 'build', words: ['src/tools/prepare.mjs'] },
  { name: 'types', words: [tsc, '-p', 'tsconfig.json', '--pretty', 'false'] },
  { name: 'types-core', words: [tsc, '-p', 'src/core/tsconfig.json', '--pretty', 'false'] },
  { name: 'types-tools', words: [tsc, '-p', 'src/tools/tsconfig.json', '--pretty', 'false'] },
  { name: 'lint', words: [biome, 'check', ...biomeWords, '--max-diagnostics=50', '.'] },
];

/**
 * The directories of test/ and test/cluster/acceptance, those with the longest files first.
 * A suite with fewer files than `least` fails, so that tests cannot vanish unnoticed. `npm test`
 * leaves out those that are `isExtra`, and the files of exhaustive.mjs.
 */
const SUITES = [
  { name: 'guards', least: 1, isExtra: true },
  { name: 'integration', least: 31, isExtra: true },
  { name: 'acceptance', least: 10, isExtra: true },
  { name: 'drills', least: 4, isExtra: true },
  { name: 'cluster', least: 38 },
  { name: 'sim', least: 16 },
  { name: 'paper', least: 15 },
  { name: 'model', least: 6 },
  { name: 'repo', least: 8 },
  { name: 'docs', least: 5 },
  { name: 'golden', least: 1 },
  { name: 'public', least: 1 },
  { name: 'unit', least: 175 },
];

/**
 * `surface`: the tests of HTTP, the command line and the packages, which CI repeats on Node 20.
 * They include every test of uWebSockets.js, which has no binary for a later version.
 * CI forces I/O threads on in that run, so they also include the tests of tenants and of TLS.
 */
const SURFACE = [
  /^test\/cluster\/(acceptance\/(npm-start|http)|http\/|streams\/(http-streams|stalled))/,
  /^test\/cluster\/(cli\/(commands|lock|shutdown|unreachable|dev|readme)|start-cluster)/,
  /^test\/integration\/(http\/(?!generated)|package\/(consumers|release))/,
  /^test\/cluster\/(security\/(matrix|tenants)|tls\/(secured|rotation)|io-threads)/,
  /^test\/unit\/(cli|gateway|ops\/(audit|drills|duration|local-cluster|verify))/,
];

export function suiteOf(file) {
  return file.startsWith('test/cluster/acceptance/') ? 'acceptance' : file.split('/')[1];
}

function testFilesBelow(directory) {
  return listFiles([directory]).filter((file) => file.endsWith('.test.ts'));
}

function add(selection, word) {
  const check = CHECKS.find(({ name }) => name === word);
  const suite = SUITES.find(({ name }) => name === word);
  const file = path.relative(root, path.resolve(word));
  if (check !== undefined) {
    selection.checks.push(check);
  } else if (suite !== undefined) {
    const files = testFilesBelow('test').filter((each) => suiteOf(each) === word);
    if (files.length < suite.least) {
      throw new Error(
        `the suite ${word} has ${files.length} test files, wanted ${suite.least} or more`,
      );
    }
    selection.files.push(...files);
  } else if (word === 'surface') {
    const isSurface = (each) => SURFACE.some((pattern) => pattern.test(each));
    selection.files.push(...testFilesBelow('test').filter(isSurface));
  } else if (word === 'exhaustive') {
    selection.files.push(...testFilesBelow('test').filter(isExhaustive));
  } else if (!fs.existsSync(path.join(root, file))) {
    throw new Error(`there is no check, suite or file ${word}`);
  } else {
    const files = file.endsWith('.ts') ? [file] : testFilesBelow(file);
    if (files.length === 0) throw new Error(`there is no test below ${word}`);
    selection.files.push(...files);
  }
}

/** `{ checks, files }`, the files in the order in which to start them. Throws for a wrong word. */
export function select(words, isFull = false) {
  const defaults = [...CHECKS, ...SUITES.filter(({ isExtra }) => !isExtra)].map(({ name }) => name);
  const selection = { checks: [], files: [] };
  for (const word of words.length > 0 ? words : defaults) add(selection, word);
  if (words.length === 0 && !isFull) {
    selection.files = selection.files.filter((file) => !isExhaustive(file));
  }
  const rank = (file) => SUITES.findIndex(({ name }) => name === suiteOf(file));
  const files = [...new Set(selection.files)].sort((left, right) => rank(left) - rank(right));
  return { checks: selection.checks, files };
}
