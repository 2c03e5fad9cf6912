/**
 * One scrub pass over the sealed segments and snapshots of a running node. Files may be truncated,
 * dropped or replaced meanwhile, so a fault is reported only if it is found twice in an unchanged
 * file that still exists. A node may stay between two steps of a change for any time, so the
 * states that it passes through are not faults, however often they are seen.
 */
import fs from 'node:fs';
import path from 'node:path';
import type { OptionalKeys } from '../encryption/cipher.js';
import { findKeysDamage, KEYS_FILE } from '../encryption/keys-file.js';
import { isRecordedGap } from '../history/history-directory.js';
import { listSnapshots } from '../snapshots/snapshot-directory.js';
import { MANIFEST_FILE } from '../snapshots/snapshot-files.js';
import { FaultKind, isSameFault, type ScrubFault } from './fault.js';
import { listHistory, listLog, listStates, type SegmentPath, type SnapshotPath } from './paths.js';
import {
  type ChainPoint,
  CRC_UNKNOWN,
  checkSegment,
  describeMissing,
  INITIAL_POINT,
} from './segment-check.js';
import { checkSnapshot } from './snapshot-check.js';

/** Yielded to ask the caller to pause before suspected damage is read again. */
export const SCRUB_REST = -1;

/** What a pass has read and found. */
export interface ScrubResult {
  readonly segments: number;
  readonly snapshots: number;
  readonly faults: readonly ScrubFault[];
}

interface Inspection {
  readonly faults: readonly ScrubFault[];
  /** The end of the chain, null if unknown. */
  readonly end: ChainPoint | null;
  /** False if the segment changed or disappeared while it was read. */
  readonly counts: boolean;
}

/** The directory that a pass reads. */
interface Target {
  readonly dataDirectory: string;
  readonly keys: OptionalKeys;
}

/** A segment enters the history before it leaves the log, so listing in this order misses none. */
function sealedSegments(dataDirectory: string): SegmentPath[] {
  const log = listLog(dataDirectory);
  const sealed = [...listHistory(dataDirectory, log), ...log.slice(0, -1)];
  return sealed.sort((left, right) => left.first - right.first);
}

/** An install empties the oldest segment, and creates the next one before it deletes that. */
function isBeingReplaced(dataDirectory: string, { directory }: SegmentPath): boolean {
  const [oldest, next] = listLog(dataDirectory);
  const [baseIndex = 0] = listSnapshots(dataDirectory);
  return oldest?.directory === directory && next?.first === baseIndex + 1;
}

/** A snapshot that a newer one has replaced loses its manifest first, and its directory last. */
function isBeingDeleted(dataDirectory: string, { kind, index, directory }: SnapshotPath): boolean {
  const [newest = 0] = listSnapshots(dataDirectory);
  const isReplaced = kind === FaultKind.Snapshot && index < newest;
  return !fs.existsSync(isReplaced ? path.join(directory, MANIFEST_FILE) : directory);
}

function startPoint(first: number): ChainPoint {
  return first === 1 ? INITIAL_POINT : { index: first - 1, term: 0, crc: CRC_UNKNOWN };
}

/** True if the segment is still sealed and at the same path. */
function isUnchanged(dataDirectory: string, segment: SegmentPath): boolean {
  return sealedSegments(dataDirectory).some(
    ({ first, directory }) => first === segment.first && directory === segment.directory,
  );
}

