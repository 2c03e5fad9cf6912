/** Finds the files of a data directory whose records are not encrypted. It needs no key. */
import fs from 'node:fs';
import path from 'node:path';
import { PageDamage } from '../log/pages.js';
import { PageFile } from '../scrub/page-file.js';
import { hasPlainRecords } from '../tail/frames.js';
import { TAIL_FILE } from '../tail/tail-file.js';
import { ENVELOPE_HEADER_BYTES, looksEncrypted } from './cipher.js';

const DIRECTORIES = /^(log|history|snapshots|(damaged|snapshot|incoming|draft)-\d+)$/;

/** Null if the segment has no readable record. A segment is encrypted as a whole or not at all. */
function isPlainSegment(directory: string): boolean | null {
  let file: PageFile | null = null;
  try {
    file = PageFile.open(directory);
    let isPlain: boolean | null = null;
    // The header of one record may be damaged, so a second one confirms it.
    for (const item of file.walk()) {
      if (item.kind !== 'record') continue;
      if (looksEncrypted(item.value)) return false;
      if (isPlain) break;
      isPlain = true;
    }
    return isPlain ?? (file.transaction === 0 ? false : null);
  } catch (error) {
    if (error instanceof PageDamage) return null;
    throw error;
  } finally {
    file?.close();
  }
}

/** Null if it begins with zeros, as a chunk can whose write a power cut interrupted. */
function isPlainChunk(file: string): boolean | null {
  const head = new Uint8Array(ENVELOPE_HEADER_BYTES);
  const handle = fs.openSync(file, 'r');
  try {
    if (fs.readSync(handle, head) === 0) return false;
    return head.every((byte) => byte === 0) ? null : !looksEncrypted(head);
  } finally {
    fs.closeSync(handle);
  }
}

function findIn(directory: string, isAside: boolean): string[] {
  return fs.readdirSync(directory).flatMap((name) => findAt(path.join(directory, name), isAside));
}

/** `isAside`: repair put it aside, so what cannot be read there may predate the encryption. */
function findAt(location: string, isAside: boolean): string[] {
  const name = path.basename(location);
  const mayBePlain = isAside || name.startsWith('damaged-');
  try {
    if (name.startsWith('chunk-')) return (isPlainChunk(location) ?? isAside) ? [location] : [];
    if (name.startsWith('segment-')) return (isPlainSegment(location) ?? isAside) ? [location] : [];
    if (name === TAIL_FILE) return hasPlainRecords(fs.readFileSync(location)) ? [location] : [];
    return DIRECTORIES.test(name) ? findIn(location, mayBePlain) : [];
  } catch (error) {
    // A stray file or another user's directory must not keep a node from starting.
    if (!(error instanceof Error && 'syscall' in error)) throw error;
    return mayBePlain ? [location] : [];
  }
}

/** The paths of the segments, tails and chunks that may hold plain text, sorted. */
export function findPlainFiles(dataDirectory: string): string[] {
  return findIn(dataDirectory, false).sort();
}
