/**
 * What a formatter cannot hold: sizes, file headers, names, the purity of the core, and tests that
 * cannot fail or have no seed.
 *
 * Reads the syntax tree of one file and returns a line for each thing that is wrong. The core sees
 * only its arguments, so whatever differs between two nodes or two runs is refused there by name:
 * clocks, random numbers, promises, locales. The replica runs under the simulator, so it has no
 * clock and no timer of its own. Run by tidy.test.ts.
 */

import path from 'node:path';
import ts from 'typescript';

export const lineLengthMax = 100;
export const fileLinesMax = 700;

const clocksAndChance = ['Date', 'performance', 'process', 'crypto', 'globalThis'];
const timers = ['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask'];
const background = ['Promise', 'WeakRef', 'FinalizationRegistry', 'Atomics', 'SharedArrayBuffer'];
const locales = ['Intl'];

/** Names that may not stand in a directory's code, each with the reason that is told. */
const bannedNames: readonly { directory: RegExp; names: Set<string>; reason: string }[] = [
  {
    directory: /^src\/(limits\.ts$|schema\/|core\/|collections\/)/,
    names: new Set([...clocksAndChance, ...timers, ...background, ...locales, 'eval']),
    reason: 'the core sees only its arguments',
  },
  {
    directory: /^src\/replica\//,
    names: new Set([...clocksAndChance, ...timers]),
    reason: 'the replica gets its clock and its chance from a port',
  },
  {
    directory: /^src\/(wire|views)\/(?!history\/calendar\.ts$)/,
    names: new Set([...clocksAndChance, ...timers, 'Buffer', 'require']),
    reason: 'wire runs in browsers and does not know the time',
  },
];
const isPure = /^src\/(limits\.ts$|schema\/|core\/|collections\/)/;
const vagueDirectories = /^src\/(.*\/)?(utils?|helpers?|types|common|misc|shared|lib)\//;
const kebabCase = /^[a-z0-9]+(-[a-z0-9]+)*(\.[a-z]+)*$/;

function lineOf(source: ts.SourceFile, node: ts.Node): number {
  return source.getLineAndCharacterOfPosition(node.getStart(source)).line + 1;
}

function sizeProblems(file: string, lines: readonly string[]): string[] {
  const problems: string[] = [];
  lines.forEach((line, index) => {
    // Code points, since a name in a test may be written in any script.
    const length = [...line].length;
    if (length > lineLengthMax) {
      problems.push(`${file}:${index + 1} has ${length} columns, at most ${lineLengthMax}`);
    }
  });
  if (lines.length > fileLinesMax) {
    problems.push(`${file} has ${lines.length} lines, at most ${fileLinesMax}`);
  }
  return problems;
}

