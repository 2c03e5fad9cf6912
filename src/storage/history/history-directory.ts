/**
 * The `history/` directory, which retains dropped segments (by hard link) and old snapshots (by
 * rename) for the audit stream. A node never needs it to start. Files only move into it, so a
 * reader that looks in the live directories first and here second misses none.
 *
 * Each part appears and disappears by one durable rename, so a crash leaves no half of a part, and
 * no gap that is not recorded (gaps.ts). The scrub would report either as damage.
 */
import fs from 'node:fs';
import path from 'node:path';
import { messageOf } from '../../collections/error-message.js';
import { freeBytesIn } from '../free-space.js';
import { ifThere } from '../if-exists.js';
import { listSegments, segmentDirectory } from '../log/segment-files.js';
import { listSnapshots, removeSnapshot, snapshotPath } from '../snapshots/snapshot-directory.js';
import { readManifest } from '../snapshots/snapshot-files.js';
import { syncDirectory } from '../sync-directory.js';
import { listGaps, removeGap, writeGap } from './gaps.js';

const DATA = 'data.mdb';
const NOT_RENAMED: readonly unknown[] = ['EBUSY', 'EXDEV', 'ENOSPC', 'EDQUOT'];
const RECURSIVE = { recursive: true, force: true } as const;

/** Where a replay may begin. */
export interface HistoryBase {
  /** Index of the snapshot, 0 for the initial state. */
  readonly index: number;
  /** Revision of the state there. */
  readonly revision: number;
  /** Directory of the snapshot, '' for the initial state. */
  readonly directory: string;
  /** Cluster time of the state there. */
  readonly stampMs: number;
  /** A replay from here must not go beyond this index. */
  readonly lastIndex: number;
}

export interface HistoryShape {
  /** The bases after the last recorded gap, oldest first; never empty once a node has served. */
  readonly bases: readonly HistoryBase[];
  /** The oldest base of all, which may be before a gap. */
  readonly earliest: HistoryBase | undefined;
  /** Bytes that the directory takes on disk. */
  readonly bytes: number;
}

/** It is laid out like a data directory, with `snapshots/` and segments. */
export function historyDirectory(dataDirectory: string): string {
  return path.join(dataDirectory, 'history');
}

function logDirectory(dataDirectory: string): string {
  return path.join(dataDirectory, 'log');
}

/** Where a part of the history is while it is being built or deleted. */
function draftDirectory(dataDirectory: string): string {
  return path.join(historyDirectory(dataDirectory), 'draft');
}

/** Where the whole history is while it is being deleted. */
function wipedDirectory(dataDirectory: string): string {
  return `${historyDirectory(dataDirectory)}.deleting`;
}

/** At start: deletes what an interrupted change has left. A failure is only reported to `note`. */
export function removeHistoryLeftovers(dataDirectory: string, note: (text: string) => void): void {
  for (const leftover of [wipedDirectory(dataDirectory), draftDirectory(dataDirectory)]) {
    try {
      if (fs.existsSync(leftover)) fs.rmSync(leftover, RECURSIVE);
    } catch (error) {
      note(`${leftover} could not be deleted: ${messageOf(error)}`);
    }
  }
}

/**
 * Durably renames `directory`, if it exists, to `aside`. Returns the path to delete, which is
 * `directory` itself for a mount point, or on a disk that is too full for a new name.
 */
function setAside(directory: string, aside: string): string {
  fs.rmSync(aside, RECURSIVE);
  try {
    ifThere(() => fs.renameSync(directory, aside), undefined);
  } catch (error) {
    if (NOT_RENAMED.includes((error as NodeJS.ErrnoException).code)) return directory;
    throw error;
  }
  syncDirectory(path.dirname(directory));
  return aside;
}

/** Skips empty segment directories, which a crash of version 0.2.0 could leave. */
function listIfThere(directory: string): number[] {
  const firsts = ifThere(() => listSegments(directory), []);
  return firsts.filter((first) =>
    fs.existsSync(path.join(segmentDirectory(directory, first), DATA)),
  );
}

/** Every segment of history and log, ascending: its first index and its directory. */
export function historySegments(dataDirectory: string): ReadonlyMap<number, string> {
  const paths = new Map<number, string>();
  for (const directory of [logDirectory(dataDirectory), historyDirectory(dataDirectory)]) {
    for (const first of listIfThere(directory))
      paths.set(first, segmentDirectory(directory, first));
  }
  return new Map([...paths].sort(([left], [right]) => left - right));
}

