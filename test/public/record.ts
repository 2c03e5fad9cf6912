/** Compares what is public today with a record: a text file in this directory, one fact a line. */
import { readFileSync, writeFileSync } from 'node:fs';
import type { Test } from 'tap';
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

/**
 * Asserts that `current` has exactly the lines of the record of the test `name`.
 *
 * `HOLDFAST_UPDATE_GOLDEN=1` adds new lines and never removes one. It adds nothing while a line is
 * missing, so that a rejected rename does not leave its new name in the record.
 */
export function matchRecord(
  t: Test,
  name: string,
  current: readonly string[],
  rule = 'every recorded name still exists',
): void {
  const recorded = readRecord(name);
  if (!t.strictSame(except(recorded, current), [], rule)) return;
  if (process.env['HOLDFAST_UPDATE_GOLDEN'] === '1') {
    recorded.push(...except(current, recorded));
    writeRecord(name, recorded.sort());
  }
  const update = `HOLDFAST_UPDATE_GOLDEN=1 npm test -- test/public/${name}.test.ts`;
  t.strictSame(except(current, recorded), [], `every name is recorded: ${update} adds new ones`);
}
