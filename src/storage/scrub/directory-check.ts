/**
 * Checks a closed data directory as a whole: identity, log, history, snapshots and the replayed
 * state. It only reads, does not use LMDB, and continues after a fault.
 */

import fs from 'node:fs';
import { hexOf } from '../../collections/bytes.js';
import type { OptionalKeys } from '../encryption/cipher.js';
import { isRecordedGap } from '../history/history-directory.js';
import { hiddenInGap, hiddenRecords } from '../log/hidden-commit.js';
import type { OnProgress } from '../progress.js';
import { tailPath } from '../tail/tail-file.js';
import { FaultKind, type ScrubFault } from './fault.js';
import {
  listHistory,
  listLog,
  listStates,
  logDirectory,
  type SegmentPath,
  type SnapshotPath,
} from './paths.js';
import { type ReplayReport, replayDirectory } from './replay-check.js';
import {
  type ChainPoint,
  CRC_UNKNOWN,
  checkSegment,
  describeMissing,
  INITIAL_POINT,
  RecordChain,
} from './segment-check.js';
import { checkSnapshot } from './snapshot-check.js';
import { type Identity, readIdentity, statePath } from './state-check.js';
import { type StoredRecord, tailConflict, tailRecordsAfter } from './tail-records.js';

/** Faults beyond this many are only counted. */
export const FAULTS_REPORTED_MAX = 64;

export interface DirectoryCheckOptions {
  /** Replays up to this index; absent: to the end of the log. */
  readonly at?: number;
  /** The keys of an encrypted directory, which without them looks damaged. */
  readonly keys?: OptionalKeys;
  readonly onProgress?: OnProgress;
}

/** The range of records in the log or the history. */
export interface ChainReport {
  /** First index, 0 where there is none. */
  readonly first: number;
  readonly last: number;
  readonly segments: number;
}

export interface DirectoryReport {
  readonly identity: Identity;
  readonly log: ChainReport;
  readonly history: ChainReport;
  /** Indexes of the intact snapshots, ascending. */
  readonly snapshots: readonly number[];
  readonly bytes: number;
  /** Highest index that this directory knows to be committed. */
  readonly committedIndex: number;
  /** The state at the end, null where none can be built. */
  readonly replay: ReplayReport | null;
  readonly faults: readonly ScrubFault[];
  /** Faults that are not in `faults`. */
  readonly faultsLeftOut: number;
  /** Findings that are unusual but harmless. */
  readonly remarks: readonly string[];
}

class DirectoryCheck {
  readonly faults: ScrubFault[] = [];
  readonly remarks: string[] = [];
  faultsLeftOut = 0;
  bytes = 0;
  committedIndex = 0;
  readonly snapshots: SnapshotPath[] = [];
  /** Highest index of a snapshot that a node would start from, 0 for none. */
  startIndex = 0;
  /** By a segment's directory: the hidden records between its end and whatever follows it. */
  readonly hidden = new Map<string, StoredRecord[]>();

  constructor(private readonly options: DirectoryCheckOptions) {}

  fault(kind: ScrubFault['kind'], file: string, index: number, found: string): void {
    if (this.faults.length < FAULTS_REPORTED_MAX) this.faults.push({ kind, file, index, found });
    else this.faultsLeftOut += 1;
  }

  /** Runs a check to its end, counting what it reads. */
  run<T>(check: Generator<number, T>): T {
    for (;;) {
      const { done, value } = check.next();
      if (done) return value;
      this.bytes += value;
      this.options.onProgress?.({ step: 'checking the files', unit: 'bytes', done: this.bytes });
    }
  }

  checkSnapshots(dataDirectory: string, clusterId: string): void {
    for (const snapshot of listStates(dataDirectory)) {
      const { kind, directory, index } = snapshot;
      const onFault = (file: string, found: string) => this.fault(kind, file, index, found);
      const manifest = this.run(checkSnapshot(directory, index, { onFault }, this.options.keys));
      if (manifest === null) continue;
      const cluster = hexOf(manifest.clusterId);
      if (clusterId !== '' && cluster !== clusterId) {
        onFault(directory, `it is of cluster ${cluster}, the folder of ${clusterId}`);
        continue;
      }
      this.snapshots.push(snapshot);
      if (kind === FaultKind.Snapshot) this.startIndex = Math.max(this.startIndex, index);
    }
  }