/** Durably hard-links the sealed segments that lie wholly before `before` into the history. */
export function keepSegments(dataDirectory: string, before: number): void {
  const log = logDirectory(dataDirectory);
  const history = historyDirectory(dataDirectory);
  const firsts = listSegments(log);
  const dropped = firsts.filter((_, at) => (firsts[at + 1] ?? Number.POSITIVE_INFINITY) <= before);
  if (dropped.length === 0) return;
  const draft = draftDirectory(dataDirectory);
  fs.mkdirSync(history, { recursive: true });
  for (const first of dropped) {
    const directory = segmentDirectory(history, first);
    if (fs.existsSync(path.join(directory, DATA))) continue;
    for (const leftover of [draft, directory]) fs.rmSync(leftover, RECURSIVE);
    fs.mkdirSync(draft);
    fs.linkSync(path.join(segmentDirectory(log, first), DATA), path.join(draft, DATA));
    syncDirectory(draft);
    fs.renameSync(draft, directory);
  }
  syncDirectory(history);
  syncDirectory(dataDirectory);
}

/** Moves the snapshots before `index` into the history; one that is damaged is deleted. */
export function keepSnapshots(dataDirectory: string, index: number): void {
  const history = historyDirectory(dataDirectory);
  for (const older of listSnapshots(dataDirectory)) {
    if (older >= index) continue;
    const from = snapshotPath(dataDirectory, older);
    const to = snapshotPath(history, older);
    if (typeof readManifest(from) === 'string' || fs.existsSync(to)) {
      removeSnapshot(from);
      continue;
    }
    fs.mkdirSync(path.dirname(to), { recursive: true });
    syncDirectory(history);
    syncDirectory(dataDirectory);
    fs.renameSync(from, to);
    syncDirectory(path.dirname(to));
    syncDirectory(path.dirname(from));
  }
}

/**
 * The directories in which the snapshot at `index` may be: it moves from the first to the second.
 */
export function snapshotPaths(dataDirectory: string, index: number): readonly string[] {
  return [dataDirectory, historyDirectory(dataDirectory)].map((parent) =>
    snapshotPath(parent, index),
  );
}

/** True if the entries just before the segment that begins at `first` are known to be missing. */
export function isRecordedGap(dataDirectory: string, first: number): boolean {
  return listGaps(historyDirectory(dataDirectory)).includes(first);
}

/** Durably records that entries before `next` are about to go without being retained. */
export function recordGap(dataDirectory: string, next: number): void {
  const history = historyDirectory(dataDirectory);
  writeGap(history, next);
  const firsts = historySegments(dataDirectory);
  for (const older of listGaps(history)) {
    if (older < next && !firsts.has(older)) removeGap(history, older);
  }
}

/** The first index that the log has after it has dropped the segments before `before`. */
export function firstAfterDrop(dataDirectory: string, before: number): number {
  return listSegments(logDirectory(dataDirectory)).findLast((first) => first <= before) ?? 1;
}

/** The index after the last gap that has a base behind it; 0 if there is none. */
function lastGapOf(dataDirectory: string, newest: number): number {
  return listGaps(historyDirectory(dataDirectory)).findLast((next) => next <= newest + 1) ?? 0;
}

/**
 * The bases from which entries can be replayed, oldest first. A log that a fetched snapshot is
 * about to replace may end with entries that were never committed, so no replay may enter it.
 */
export function historyBases(dataDirectory: string): HistoryBase[] {
  const bases = findBases(dataDirectory);
  const gap = lastGapOf(dataDirectory, bases.at(-1)?.index ?? 0);
  const [logFirst = gap] = listIfThere(logDirectory(dataDirectory));
  return bases.map((base) => {
    const isCut = logFirst < gap && base.index + 1 < gap;
    return { ...base, lastIndex: isCut ? logFirst - 1 : Number.POSITIVE_INFINITY };
  });
}

function findBases(dataDirectory: string): Omit<HistoryBase, 'lastIndex'>[] {
  const firstIndex = [...historySegments(dataDirectory).keys()][0] ?? 1;
  const bases = firstIndex === 1 ? [{ index: 0, revision: 0, directory: '', stampMs: 0 }] : [];
  const found = [dataDirectory, historyDirectory(dataDirectory)].flatMap(listSnapshots);
  for (const index of [...new Set(found)].sort((left, right) => left - right)) {
    if (index + 1 < firstIndex) continue;
    for (const directory of snapshotPaths(dataDirectory, index)) {
      const manifest = readManifest(directory);
      if (typeof manifest === 'string') continue;
      bases.push({ index, revision: manifest.revision, directory, stampMs: manifest.stampMs });
      break;
    }
  }
  return bases;
}

