/**
 * Reads a commit that LMDB does not show because its meta page has too low a number.
 *
 * Either the number is damaged, and the commit may have been acknowledged, or the commit failed at
 * its last write (see meta-page.ts). Ignoring it could lose a vote or an entry in the first case,
 * and refusing it would make a passing disk error permanent in the second. Keeping its contents is
 * right in both, because a node may always have stored more than it acknowledged.
 *
 * Invariant: a hidden commit only adds to what is visible. A later attempt may have overwritten the
 * pages of a failed commit, so whatever does not verify is left out, and is not damage.
 */
import fs from 'node:fs';
import path from 'node:path';
import type { OptionalKeys } from '../encryption/cipher.js';
import { PageFile } from '../scrub/page-file.js';
import { syncDirectory } from '../sync-directory.js';
import { dataFile, Environment } from './environment.js';
import { RecordHeader } from './record.js';
import { decodeState, type StateRecord } from './state-record.js';

/** Copies of the hidden commit's values with consecutive keys, from the key `from` on. */
function hiddenValues(directory: string, from: number): Uint8Array[] {
  const values: Uint8Array[] = [];
  const file = PageFile.open(directory);
  try {
    if (!file.selectHidden()) return values;
    for (const item of file.walk(from)) {
      if (item.kind === 'damage' || item.key !== from + values.length) break;
      values.push(item.value.slice());
    }
    return values;
  } finally {
    file.close();
  }
}

/**
 * The stored records of a segment's hidden commit that continue a log which ends at `lastIndex`.
 * `lastCrc` is the checksum there, or null if it is unknown. The segment has passed findDamage.
 */
export function hiddenRecords(
  segment: string,
  lastIndex: number,
  lastCrc: number | null,
  keys: OptionalKeys,
): Uint8Array[] {
  const header = new RecordHeader();
  const records: Uint8Array[] = [];
  let crc = lastCrc;
  for (const stored of hiddenValues(segment, lastIndex + 1)) {
    if (typeof header.open(keys, lastIndex + 1 + records.length, stored) === 'string') break;
    if (crc !== null && header.predecessorCrc !== crc) break;
    crc = header.crc;
    records.push(stored);
  }
  return records;
}

/**
 * The hidden records that fill the whole gap between `lastIndex` and the tail or segment that
 * begins at `nextIndex`; otherwise none. The caller must verify that what follows continues them.
 *
 * Invariant: no hidden record takes the place of a visible one or of one in the tail.
 *
 *     LMDB   hidden   tail
 *     1 2    3 4      5       A lap begins only after a commit, so 3 and 4 were durable. They stay.
 *     1 2    3 4      3'      There is no gap. The commit failed, and 3' may be acknowledged.
 *     1 2    3        5       Entry 4 is lost, and the log is refused.
 */
export function hiddenInGap(
  segment: string,
  lastIndex: number,
  lastCrc: number | null,
  nextIndex: number,
  keys: OptionalKeys,
): Uint8Array[] {
  const missing = nextIndex - lastIndex - 1;
  if (missing <= 0) return [];
  const records = hiddenRecords(segment, lastIndex, lastCrc, keys);
  return records.length < missing ? [] : records.slice(0, missing);
}

/** True if `next` has something that a save adds to `state`. No save takes any of these back. */
function isLater(next: StateRecord, state: StateRecord): boolean {
  if (next.term !== state.term) return next.term > state.term;
  const fields = ['votedFor', 'bootstrapRecord', 'isEncrypted', 'hasTail'] as const;
  return fields.some((field) => next[field] && !state[field]);
}

/** The record of a hidden commit in `state/`, if it is later than the `visible` one, or null. */
export function hiddenState(stateDirectory: string, visible: StateRecord): StateRecord | null {
  const [bytes] = hiddenValues(stateDirectory, 0);
  if (bytes === undefined) return null;
  const state = decodeState(bytes);
  return typeof state !== 'string' && isLater(state, visible) ? state : null;
}

function copyDirectoryOf(directory: string): string {
  return path.join(directory, 'recovering');
}

/**
 * Stores what a hidden commit had, in a closed environment. LMDB takes the pages of that commit for
 * free ones, so a crash within a new commit could destroy them. The commit is therefore made in a
 * copy, which then replaces the file.
 */
export function recommit(directory: string, write: (environment: Environment) => void): void {
  const copy = copyDirectoryOf(directory);
  fs.mkdirSync(copy);
  fs.copyFileSync(dataFile(directory), dataFile(copy));
  const environment = Environment.open(copy);
  // The commit syncs the whole file.
  environment.commit(() => write(environment));
  environment.close();
  fs.renameSync(dataFile(copy), dataFile(directory));
  finishRecommit(directory);
}

/** Call it at each start. A killed `recommit` may have left a copy, or an unsynced rename. */
export function finishRecommit(directory: string): void {
  const copy = copyDirectoryOf(directory);
  if (!fs.existsSync(copy)) return;
  syncDirectory(directory);
  fs.rmSync(copy, { recursive: true });
}