/** Counts the lines of text in the comment that opens a file; 0 if it opens with none. */
export function headerLines(text: string): number {
  const body = text.replace(/^#!.*\n/, '').trimStart();
  if (body.startsWith('/*')) {
    const comment = body.slice(2, Math.max(2, body.indexOf('*/')));
    return comment.split('\n').filter((line) => line.replace(/[*\s]/g, '') !== '').length;
  }
  const first = body.split('\n').findIndex((line) => !line.startsWith('//'));
  return first < 0 ? body.split('\n').length : first;
}

function headerProblems(file: string, text: string): string[] {
  return headerLines(text) > 0 ? [] : [`${file}:1 opens with 0 lines of comment, wanted a header`];
}

function nameProblems(file: string): string[] {
  const problems: string[] = [];
  if (!kebabCase.test(path.basename(file))) problems.push(`${file} is not named in kebab-case`);
  if (vagueDirectories.test(file))
    problems.push(`${file} is in a folder named by kind, not by topic`);
  return problems;
}

/** Whether an identifier refers to something: a property's key or a member's own name does not. */
function isUse(node: ts.Identifier): boolean {
  const { parent } = node;
  const isOwnName = 'name' in parent && parent.name === node;
  return !isOwnName || ts.isShorthandPropertyAssignment(parent);
}

/** Math.random, in any form: Math stands only before the name of another function of it. */
function isChance(node: ts.Node): boolean {
  if (!ts.isIdentifier(node) || node.text !== 'Math' || !isUse(node)) return false;
  const { parent } = node;
  const isAccess = ts.isPropertyAccessExpression(parent) && parent.expression === node;
  return !isAccess || parent.name.text === 'random';
}

function isLocale(node: ts.Node): boolean {
  return ts.isIdentifier(node) && /^(toLocale|localeCompare$)/.test(node.text);
}

function isAsync(node: ts.Node): boolean {
  if (ts.isAwaitExpression(node)) return true;
  if (ts.isForOfStatement(node) && node.awaitModifier !== undefined) return true;
  if (!ts.canHaveModifiers(node)) return false;
  return ts.getModifiers(node)?.some(({ kind }) => kind === ts.SyntaxKind.AsyncKeyword) ?? false;
}

function purityProblems(file: string, source: ts.SourceFile): string[] {
  const problems: string[] = [];
  const bans = bannedNames.filter(({ directory }) => directory.test(file));
  if (bans.length === 0) return problems;
  const complain = (node: ts.Node, what: string): void => {
    problems.push(`${file}:${lineOf(source, node)} ${what}`);
  };
  const visit = (node: ts.Node): void => {
    if (ts.isIdentifier(node) && isUse(node)) {
      const ban = bans.find(({ names }) => names.has(node.text));
      if (ban !== undefined) complain(node, `uses ${node.text}: ${ban.reason}`);
    }
    if (isChance(node)) complain(node, 'draws a random number');
    if (isPure.test(file) && isLocale(node)) complain(node, 'depends on the locale');
    if (isPure.test(file) && isAsync(node)) complain(node, 'is asynchronous');
    ts.forEachChild(node, visit);
  };
  visit(source);
  return problems;
}

function commentProblems(file: string, lines: readonly string[]): string[] {
  const problems: string[] = [];
  lines.forEach((line, index) => {
    const isSilencer = /\/[/*]\s*@ts-(ignore|nocheck)/.test(line);
    const isBareExpectation = /\/[/*]\s*@ts-expect-error\s*(\*\/)?$/.test(line);
    if (isSilencer || isBareExpectation) {
      problems.push(`${file}:${index + 1} silences the compiler without a reason`);
    }
  });
  return problems;
}

/** tap assertions that ignore whatever their pattern, the second argument, does not mention. */
const partialMatchers = /^(match|matchStrict|has|hasStrict|throws|rejects|resolveMatch)$/;

/** Whether a pattern is or contains `[]` or `{}`, which match every array or object. */
function hasEmptyPattern(node: ts.Node): boolean {
  if (ts.isArrayLiteralExpression(node)) {
    return node.elements.length === 0 || node.elements.some(hasEmptyPattern);
  }
  if (ts.isObjectLiteralExpression(node)) {
    return node.properties.length === 0 || node.properties.some(hasEmptyPattern);
  }
  if (ts.isPropertyAssignment(node)) return hasEmptyPattern(node.initializer);
  const isWrapped = ts.isAsExpression(node) || ts.isParenthesizedExpression(node);
  return isWrapped && hasEmptyPattern(node.expression);
}

const looseMatchers = /^(match|matchStrict|matchOnly|resolveMatch)$/;

function isObjectPattern(node: ts.Node): boolean {
  const isWrapped = ts.isAsExpression(node) || ts.isParenthesizedExpression(node);
  if (isWrapped) return isObjectPattern(node.expression);
  return ts.isObjectLiteralExpression(node) || ts.isArrayLiteralExpression(node);
}

/** tap takes a string in the place of the expected error as the name of the assertion. */
function acceptsAnyError(expected: ts.Node | undefined): boolean {
  if (expected === undefined) return true;
  if (ts.isIdentifier(expected)) return ['Error', 'undefined'].includes(expected.text);
  return ts.isStringLiteralLike(expected) || ts.isTemplateExpression(expected);
}

/** Suites that run no real cluster, so that a seed can decide all of their inputs. */
const isSeededSuite = /^test\/(unit|docs|paper|golden|model|sim|conformance)\//;
const seededFastCheck = 'test/repo/fast-check.ts';

function isMathRandom(node: ts.Node): boolean {
  return ts.isPropertyAccessExpression(node) && isChance(node.expression);
}

function testProblemOf(file: string, node: ts.Node): string | undefined {
  if (ts.isImportDeclaration(node) && file !== seededFastCheck) {
    const isDirect = (node.moduleSpecifier as ts.StringLiteral).text === 'fast-check';
    if (isDirect) return `imports fast-check without a seed: import ${seededFastCheck}`;
  }
  if (isSeededSuite.test(file) && ts.isCallExpression(node) && isMathRandom(node.expression)) {
    return 'draws an unseeded random number: use Prng with TEST_SEED of test/repo/seed.ts';
  }
  if (!ts.isCallExpression(node) || !ts.isPropertyAccessExpression(node.expression)) return;
  const method = node.expression.name.text;
  if (method === 'only') return 'runs one test only';
  const pattern = node.arguments[1];
  if (partialMatchers.test(method) && pattern !== undefined && hasEmptyPattern(pattern)) {
    return 'has [] or {} in a pattern, which matches anything: use strictSame or matchExactly';
  }
  if (looseMatchers.test(method) && pattern !== undefined && isObjectPattern(pattern)) {
    return 'matches the strings of an object by substring: use matchExactly';
  }
  if (/^(throws|rejects)$/.test(method) && acceptsAnyError(pattern)) {
    return 'accepts any error: name the expected one by its code, class or message';
  }
  return undefined;
}

function testProblems(file: string, source: ts.SourceFile): string[] {
  const problems: string[] = [];
  const visit = (node: ts.Node): void => {
    const problem = testProblemOf(file, node);
    if (problem !== undefined) problems.push(`${file}:${lineOf(source, node)} ${problem}`);
    ts.forEachChild(node, visit);
  };
  visit(source);
  return problems;
}

/** Checks one file, named relative to the project's root. Returns a line for each problem. */
export function tidy(file: string, text: string): string[] {
  const lines = text.replace(/\n$/, '').split('\n');
  const source = ts.createSourceFile(file, text, ts.ScriptTarget.Latest, true);
  const problems = [...sizeProblems(file, lines), ...commentProblems(file, lines)];
  problems.push(...nameProblems(file));
  if (file.startsWith('src/')) problems.push(...headerProblems(file, text));
  if (file.startsWith('src/')) problems.push(...purityProblems(file, source));
  if (file.startsWith('test/')) problems.push(...testProblems(file, source));
  return problems;
}

/** Lines that let `any` in. One border in the whole product may, in one file. */
export function anyBorders(text: string): number {
  return text.match(/biome-ignore(-all)? lint\/suspicious\/noExplicitAny/g)?.length ?? 0;
}
