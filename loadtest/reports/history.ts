/** Reads and appends the kept benchmark reports, and writes the page that is made from them. */
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { projectFile } from '../../test/repo/paths.js';
import type { NativeRun } from '../benchmark-targets.js';
import { benchmarksPage, type Kept, PAGE_FILE } from '../benchmarks-page.js';
import type { Summary } from '../rounds/rounds.js';

const HISTORY_FILE = 'loadtest/history.jsonl';
const NATIVE_HISTORY_FILE = 'native-bench/history.jsonl';

/** Fields that are too long for the history. */
const LEFT_OUT = new Set(['seconds', 'failovers_ms']);

function readLines<Line>(name: string): Line[] {
  const file = projectFile(name);
  if (!existsSync(file)) return [];
  const lines = readFileSync(file, 'utf8').split('\n').filter(Boolean);
  return lines.map((line) => JSON.parse(line) as Line);
}

export function readHistory(): Kept[] {
  return readLines<Kept>(HISTORY_FILE);
}

/** The text of docs/BENCHMARKS.md for the runs that are kept now. */
export function currentPage(): string {
  return benchmarksPage(readHistory(), readLines<NativeRun>(NATIVE_HISTORY_FILE));
}

/** Appends a report to the history. */
export function keep(report: Summary, note: string): void {
  const fields = Object.entries(report).filter(([name]) => !LEFT_OUT.has(name));
  const line = JSON.stringify({ note, ...Object.fromEntries(fields) });
  appendFileSync(projectFile(HISTORY_FILE), `${line}\n`);
}

export function writePage(): void {
  writeFileSync(projectFile(PAGE_FILE), currentPage());
}
