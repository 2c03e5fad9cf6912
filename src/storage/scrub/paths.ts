/** Lists the segments and snapshots of a data directory, history included. */
import path from 'node:path';
import { historyDirectory } from '../history/history-directory.js';
import { ifThere } from '../if-exists.js';
import { listSegments, segmentDirectory } from '../log/segment-files.js';
import { listSnapshots, snapshotPath } from '../snapshots/snapshot-directory.js';
import { FaultKind } from './fault.js';

export interface SegmentPath {
  /** Index of its first record, by its name. */
  readonly first: number;
  readonly directory: string;
  readonly kind: typeof FaultKind.Log | typeof FaultKind.History;
}

export interface SnapshotPath {
  readonly index: number;
  readonly directory: string;
  readonly kind: typeof FaultKind.Snapshot | typeof FaultKind.History;
}

export function logDirectory(dataDirectory: string): string {
  return path.join(dataDirectory, 'log');
}

function segmentsIn(directory: string, kind: SegmentPath['kind']): SegmentPath[] {
  return ifThere(() => listSegments(directory), []).map((first) => {
    return { first, directory: segmentDirectory(directory, first), kind };
  });
}

/** Segments of the log, ascending; the newest is the one that a node writes. */
export function listLog(dataDirectory: string): SegmentPath[] {
  return segmentsIn(logDirectory(dataDirectory), FaultKind.Log);
}

/** Segments that are in the history and not in `log`, ascending. */
export function listHistory(dataDirectory: string, log = listLog(dataDirectory)): SegmentPath[] {
  const inLog = new Set(log.map(({ first }) => first));
  const all = segmentsIn(historyDirectory(dataDirectory), FaultKind.History);
  return all.filter(({ first }) => !inLog.has(first));
}

/** Snapshots, ascending: those of history, and those that a node may start from. */
export function listStates(dataDirectory: string): SnapshotPath[] {
  const history = historyDirectory(dataDirectory);
  const kept = listSnapshots(history).map((index): SnapshotPath => {
    return { index, directory: snapshotPath(history, index), kind: FaultKind.History };
  });
  const own = listSnapshots(dataDirectory).map((index): SnapshotPath => {
    return { index, directory: snapshotPath(dataDirectory, index), kind: FaultKind.Snapshot };
  });
  return [...kept, ...own].sort((left, right) => left.index - right.index);
}
