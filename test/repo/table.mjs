/** Reads test/tiers.txt, the table that says where and how each test runs. */

import fs from 'node:fs';
import path from 'node:path';
import { listFiles, readJson, root } from '../../src/tools/project.mjs';
import { CHECKS } from './checks.mjs';
import { PROGRAMS } from './programs.mjs';

export const TABLE_FILE = 'test/tiers.txt';

const TIER = /^(quick|gate|long:[a-z0-9-]+)$/;
/** A row with one of these options repeats tests that also have a row without them. */
const REPEATS = ['node20', 'threads', 'full'];
const OPTIONS = ['alone', 'registry', 'uws', ...REPEATS];
/** `dist` is the built package. Everything else that a row can need is a program. */
const NEEDS = ['dist', ...Object.keys(PROGRAMS)];
/** These scripts run a program under test/ that is not a long command. */
const OTHER_SCRIPTS = /test\/(repo\/run\.mjs|docs\/generate\/)/;

const LOOKS_LIKE_A_TEST = /\.(test|spec|accept)\.[cm]?[jt]s$/;

function wordsOf(text) {
  return text.split(' ').filter(Boolean);
}

function kindOf(name) {
  if (name.startsWith('npm run ')) return 'command';
  return name.startsWith('check ') ? 'check' : 'files';
}

function parseRow(line, isShort) {
  const cells = line.split('|').map((cell) => cell.trim());
  const [text = '', tier = '', seconds = '', options = '', needs = ''] = cells;
  const name = wordsOf(text.replace(/\{(.*?),(.*?)\}/g, isShort ? '$2' : '$1')).join(' ');
  const row = {
    name,
    kind: kindOf(name),
    tier,
    seconds: Number(seconds),
    options: wordsOf(options),
    needs: wordsOf(needs),
  };
  const demand = (isRight, problem) => {
    if (!isRight) throw new Error(`${TABLE_FILE}: ${name}: ${problem}`);
  };
  demand(cells.length <= 5, `the row has ${cells.length} columns; the table has 5`);
  demand(TIER.test(tier), `the tier is "${tier}"; it must be quick, gate or long:GROUP`);
  demand(row.seconds >= 0, `the seconds are "${seconds}"; they must be a number`);
  const isPath = row.kind === 'files' && /^test\/|\.ts$/.test(name);
  demand(!isPath, 'write a file without test/ and without its suffix');
  const [, , , separator = '--'] = wordsOf(name);
  demand(row.kind !== 'command' || separator === '--', 'put -- before the flags of a script');
  for (const option of row.options) {
    demand(tier !== 'quick' || option === 'alone', `a quick test cannot have the option ${option}`);
    demand(OPTIONS.includes(option), `${option} is not one of the options ${OPTIONS.join(', ')}`);
  }
  for (const need of row.needs) {
    demand(NEEDS.includes(need), `test/repo/programs.mjs has no program ${need}`);
    demand(tier !== 'quick' || need === 'dist', `a quick test needs only Node, but not ${need}`);
  }
  return { ...row, isRepeat: row.options.some((option) => REPEATS.includes(option)) };
}

/** The rows of a table. Of `{A,B}` they have A, or B if `isShort`. Throws for a malformed row. */
export function parseTable(text, isShort = false) {
  const lines = text.split('\n').filter((line) => !/^\s*(#|$)/.test(line));
  return lines.map((line) => parseRow(line, isShort)).filter(({ name }) => name !== '');
}

export function readTable(isShort = false) {
  return parseTable(fs.readFileSync(path.join(root, TABLE_FILE), 'utf8'), isShort);
}

export function isTestFile(file) {
  return /^test\/.*\.(test|accept)\.ts$/.test(file);
}

/** Whether a row names this file, as `unit/wire/frames` or by a directory such as `unit/wire/`. */
export function covers(row, file) {
  if (row.kind !== 'files') return false;
  if (!file.startsWith(row.name, 'test/'.length)) return false;
  const rest = file.slice('test/'.length + row.name.length);
  return row.name.endsWith('/') || rest === '.test.ts' || rest === '.accept.ts';
}

/** The row that gives a file its tier: the most specific one that is not a repeat. */
export function rowOf(rows, file) {
  const found = rows.filter((row) => !row.isRepeat && covers(row, file));
  return found.sort((left, right) => right.name.length - left.name.length)[0];
}

/** The names of the groups of the long tier, in the order of their first rows. */
export function groupsOf(rows) {
  return [...new Set(rows.map(({ tier }) => tier.split(':')[1]).filter(Boolean))];
}

/** The package script of a command's row. */
export function scriptOf(row) {
  return wordsOf(row.name)[2];
}

function rowProblems(rows, testFiles, scripts) {
  const problems = [];
  const seen = new Set();
  for (const row of rows) {
    const key = [row.name, ...row.options.filter((option) => REPEATS.includes(option))].join(' ');
    if (seen.has(key)) problems.push(`${key} has two rows`);
    seen.add(key);
    const exists = {
      files: () => testFiles.some((file) => covers(row, file)),
      check: () => Object.hasOwn(CHECKS, row.name.slice('check '.length)),
      command: () => Object.hasOwn(scripts, scriptOf(row)),
    };
    const isDirectory = testFiles.some((file) => file.startsWith(`test/${row.name}/`));
    const hint = isDirectory ? '; end a directory with /' : '';
    if (!exists[row.kind]()) problems.push(`${row.name} has a row, but does not exist${hint}`);
  }
  return problems;
}

function untieredCommands(rows, files, scripts) {
  const inTable = rows.filter((row) => row.kind === 'command').map(scriptOf);
  const untiered = Object.entries(scripts)
    .filter(([, line]) => / test\/\S+\.(ts|mjs)/.test(line) && !OTHER_SCRIPTS.test(line))
    .filter(([name]) => !inTable.includes(name))
    .map(([name]) => `npm run ${name}`);
  const unscripted = files
    .filter((file) => file.startsWith('test/') && file.endsWith('/main.ts'))
    .filter((file) => !Object.values(scripts).some((line) => line.includes(file)));
  return [...untiered, ...unscripted];
}

/**
 * What the table and the project disagree on, a sentence each: tests, checks and long commands
 * that would never run, and rows that name nothing.
 */
export function tableProblems(
  rows,
  files = listFiles(['src', 'test', 'loadtest', 'native-bench']),
  scripts = readJson('package.json').scripts,
) {
  const testFiles = files.filter(isTestFile);
  const checks = Object.keys(CHECKS).map((name) => `check ${name}`);
  const untiered = [
    ...testFiles.filter((file) => rowOf(rows, file) === undefined),
    ...checks.filter((check) => !rows.some(({ name }) => name === check)),
    ...untieredCommands(rows, files, scripts),
  ];
  const strays = files.filter((file) => LOOKS_LIKE_A_TEST.test(file) && !isTestFile(file));
  return [
    ...strays.map((file) => `${file} would never run; a test is a .test.ts file below test/`),
    ...untiered.map((name) => `${name} is in no tier; give it a row in ${TABLE_FILE}`),
    ...rowProblems(rows, testFiles, scripts),
  ];
}
