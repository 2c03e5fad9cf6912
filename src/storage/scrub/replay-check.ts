/**
 * Replays a data directory from its oldest base. At each intact snapshot it compares digests and
 * then continues from the restored snapshot, as a start would. Unreadable entries are skipped up to
 * the next snapshot.
 */

import { wordsOf } from '../../collections/bytes.js';
import { messageOf } from '../../collections/error-message.js';
import { LockMachine } from '../../core/locks/lock-machine.js';
import { Replayer } from '../../replica/snapshot/replay.js';
import type { BootstrapRecord } from '../../wire/disk/bootstrap-record.js';
import type { SnapshotManifest } from '../../wire/disk/snapshot-manifest.js';
import type { OptionalKeys } from '../encryption/cipher.js';
import { PageDamage } from '../log/pages.js';
import { RECORD_HEADER_BYTES, RecordHeader } from '../log/record.js';
import type { OnProgress } from '../progress.js';
import { loadSnapshot } from '../snapshots/restore.js';
import { readManifest } from '../snapshots/snapshot-files.js';
import { FaultKind, type ScrubFault } from './fault.js';
import { PageFile } from './page-file.js';
import { listHistory, listLog, type SegmentPath, type SnapshotPath } from './paths.js';
import type { StoredRecord } from './tail-records.js';

/** The values by which two nodes' states are compared. */
export interface StatePoint {
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  readonly clusterTimeMs: number;
  readonly digest: string;
}

export interface ReplayReport {
  /** Index of the last base that was restored, 0 for the initial state. */
  readonly from: number;
  readonly end: StatePoint;
  readonly machine: LockMachine;
  /** The same at the last index that is known to be committed, null where that is not reached. */
  readonly committed: StatePoint | null;
  /** Indexes of the snapshots that matched the replayed log. */
  readonly compared: readonly number[];
  /** True if there are unreadable entries after `end`. */
  readonly isCut: boolean;
}

export interface ReplayTask {
  readonly dataDirectory: string;
  readonly keys: OptionalKeys;
  readonly bootstrapRecord: BootstrapRecord;
  /** The intact snapshots, ascending. */
  readonly snapshots: readonly SnapshotPath[];
  /** By a segment's directory: the records of a hidden commit that continue it. */
  readonly hidden: ReadonlyMap<string, readonly StoredRecord[]>;
  /** The records after those of the segments. */
  readonly tail: readonly StoredRecord[];
  readonly committedIndex: number;
  /** The last entry that is there, 0 without one. */
  readonly lastIndex: number;
  readonly onProgress?: OnProgress;
}

export interface ReplayEvents {
  fault(kind: ScrubFault['kind'], file: string, index: number, found: string): void;
}

interface StoredEntry {
  readonly index: number;
  readonly term: number;
  readonly data: Uint8Array;
}

/** The consecutive entries after `from`, up to the first damage. */
function* entriesAfter(task: ReplayTask, from: number): Generator<StoredEntry> {
  const header = new RecordHeader();
  let last = from;
  for (const [index, stored] of recordsFrom(task, from + 1)) {
    if (index <= last) continue;
    const record = header.open(task.keys, index, stored);
    if (index !== last + 1 || typeof record === 'string') return;
    last = index;
    yield { index, term: header.term, data: record.subarray(RECORD_HEADER_BYTES) };
  }
}

/** Skips the segments that end before `first`. */
function* recordsFrom(task: ReplayTask, first: number): Generator<StoredRecord> {
  const { dataDirectory, hidden, tail } = task;
  const segmentPaths = [...listHistory(dataDirectory), ...listLog(dataDirectory)];
  for (const [at, segment] of segmentPaths.entries()) {
    if ((segmentPaths[at + 1]?.first ?? Number.POSITIVE_INFINITY) <= first) continue;
    yield* recordsOf(segment);
    yield* hidden.get(segment.directory) ?? [];
  }
  yield* tail;
}

function* recordsOf({ directory }: SegmentPath): Generator<StoredRecord> {
  let file: PageFile;
  try {
    file = PageFile.open(directory);
  } catch (error) {
    if (error instanceof PageDamage) return; // the segment check reports it
    throw error;
  }
  try {
    for (const item of file.walk()) if (item.kind === 'record') yield [item.key, item.value];
  } finally {
    file.close();
  }
}

