/**
 * Opens a log after verifying every record: checksum, chain, consecutive indexes and terms that
 * never fall. Even a bad last record is refused with LOG_CORRUPT and not truncated. LMDB commits
 * atomically, so it is no torn write and may have been acknowledged. The records that only the
 * write-ahead tail or a hidden commit has are verified in the same way, and then moved into LMDB.
 *
 * Invariant: recovery only appends to a segment, and only after the whole log has been verified.
 */
import fs from 'node:fs';
import { assert } from '../../collections/assert.js';
import { Entry, EntryKind } from '../../core/raft/message.js';
import type { OptionalKeys } from '../encryption/cipher.js';
import { findConflict } from '../tail/conflict.js';
import type { TailRecords } from '../tail/frames.js';
import { tailPath } from '../tail/tail-file.js';
import { readWriteAheadTail, type TailOwner, WriteAheadTail } from '../tail/write-ahead-tail.js';
import { Environment, findDamage } from './environment.js';
import { finishRecommit, hiddenInGap, hiddenRecords, recommit } from './hidden-commit.js';
import { corruptLog } from './log-error.js';
import { CHAIN_START, RECORD_HEADER_BYTES, RecordHeader } from './record.js';
import { listSegments, segmentDirectory } from './segment-files.js';
import { createSegment, Segment, SegmentedLog, storedBytes } from './segmented-log.js';

/** Records between two reports of progress. */
const PROGRESS_RECORDS = 4_096;

/** Where a new term starts. */
export interface TermStart {
  readonly index: number;
  readonly term: number;
}

/** The snapshot after which a log begins. */
export interface LogBase {
  readonly index: number;
  readonly term: number;
}

export interface VerifyEvents {
  /** About every PROGRESS_RECORDS records. */
  onProgress(index: number): void;
  /** Called before and after the tail is put into LMDB, so that a disk that hangs is noticed. */
  onCommitting?(isUnderWay: boolean): void;
}

export interface VerifiedLog {
  readonly log: SegmentedLog;
  readonly termStarts: TermStart[];
  /** Highest commit hint beside an entry, 0 when none. */
  readonly commitIndex: number;
  /** Every entry that changes the members. */
  readonly memberships: readonly Entry[];
}

class Verifier {
  readonly termStarts: TermStart[] = [];
  readonly memberships: Entry[] = [];
  readonly header = new RecordHeader();
  commitIndex = 0;
  term = 0;
  lastCrc = CHAIN_START;
  /** Index of the last good record; the next must follow it. */
  last: number;
  /** The chain of the first record is anchored only when nothing was dropped before it. */
  anchored: boolean;

  constructor(
    first: number,
    readonly keys: OptionalKeys,
  ) {
    this.last = first - 1;
    this.anchored = first === 1;
  }

  /** The checksum that the next record must follow; null if any will do. */
  get knownCrc(): number | null {
    return this.anchored ? this.lastCrc : null;
  }

  /** The record in `stored` if it may follow what was seen so far, else what is wrong with it. */
  check(stored: Uint8Array): Uint8Array | string {
    const record = this.header.open(this.keys, this.last + 1, stored);
    if (typeof record === 'string') return record;
    if (this.anchored && this.header.predecessorCrc !== this.lastCrc) {
      return 'does not follow the record before it';
    }
    if (this.header.term < this.term) return `has term ${this.header.term} after ${this.term}`;
    return record;
  }

  accept(record: Uint8Array): void {
    this.last += 1;
    this.anchored = true;
    this.lastCrc = this.header.crc;
    if (this.header.commitIndex > this.commitIndex) this.commitIndex = this.header.commitIndex;
    this.noteMembership(record);
    if (this.header.term === this.term) return;
    this.term = this.header.term;
    this.termStarts.push({ index: this.last, term: this.term });
  }

  /** Copies the data, because LMDB reuses its buffer. */
  private noteMembership(record: Uint8Array): void {
    const { kind, term } = this.header;
    if (kind !== EntryKind.Membership) return;
    const data = new Uint8Array(record.subarray(RECORD_HEADER_BYTES));
    this.memberships.push(new Entry(this.last, term, kind, data));
  }
}