export function readHistory(dataDirectory: string): HistoryShape {
  const all = historyBases(dataDirectory);
  const gap = lastGapOf(dataDirectory, all.at(-1)?.index ?? 0);
  const bases = all.filter(({ index }) => index + 1 >= gap);
  return { bases, earliest: all[0], bytes: bytesBelow(historyDirectory(dataDirectory)) };
}

/** Bytes that the files below a directory take on disk; a sparse file takes what was written. */
function bytesBelow(directory: string): number {
  let bytes = 0;
  for (const entry of ifThere(() => fs.readdirSync(directory, { withFileTypes: true }), [])) {
    const entryPath = path.join(directory, entry.name);
    if (entry.isDirectory()) bytes += bytesBelow(entryPath);
    else bytes += ifThere(() => fs.statSync(entryPath).blocks, 0) * 512;
  }
  return bytes;
}

/**
 * Drops the oldest bases and their entries until the history is at most `bytesMax` and at most the
 * free space, and at least `freeBytesMin` are free. The newest snapshot is not counted.
 */
export function trimHistory(
  dataDirectory: string,
  bytesMax: number,
  freeBytesMin = 0,
): HistoryShape {
  for (;;) {
    const shape = readHistory(dataDirectory);
    const freeBytes = freeBytesIn(fs.statfsSync(dataDirectory));
    const bound = Math.min(bytesMax, freeBytes);
    if (shape.bytes <= bound && bound > 0 && freeBytes >= freeBytesMin) return shape;
    if (bound === 0 || !dropOldest(dataDirectory, historyBases(dataDirectory))) {
      wipeHistory(dataDirectory);
      return readHistory(dataDirectory);
    }
  }
}

/**
 * Finds the first base that does not need the oldest segment, and drops the earlier bases and the
 * segments that only they needed. A segment ends after the snapshot it was sealed for, so the next
 * base may need it too. Bases are deleted last, so that an interrupted drop is detectable. Returns
 * false if nothing could be dropped.
 */
function dropOldest(dataDirectory: string, bases: readonly HistoryBase[]): boolean {
  const history = historyDirectory(dataDirectory);
  const firsts = [...historySegments(dataDirectory).keys()];
  const second = firsts[1];
  if (second === undefined) return false;
  const kept = bases.findIndex(({ index }, at) => at > 0 && second <= index + 1);
  const base = bases[kept];
  if (base === undefined) return false;
  const own = new Set(listIfThere(history));
  const dropped = firsts.filter((first, at) => {
    return own.has(first) && (firsts[at + 1] ?? Number.POSITIVE_INFINITY) <= base.index + 1;
  });
  const remove = (part: string): void =>
    fs.rmSync(setAside(part, draftDirectory(dataDirectory)), RECURSIVE);
  for (const first of dropped) remove(segmentDirectory(history, first));
  const gone = bases.slice(0, kept).filter(({ directory }) => directory.startsWith(history));
  for (const { directory } of gone) remove(directory);
  return dropped.length + gone.length > 0;
}

/** What the scrub has found: `index` is that of the first entry concerned, or 0. */
export interface HistoryFault {
  readonly file: string;
  readonly index: number;
}

/**
 * Removes the damaged parts of the history, and records the gaps that they and missing segments
 * leave. Everything that can still be replayed stays. Paths outside `history/` are ignored.
 */
export async function cutHistory(
  dataDirectory: string,
  faults: readonly HistoryFault[],
): Promise<void> {
  const history = historyDirectory(dataDirectory);
  const faultsOf = (directory: string): HistoryFault[] =>
    faults.filter(({ file }) => file === directory || path.dirname(file) === directory);
  const remove = (part: string): Promise<void> =>
    fs.promises.rm(setAside(part, draftDirectory(dataDirectory)), RECURSIVE);
  for (const first of ifThere(() => listSegments(history), [])) {
    const directory = segmentDirectory(history, first);
    const found = faultsOf(directory);
    // The scrub reports missing entries as a fault of the intact segment that follows them.
    const isGap = ({ index }: HistoryFault): boolean => index > 0 && index < first;
    if (found.some(isGap)) recordGap(dataDirectory, first);
    if (found.every(isGap)) continue;
    const next = [...historySegments(dataDirectory).keys()].find((each) => each > first);
    if (next !== undefined) recordGap(dataDirectory, next);
    await remove(directory);
  }
  const bases = new Set(historyBases(dataDirectory).map(({ directory }) => directory));
  for (const index of listSnapshots(history)) {
    const directory = snapshotPath(history, index);
    if (!bases.has(directory) || faultsOf(directory).length > 0) await remove(directory);
  }
}

/** Deletes the whole history. */
export function wipeHistory(dataDirectory: string): void {
  fs.rmSync(setAside(historyDirectory(dataDirectory), wipedDirectory(dataDirectory)), RECURSIVE);
}
