/**
 * Compares what is public today with a record of the last release: a text file in this directory,
 * with one fact a line.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import type { Test } from 'tap';
import { readPage } from '../docs/markdown.js';
import { projectFile } from '../repo/paths.js';

/** Returns the text of a file of the project, as it is today or as a release had it. */
export type ReadFile = (file: string) => string;

export function linesOf(text: string): string[] {
  return text.split('\n').filter(Boolean);
}

export function readRecord(name: string): string[] {
  return linesOf(readFileSync(projectFile(`test/public/${name}.txt`), 'utf8'));
}

export function writeRecord(name: string, lines: readonly string[]): void {
  writeFileSync(projectFile(`test/public/${name}.txt`), `${lines.join('\n')}\n`);
}

/** The distinct `lines` that are not among `others`. */
export function except(lines: readonly string[], others: readonly string[]): string[] {
  const excluded = new Set(others);
  return [...new Set(lines)].filter((line) => !excluded.has(line));
}

/** The changelog's first entry, from its heading on. */
function newestEntry(changelog: string): string {
  return changelog.split(/^## /m)[1] ?? '';
}

function mentions(line: string, name: string): boolean {
  const escaped = name.replace(/\W/g, '\\$&');
  return new RegExp(`(?<![\\w-])${escaped}(?![\\w-])`).test(line);
}

/**
 * The `recorded` lines that are gone, and whose removal the newest entry of the changelog does not
 * name. It names one with a code span that the line has, and that no current line has. So `close`
 * excuses nothing while any class has that method, whereas `Session.close` does.
 */
export function unannouncedRemovals(
  recorded: readonly string[],
  current: readonly string[],
  changelog: string,
): string[] {
  const removed = except(recorded, current);
  const names = [...newestEntry(changelog).matchAll(/`(?:holdfast )?([^`\n]+?)(?:\(\))?`/g)]
    .map(([, name]) => name!)
    .filter((name) => !current.some((line) => mentions(line, name)));
  return removed.filter((line) => !names.some((name) => mentions(line, name)));
}

/**
 * Asserts that `current` has the lines of the record of the test `name`, unless the changelog names
 * their removal. Unreleased names may come and go.
 *
 * Once the changelog's newest entry has a version, the record must be exact.
 * `HOLDFAST_UPDATE_GOLDEN=1` then rewrites it.
 */
export function matchRecord(
  t: Test,
  name: string,
  current: readonly string[],
  rule = 'every name of the last release exists, or the changelog names its removal',
): void {
  const changelog = readPage('CHANGELOG.md');
  if (!t.strictSame(unannouncedRemovals(readRecord(name), current, changelog), [], rule)) return;
  if (newestEntry(changelog).startsWith('Unreleased')) return;
  const lines = [...new Set(current)].sort();
  if (process.env['HOLDFAST_UPDATE_GOLDEN'] === '1') writeRecord(name, lines);
  const update = `HOLDFAST_UPDATE_GOLDEN=1 npm test -- test/public/${name}.test.ts`;
  t.strictSame(readRecord(name).sort(), lines, `the release is recorded: ${update} does that`);
}