  /** Checks a sequence of segments, each of which must continue the previous one. */
  checkChain(
    segmentPaths: readonly SegmentPath[],
    before: ChainPoint | null,
    superseded: number,
    isRecorded: (first: number) => boolean = () => false,
  ): SegmentChain {
    let point = before ?? startOf(segmentPaths[0]);
    const chain = { first: segmentPaths[0]?.first ?? 0, segments: segmentPaths.length };
    let isHidden = false;
    for (const [at, { first, directory, kind }] of segmentPaths.entries()) {
      if (first > point.index + 1 && (isHidden || isRecorded(first))) {
        point = { index: first - 1, term: point.term, crc: CRC_UNKNOWN };
      } else if (first !== point.index + 1) {
        if (first <= superseded && first > point.index + 1) {
          this.remarks.push(
            `what lies before ${directory} is superseded by a snapshot: the next start drops it`,
          );
          chain.first = first;
        } else {
          this.fault(kind, directory, point.index + 1, describeGap(point.index + 1, first));
        }
        point = { index: first - 1, term: point.term, crc: CRC_UNKNOWN };
      }
      const onFault = (index: number, found: string) => this.fault(kind, directory, index, found);
      const isOldest = at === 0 || kind === FaultKind.History;
      const reading = this.run(
        checkSegment(directory, point, { onFault }, isOldest, this.options.keys),
      );
      const { end, records, commitIndex, isEndHidden } = reading;
      this.committedIndex = Math.max(this.committedIndex, commitIndex);
      const next = segmentPaths[at + 1]?.first;
      isHidden = isEndHidden;
      const isNeeded = kind === FaultKind.Log && next !== undefined && next > superseded;
      point = isNeeded && !isEndHidden ? this.fillGap(directory, end, next) : end;
      const isEmpty = records === 0 && !isEndHidden && point.index === end.index;
      if (isEmpty && next !== undefined) onFault(first, 'the segment is empty');
    }
    return { ...chain, end: point, isEndHidden: isHidden };
  }

  /** Returns the end of a segment with the hidden records that a start would add before `next`. */
  private fillGap(directory: string, end: ChainPoint, next: number): ChainPoint {
    const { keys } = this.options;
    const values = hiddenInGap(directory, end.index, knownCrcOf(end), next, keys);
    const records = values.map((stored, at): StoredRecord => [end.index + 1 + at, stored]);
    const onFault = (at: number, found: string) => this.fault(FaultKind.Log, directory, at, found);
    const chain = new RecordChain(end, { onFault }, false, keys);
    for (const [index, stored] of records) chain.take(index, stored);
    this.hidden.set(directory, records);
    this.committedIndex = Math.max(this.committedIndex, chain.commitIndex);
    return chain.point;
  }

  /** Extends `log` by the records that only the tail or a hidden commit has, and returns them. */
  checkTail(dataDirectory: string, { state }: Identity, log: SegmentChain): StoredRecord[] {
    if (log.segments === 0) return [];
    const file = tailPath(logDirectory(dataDirectory));
    const onFault = (index: number, found: string) => this.fault(FaultKind.Log, file, index, found);
    const records = tailRecordsAfter(dataDirectory, state, log.end.index);
    if (typeof records === 'string') {
      onFault(0, records);
      return [];
    }
    // A damaged record in a segment would differ too, which is not the tail's fault.
    const areSegmentsSound =
      !log.isEndHidden && this.faults.every(({ kind }) => kind !== FaultKind.Log);
    const conflict = areSegmentsSound ? tailConflict(dataDirectory, state, log.end.index) : null;
    if (conflict !== null) onFault(0, conflict);
    const newest = listLog(dataDirectory).at(-1)!;
    if (areSegmentsSound) log.end = this.fillGap(newest.directory, log.end, records[0]?.[0] ?? 0);
    const isOldest = log.end.index < log.first;
    const chain = new RecordChain(log.end, { onFault }, isOldest, this.options.keys);
    chain.isGapExplained = log.isEndHidden;
    for (const [index, stored] of records) chain.take(index, stored);
    if (areSegmentsSound) this.addHidden(newest, chain, records);
    this.committedIndex = Math.max(this.committedIndex, chain.commitIndex);
    log.end = chain.point;
    return records;
  }

  private addHidden({ directory }: SegmentPath, chain: RecordChain, records: StoredRecord[]): void {
    const { index } = chain.point;
    const hidden = hiddenRecords(directory, index, knownCrcOf(chain.point), this.options.keys);
    for (const [at, stored] of hidden.entries()) {
      chain.take(index + 1 + at, stored);
      records.push([index + 1 + at, stored]);
    }
  }
}

interface SegmentChain {
  first: number;
  end: ChainPoint;
  segments: number;
  /** True if damage hides the records after `end`. */
  isEndHidden: boolean;
}