class Replay {
  machine: LockMachine;
  private replayer: Replayer;
  from = 0;
  term = 0;
  committed: StatePoint | null = null;
  readonly compared: number[] = [];
  /** Set after an entry failed to apply, which leaves the machine in an undefined state. */
  isBroken = false;

  constructor(
    private readonly task: ReplayTask,
    private readonly events: ReplayEvents,
  ) {
    const { settings, clusterId } = task.bootstrapRecord;
    this.machine = new LockMachine(settings, wordsOf(clusterId));
    this.replayer = new Replayer(this.machine);
  }

  get index(): number {
    return this.machine.appliedIndex;
  }

  point(): StatePoint {
    const { machine, term } = this;
    const { revision, now: clusterTimeMs } = machine;
    return { index: machine.appliedIndex, term, revision, clusterTimeMs, digest: machine.digest() };
  }

  /** Applies one entry, or reports a fault and returns false. */
  apply({ index, term, data }: StoredEntry): boolean {
    try {
      this.replayer.apply(index, data);
    } catch (error) {
      const reason = messageOf(error);
      const found = `the entry is intact but cannot be applied: ${reason}`;
      this.events.fault(FaultKind.State, this.task.dataDirectory, index, found);
      this.isBroken = true;
      return false;
    }
    this.term = term;
    const { onProgress, lastIndex: total } = this.task;
    onProgress?.({ step: 'replaying the log', unit: 'entries', done: index, total });
    if (index === this.task.committedIndex) this.committed = this.point();
    return true;
  }

  /** Continues from a snapshot, or reports a fault and returns false. */
  continueFrom({ directory, index }: SnapshotPath, manifest: SnapshotManifest): boolean {
    const machine = loadSnapshot(directory, manifest, this.task.keys, this.task.onProgress);
    if (typeof machine === 'string') {
      this.events.fault(FaultKind.State, directory, index, `the snapshot ${machine}`);
      return false;
    }
    this.machine = machine;
    this.replayer = new Replayer(machine);
    this.isBroken = false;
    this.from = index;
    this.term = manifest.term;
    if (index === this.task.committedIndex) this.committed = this.point();
    return true;
  }

  /** Compares the machine with the snapshot of the same index. */
  compare({ directory, index }: SnapshotPath, { digest, term }: SnapshotManifest): void {
    const own = this.machine.digest();
    if (own !== digest || this.term !== term) {
      const found = `the log gives digest ${own} in term ${this.term}`;
      const text = `${found}, the snapshot has ${digest} in term ${term}`;
      this.events.fault(FaultKind.State, directory, index, text);
      return;
    }
    this.compared.push(index);
  }
}

/** Replays up to the index `at`. Null if there is no base to start from. */
export function replayDirectory(
  task: ReplayTask,
  events: ReplayEvents,
  { at }: { readonly at: number },
): ReplayReport | null {
  const replay = new Replay(task, events);
  const first = [...listHistory(task.dataDirectory), ...listLog(task.dataDirectory)][0]?.first ?? 1;
  const bases = task.snapshots.filter(({ index }) => index <= at);
  let hasBase = first === 1;
  for (const base of bases) {
    if (hasBase) advance(replay, task, base.index);
    const manifest = readManifest(base.directory);
    if (typeof manifest === 'string') continue; // the snapshot check reports it
    const isReached = hasBase && !replay.isBroken && replay.index === base.index;
    if (isReached) replay.compare(base, manifest);
    hasBase = replay.continueFrom(base, manifest) || hasBase;
  }
  if (!hasBase || replay.isBroken) return null;
  advance(replay, task, at);
  if (replay.isBroken) return null;
  const { from, committed, compared } = replay;
  const isCut = replay.index < Math.min(at, task.lastIndex);
  return { from, end: replay.point(), machine: replay.machine, committed, compared, isCut };
}

/** Applies entries up to `to`, as far as they can be read. */
function advance(replay: Replay, task: ReplayTask, to: number): void {
  if (replay.index >= to || replay.isBroken) return;
  for (const entry of entriesAfter(task, replay.index)) {
    if (entry.index > to || !replay.apply(entry) || entry.index === to) return;
  }
}
