/**
 * Records where the history lacks entries for a known reason: a fetched snapshot, a failed write or
 * a repair. An empty file `history/gap-N` says that entries before index N may be missing, so the
 * scrub does not take that for damage. It is written before the entries go.
 */
import fs from 'node:fs';
import path from 'node:path';
import { ifThere } from '../if-exists.js';
import { syncDirectory, writeSynced } from '../sync-directory.js';

const PATTERN = /^gap-(\d{1,16})$/;

/** The index after each recorded gap, ascending. */
export function listGaps(history: string): number[] {
  const names = ifThere(() => fs.readdirSync(history), []);
  const found = names.flatMap((name) => PATTERN.exec(name)?.[1] ?? []);
  return found.map(Number).sort((left, right) => left - right);
}

export function writeGap(history: string, next: number): void {
  fs.mkdirSync(history, { recursive: true });
  writeSynced(path.join(history, `gap-${next}`), new Uint8Array(0));
  syncDirectory(history);
  syncDirectory(path.dirname(history));
}

export function removeGap(history: string, next: number): void {
  fs.rmSync(path.join(history, `gap-${next}`), { force: true });
}