function knownCrcOf({ crc }: ChainPoint): number | null {
  return crc === CRC_UNKNOWN ? null : crc;
}

/** The chain point before a segment; its checksum is known only at index 1. */
function startOf(segment: SegmentPath | undefined): ChainPoint {
  if (segment === undefined || segment.first === 1) return INITIAL_POINT;
  return { index: segment.first - 1, term: 0, crc: CRC_UNKNOWN };
}

function describeGap(from: number, next: number): string {
  if (next > from) return `${describeMissing(from, next - 1)} before this segment`;
  return `its name says that it begins at ${next}, and the segment before it ends at ${from - 1}`;
}

function reportOf({ first, end, segments }: SegmentChain): ChainReport {
  return segments === 0
    ? { first: 0, last: 0, segments }
    : { first, last: Math.max(end.index, first - 1), segments };
}

/** Checks the conditions across log, snapshot and identity that a start requires. */
function checkStart(
  check: DirectoryCheck,
  dataDirectory: string,
  log: SegmentChain,
  identity: Identity,
): void {
  const directory = logDirectory(dataDirectory);
  const { state } = identity;
  if (log.segments === 0) {
    if (state !== null && state.bootstrapRecord !== null) {
      check.fault(FaultKind.Log, directory, 0, 'no segment is there');
    }
    return;
  }
  if (log.first > check.startIndex + 1) {
    const newest = `the newest whole snapshot is ${check.startIndex}`;
    const found = `the log begins at ${log.first}, ${newest}`;
    check.fault(FaultKind.Snapshot, directory, log.first, found);
  }
  if (state === null || log.end.index <= check.startIndex || log.end.term <= state.term) return;
  const found = `the last entry has term ${log.end.term}, the node has been in term ${state.term}`;
  check.fault(FaultKind.Identity, statePath(dataDirectory), log.end.index, found);
}

function checkIdentity(check: DirectoryCheck, dataDirectory: string): Identity {
  const directory = statePath(dataDirectory);
  const isNew = !fs.existsSync(directory) && listLog(dataDirectory).length === 0;
  if (isNew) {
    check.remarks.push('the data directory is empty: no node has used it');
    return { state: null, bootstrapRecord: null, found: [] };
  }
  const identity = readIdentity(dataDirectory);
  for (const found of identity.found) check.fault(FaultKind.Identity, directory, 0, found);
  if (identity.state !== null && identity.state.bootstrapRecord === null) {
    check.remarks.push('the node was never bootstrapped');
  }
  return identity;
}

/**
 * Checks a data directory that no process is writing. Throws only system errors, such as EACCES.
 */
export function checkDirectory(
  dataDirectory: string,
  options: DirectoryCheckOptions = {},
): DirectoryReport {
  const check = new DirectoryCheck(options);
  const identity = checkIdentity(check, dataDirectory);
  const { bootstrapRecord } = identity;
  check.checkSnapshots(
    dataDirectory,
    bootstrapRecord === null ? '' : hexOf(bootstrapRecord.clusterId),
  );
  const kept = listHistory(dataDirectory);
  const own = listLog(dataDirectory);
  const isRecorded = (first: number): boolean => isRecordedGap(dataDirectory, first);
  const history = check.checkChain(kept, null, 0, isRecorded);
  const isJoined = kept.length > 0 && own[0]?.first === history.end.index + 1;
  if (kept.length > 0 && own[0] !== undefined && !isJoined && !isRecorded(own[0].first)) {
    const found = `history ends at ${history.end.index}, the log begins at ${own[0]?.first}`;
    check.fault(FaultKind.History, kept.at(-1)!.directory, history.end.index + 1, found);
  }
  const log = check.checkChain(own, isJoined ? history.end : null, check.startIndex + 1);
  const tail = check.checkTail(dataDirectory, identity, log);
  checkStart(check, dataDirectory, log, identity);
  const { snapshots, committedIndex, faults, remarks, bytes, hidden } = check;
  const lastIndex = log.segments === 0 ? 0 : log.end.index;
  const at = options.at ?? Number.POSITIVE_INFINITY;
  const { keys, onProgress } = options;
  const task = { dataDirectory, keys, snapshots, tail, committedIndex, lastIndex, onProgress };
  const replay =
    bootstrapRecord === null
      ? null
      : replayDirectory({ ...task, hidden, bootstrapRecord }, check, { at });
  return {
    identity,
    log: reportOf(log),
    history: reportOf(history),
    snapshots: snapshots.map(({ index }) => index),
    bytes,
    committedIndex,
    replay,
    faults,
    faultsLeftOut: check.faultsLeftOut,
    remarks,
  };
}