/** Checks one segment, which follows `before` (null if unknown). */
function* inspectSegment(
  { dataDirectory, keys }: Target,
  segment: SegmentPath,
  before: ChainPoint | null,
): Generator<number, Inspection> {
  const faults: ScrubFault[] = [];
  const { first, directory, kind } = segment;
  const report = (index: number, found: string) =>
    faults.push({ kind, file: directory, index, found });
  if (before !== null && first > before.index + 1 && !isRecordedGap(dataDirectory, first)) {
    report(before.index + 1, `${describeMissing(before.index + 1, first - 1)} before this segment`);
  }
  const isNext = before !== null && first === before.index + 1;
  const point = isNext ? before : startPoint(first);
  const isOldest = kind === FaultKind.History || listLog(dataDirectory)[0]?.first === first;
  const reading = yield* checkSegment(directory, point, { onFault: report }, isOldest, keys);
  const { records, hasChanged, isEndHidden } = reading;
  const isEmpty = records === 0 && faults.length === 0;
  if (isEmpty && !isBeingReplaced(dataDirectory, segment)) report(first, 'the segment is empty');
  const end = isEndHidden ? null : reading.end;
  return { faults, end, counts: !hasChanged && isUnchanged(dataDirectory, segment) };
}

/** Checks a suspect segment again, together with the one that is before it now. */
function* inspectAgain(target: Target, segment: SegmentPath): Generator<number, Inspection> {
  const sealed = sealedSegments(target.dataDirectory);
  const previous = sealed.findLast(({ first }) => first < segment.first);
  let before: ChainPoint | null = null;
  if (previous !== undefined) {
    const inspection = yield* inspectSegment(target, previous, null);
    if (inspection.counts) before = inspection.end;
  }
  return yield* inspectSegment(target, segment, before);
}

function* passSegments(
  target: Target,
  report: (fault: ScrubFault) => void,
): Generator<number, number> {
  let after = 0;
  let before: ChainPoint | null = null;
  let count = 0;
  for (;;) {
    const segment = sealedSegments(target.dataDirectory).find(({ first }) => first > after);
    if (segment === undefined) return count;
    const inspection: Inspection = yield* inspectSegment(target, segment, before);
    before = inspection.end;
    count += 1;
    if (inspection.faults.length > 0) {
      yield SCRUB_REST;
      const again: Inspection = yield* inspectAgain(target, segment);
      const isConfirmed = (fault: ScrubFault) =>
        inspection.faults.some((each) => isSameFault(each, fault));
      if (again.counts) again.faults.filter(isConfirmed).forEach(report);
      before = again.end;
    }
    if (!inspection.counts) before = null;
    after = segment.first;
  }
}

function* inspectSnapshot(
  snapshot: SnapshotPath,
  keys: OptionalKeys,
): Generator<number, ScrubFault[]> {
  const faults: ScrubFault[] = [];
  const { kind, index, directory } = snapshot;
  const onFault = (file: string, found: string) => faults.push({ kind, file, index, found });
  yield* checkSnapshot(directory, index, { onFault }, keys);
  return faults;
}

function* passSnapshots(
  { dataDirectory, keys }: Target,
  report: (fault: ScrubFault) => void,
): Generator<number, number> {
  const snapshots = listStates(dataDirectory);
  for (const snapshot of snapshots) {
    const first = yield* inspectSnapshot(snapshot, keys);
    if (first.length === 0) continue;
    yield SCRUB_REST;
    const again = yield* inspectSnapshot(snapshot, keys);
    if (isBeingDeleted(dataDirectory, snapshot)) continue;
    for (const fault of again) if (first.some((each) => isSameFault(each, fault))) report(fault);
  }
  return snapshots.length;
}

/**
 * Yields the bytes read since the last yield, or SCRUB_REST. Calls `onFault` for each confirmed
 * fault.
 */
export function* scrubPass(
  dataDirectory: string,
  onFault: (fault: ScrubFault) => void,
  keys?: OptionalKeys,
): Generator<number, ScrubResult> {
  const faults: ScrubFault[] = [];
  const report = (fault: ScrubFault): void => {
    faults.push(fault);
    onFault(fault);
  };
  const damage = keys ? findKeysDamage(dataDirectory) : null;
  if (damage !== null) {
    const file = path.join(dataDirectory, KEYS_FILE);
    report({ kind: FaultKind.Log, file, index: 0, found: `the file ${damage}` });
  }
  const snapshots = yield* passSnapshots({ dataDirectory, keys }, report);
  const segments = yield* passSegments({ dataDirectory, keys }, report);
  return { segments, snapshots, faults };
}