function verifySegment(
  directory: string,
  first: number,
  verifier: Verifier,
  events: VerifyEvents,
): Segment {
  const segmentPath = segmentDirectory(directory, first);
  if (first !== verifier.last + 1) {
    throw corruptLog(segmentPath, `index ${verifier.last + 1} is missing before this segment`);
  }
  const damage = findDamage(segmentPath);
  if (damage !== null) throw corruptLog(segmentPath, damage);
  const environment = Environment.open(segmentPath);
  const segment = new Segment(first, first - 1, 0);
  const keys = environment.keys();
  for (const index of keys) {
    if (index !== verifier.last + 1)
      throw corruptLog(segmentPath, `index ${verifier.last + 1} is missing`);
    const stored = environment.get(index)!;
    const record = verifier.check(stored);
    if (typeof record === 'string') {
      throw corruptLog(segmentPath, `the record of index ${index} ${record}`);
    }
    verifier.accept(record);
    segment.last = index;
    segment.bytes += storedBytes(stored.length);
    if (index % PROGRESS_RECORDS === 0) events.onProgress(index);
  }
  environment.close();
  return segment;
}

interface Verified {
  readonly segments: Segment[];
  readonly verifier: Verifier;
}

/** For a sealed segment, its last records, which only a hidden commit has. */
type HiddenEnds = Map<Segment, Uint8Array[]>;

/**
 * Verifies all segments. A gap that ends within the snapshot is from an interrupted install; the
 * segments before it are superseded and are deleted.
 */
function verifyAll(
  directory: string,
  firsts: readonly number[],
  baseIndex: number,
  events: VerifyEvents,
  keys: OptionalKeys,
): Verified & { readonly hiddenEnds: HiddenEnds } {
  const hiddenEnds: HiddenEnds = new Map();
  let verifier = new Verifier(firsts[0]!, keys);
  const segments: Segment[] = [];
  for (const [position, first] of firsts.entries()) {
    if (first !== verifier.last + 1 && first <= baseIndex + 1) {
      for (const { first: old } of segments) Environment.delete(segmentDirectory(directory, old));
      segments.length = 0;
      verifier = new Verifier(first, keys);
    }
    const next = firsts[position + 1];
    const segment = verifySegment(directory, first, verifier, events);
    segments.push(segment);
    if (next === undefined || next <= baseIndex + 1) continue;
    const segmentPath = segmentDirectory(directory, first);
    hiddenEnds.set(segment, fillGap({ segments, verifier }, segmentPath, next));
    if (segment.last < first) throw corruptLog(segmentPath, 'the segment is empty');
  }
  return { segments, verifier, hiddenEnds };
}

/** A copy of the record that LMDB has at `index`, or null if it has none. */
function storedAt(
  directory: string,
  segments: readonly Segment[],
  index: number,
): Uint8Array | null {
  const segment = segments.findLast(({ first }) => first <= index);
  if (segment === undefined) return null;
  const environment = Environment.open(segmentDirectory(directory, segment.first));
  const stored = environment.get(index)?.slice() ?? null;
  environment.endReads();
  environment.close();
  return stored;
}

/** The records that only the tail has. Throws if it leaves a gap or contradicts LMDB. */
function onlyInTail(
  directory: string,
  found: TailRecords,
  { segments, verifier }: Verified,
): Uint8Array[] {
  const file = tailPath(directory);
  const next = verifier.last + 1;
  if (found.first > next) throw corruptLog(file, `index ${next} is missing before the tail`);
  const conflict = findConflict(found, verifier.last, (index) =>
    storedAt(directory, segments, index),
  );
  if (conflict !== null) throw corruptLog(file, conflict);
  return found.values.slice(next - found.first);
}

/** Verifies records from `file` that continue the log, and counts them into the newest segment. */
function extend(
  { segments, verifier }: Verified,
  file: string,
  values: readonly Uint8Array[],
): void {
  const segment = segments.at(-1)!;
  for (const stored of values) {
    const record = verifier.check(stored);
    if (typeof record === 'string') {
      throw corruptLog(file, `the record of index ${verifier.last + 1} ${record}`);
    }
    verifier.accept(record);
    segment.last = verifier.last;
    segment.bytes += storedBytes(stored.length);
  }
}

