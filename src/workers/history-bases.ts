/** Loads the states from which the history is replayed, and passes over those that are damaged. */
import { wordsOf } from '../collections/bytes.js';
import { messageOf } from '../collections/error-message.js';
import { LockMachine } from '../core/locks/lock-machine.js';
import { DigestMode } from '../core/locks/tables/digest-column.js';
import type { Settings } from '../schema/settings.js';
import type { OptionalKeys } from '../storage/encryption/cipher.js';
import {
  type HistoryBase,
  historyBases,
  historySegments,
  snapshotPaths,
} from '../storage/history/history-directory.js';
import { RecordedGap, SealedWalk, type SegmentList } from '../storage/history/sealed-walk.js';
import { restoreSlices } from '../storage/snapshots/restore.js';
import { readManifest } from '../storage/snapshots/snapshot-files.js';

export interface HistorySource {
  readonly dataDirectory: string;
  readonly keys?: OptionalKeys;
  /** ID_BYTES of the cluster. */
  readonly clusterId: Uint8Array;
  /** Settings of the bootstrap record. */
  readonly settings: Settings;
}

/** Long work that yields now and then, so that its caller can interrupt it. */
export type Sliced<Result> = Generator<unknown, Result>;

/** The cluster time of the first entry after a base, and the time of day minus that, if known. */
export interface BaseStart {
  readonly stampMs: number;
  readonly offsetMs: number | null;
}

/** System errors that do not indicate disk damage. */
const SHORTAGES: readonly unknown[] = ['EMFILE', 'ENFILE', 'ENOMEM', 'EAGAIN'];

export function isShortage(error: unknown): boolean {
  return SHORTAGES.includes((error as NodeJS.ErrnoException).code);
}

export class HistoryBases {
  /** By the index of the base. Each query needs them all, and they never change. */
  readonly starts = new Map<number, BaseStart>();
  /** The indexes of the snapshots that could not be loaded. */
  private readonly damaged = new Set<number>();
  private fault = '';

  constructor(private readonly source: HistorySource) {}

  /** Oldest first. */
  list(): HistoryBase[] {
    const bases = historyBases(this.source.dataDirectory);
    for (const index of this.starts.keys()) {
      if (index < (bases[0]?.index ?? 0)) this.starts.delete(index);
    }
    return bases.filter(({ index }) => !this.damaged.has(index));
  }

  segments(): SegmentList {
    return [...historySegments(this.source.dataDirectory)];
  }

  /** The entries after `base`. The caller must close the result. */
  walkFrom({ index, lastIndex }: HistoryBase, segments?: SegmentList): SealedWalk {
    const { dataDirectory, keys } = this.source;
    return new SealedWalk(dataDirectory, index, keys, lastIndex, segments);
  }

  /** Null if the snapshot is damaged or gone. It is then no longer listed. */
  *load({ index }: HistoryBase): Sliced<LockMachine | null> {
    const { clusterId, dataDirectory, settings } = this.source;
    if (index === 0) return LockMachine.forWorker(settings, wordsOf(clusterId));
    let fault = '';
    // The snapshot may move to the history while it is read, so try both paths.
    for (const directory of snapshotPaths(dataDirectory, index)) {
      const found = yield* this.restore(directory);
      if (typeof found !== 'string') return found;
      fault += `snapshot ${directory}: ${found}. `;
    }
    // Report no fault if the snapshot was only dropped from the history during the load.
    if (this.list().some((base) => base.index === index)) this.fault = fault;
    this.damaged.add(index);
    return null;
  }

  /** Keeps a read error for the node's log. A shortage of files or memory is thrown again. */
  note(error: unknown): void {
    if (isShortage(error)) throw error;
    if (!(error instanceof RecordedGap)) this.fault = messageOf(error);
  }

  /** The last damage that was met since the previous call; '' for none. */
  takeFault(): string {
    const { fault } = this;
    this.fault = '';
    return fault;
  }

  private *restore(directory: string): Sliced<LockMachine | string> {
    try {
      const manifest = readManifest(directory);
      if (typeof manifest === 'string') return manifest;
      const seeds = new Uint32Array(2);
      return yield* restoreSlices(
        directory,
        manifest,
        seeds,
        this.source.keys,
        DigestMode.OnDemand,
      );
    } catch (error) {
      if (isShortage(error)) throw error;
      return messageOf(error);
    }
  }
}
