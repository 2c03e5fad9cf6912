/**
 * One scrub pass over the sealed segments and snapshots of a running node. Files may be truncated,
 * dropped or replaced meanwhile, so a fault is reported only if it is found twice in an unchanged
 * file that still exists.
 */
import fs from 'node:fs';
import path from 'node:path';
import type { OptionalKeys } from '../encryption/cipher.js';
import { findKeysDamage, KEYS_FILE } from '../encryption/keys-file.js';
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

function sealedSegments(dataDirectory: string): SegmentPath[] {
  return [...listHistory(dataDirectory), ...listLog(dataDirectory).slice(0, -1)];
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
  if (before !== null && first > before.index + 1) {
    report(before.index + 1, `${describeMissing(before.index + 1, first - 1)} before this segment`);
  }
  const isNext = before !== null && first === before.index + 1;
  const point = isNext ? before : startPoint(first);
  const isOldest = kind === FaultKind.History || listLog(dataDirectory)[0]?.first === first;
  const reading = yield* checkSegment(directory, point, { onFault: report }, isOldest, keys);
  const { records, hasChanged, isEndHidden } = reading;
  if (records === 0 && faults.length === 0) report(first, 'the segment is empty');
  const end = isEndHidden ? null : reading.end;
  return { faults, end, counts: !hasChanged && isUnchanged(dataDirectory, segment) };
}

/** Checks a suspect segment again, together with the one before it. */
function* inspectAgain(
  target: Target,
  segment: SegmentPath,
  previous: SegmentPath | null,
): Generator<number, Inspection> {
  let before: ChainPoint | null = null;
  if (previous !== null) {
    const inspection = yield* inspectSegment(target, previous, null);
    if (inspection.counts) before = inspection.end;
  }
  return yield* inspectSegment(target, segment, before);
}

function* passSegments(
  target: Target,
  report: (fault: ScrubFault) => void,
): Generator<number, number> {
  let previous: SegmentPath | null = null;
  let before: ChainPoint | null = null;
  let count = 0;
  for (;;) {
    const after: number = previous?.first ?? 0;
    const segment = sealedSegments(target.dataDirectory).find(({ first }) => first > after);
    if (segment === undefined) return count;
    const inspection: Inspection = yield* inspectSegment(target, segment, before);
    before = inspection.end;
    count += 1;
    if (inspection.faults.length > 0) {
      yield SCRUB_REST;
      const again: Inspection = yield* inspectAgain(target, segment, previous);
      const isConfirmed = (fault: ScrubFault) =>
        inspection.faults.some((each) => isSameFault(each, fault));
      if (again.counts) again.faults.filter(isConfirmed).forEach(report);
      before = again.end;
    }
    if (!inspection.counts) before = null;
    previous = segment;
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
    // A snapshot that is being deleted loses its manifest before its directory.
    if (!fs.existsSync(snapshot.directory)) continue;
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