/** Extends the newest segment by the hidden records that are missing before `next`. */
function fillGap(verified: Verified, segmentPath: string, next: number): Uint8Array[] {
  const { last, knownCrc, keys } = verified.verifier;
  const hidden = hiddenInGap(segmentPath, last, knownCrc, next, keys);
  extend(verified, segmentPath, hidden);
  assert(hidden.length === 0 || verified.verifier.last === next - 1, 'log: a gap is filled whole');
  return hidden;
}

/** Durably stores `lacking`, the last records of the segment, of which some may be hidden. */
function store(
  directory: string,
  segment: Segment,
  lacking: readonly Uint8Array[],
  hasHidden: boolean,
): void {
  const segmentPath = segmentDirectory(directory, segment.first);
  const next = segment.last + 1 - lacking.length;
  assert(next >= segment.first, 'log: recovered records stay in their segment');
  const write = (environment: Environment): void => {
    assert(environment.get(next) === null, 'log: recovery replaces no visible record');
    for (const [at, stored] of lacking.entries()) environment.put(next + at, stored);
  };
  finishRecommit(segmentPath);
  if (lacking.length === 0) return;
  if (hasHidden) recommit(segmentPath, write);
  else {
    const environment = Environment.open(segmentPath);
    environment.commit(() => write(environment));
    environment.close();
  }
}

/**
 * Commits to the newest segment the records that only the tail or a hidden commit has. The tail
 * wins where both have an index, because it may have replaced the records of a commit that failed.
 * They are copied as they are stored, so that a plain segment gets no encrypted record.
 */
function recoverRecords(directory: string, tail: TailRecords | null, verified: Verified): void {
  const { segments, verifier } = verified;
  const segmentPath = segmentDirectory(directory, segments.at(-1)!.first);
  const before = tail === null ? [] : fillGap(verified, segmentPath, tail.first);
  const framed = tail === null ? [] : onlyInTail(directory, tail, verified);
  extend(verified, tailPath(directory), framed);
  const after = hiddenRecords(segmentPath, verifier.last, verifier.knownCrc, verifier.keys);
  extend(verified, segmentPath, after);
  const lacking = [...before, ...framed, ...after];
  store(directory, segments.at(-1)!, lacking, lacking.length > framed.length);
}

/** The term at `index`, 0 when the log does not hold it. */
function termIn(verifier: Verifier, firstIndex: number, index: number): number {
  if (index < firstIndex || index > verifier.last) return 0;
  let term = 0;
  for (const start of verifier.termStarts) if (start.index <= index) term = start.term;
  return term;
}

/**
 * Verifies and opens the log in `directory`, creating a first segment if needed. A log that ends
 * before the snapshot at `base`, or has another term there, predates its install and is reset (Raft
 * §7). Throws LogError LOG_CORRUPT.
 */
export function openSegmentedLog(
  directory: string,
  segmentBytesMax: number,
  base: LogBase | null,
  events: VerifyEvents,
  keys?: OptionalKeys,
  owner: TailOwner | null = null,
): VerifiedLog {
  fs.rmSync(`${directory}/draft`, { recursive: true, force: true });
  const baseIndex = base === null ? 0 : base.index;
  let firsts = listSegments(directory);
  if (firsts.length === 0) {
    createSegment(directory, baseIndex + 1, segmentBytesMax).close();
    firsts = [baseIndex + 1];
  }
  const { segments, verifier, hiddenEnds } = verifyAll(directory, firsts, baseIndex, events, keys);
  events.onCommitting?.(true);
  const tail = owner && readWriteAheadTail(directory, owner);
  if (typeof tail === 'string') throw corruptLog(tailPath(directory), tail);
  recoverRecords(directory, tail, { segments, verifier });
  for (const [segment, hidden] of hiddenEnds) store(directory, segment, hidden, true);
  const { lastCrc, term, termStarts, commitIndex, memberships } = verifier;
  const log = new SegmentedLog(directory, segments, lastCrc, term, segmentBytesMax, keys);
  if (owner !== null && tail !== null) {
    log.attachTail(new WriteAheadTail(directory, owner.diskId, tail));
  }
  events.onCommitting?.(false);
  const isBehind = base === null || log.firstIndex > baseIndex;
  if (isBehind || termIn(verifier, log.firstIndex, baseIndex) === base.term) {
    return { log, termStarts, commitIndex, memberships };
  }
  log.reset(baseIndex);
  return { log, termStarts: [], commitIndex: baseIndex, memberships: [] };
}
