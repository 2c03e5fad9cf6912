/**
 * Reconstructs old events by replaying the log on a snapshot with the production lock machine, so
 * they equal the original events. It caches a few cursors, so that paging costs one replay.
 */
import { wordsOf } from '../collections/bytes.js';
import { LockMachine } from '../core/locks/lock-machine.js';
import { DigestMode } from '../core/locks/tables/digest-column.js';
import { hasPrefix } from '../replica/connections/rights.js';
import { Replayer } from '../replica/snapshot/replay.js';
import type { Settings } from '../schema/settings.js';
import type { OptionalKeys } from '../storage/encryption/cipher.js';
import {
  type HistoryBase,
  historyBases,
  snapshotPaths,
} from '../storage/history/history-directory.js';
import { SealedWalk } from '../storage/history/sealed-walk.js';
import { restoreNow } from '../storage/snapshots/restore.js';
import { readManifest } from '../storage/snapshots/snapshot-files.js';
import type { AuditRow } from '../wire/client/audit.js';
import { AuditRows } from '../wire/client/audit-rows.js';
import { HISTORY_CURSORS_MAX, HISTORY_SLICE_MS } from './limits.js';

/** Entries between two checks of the clock. */
const ENTRIES_PER_CLOCK_CHECK = 16;

export interface HistoryReaderOptions {
  readonly dataDirectory: string;
  readonly keys?: OptionalKeys;
  /** ID_BYTES of the cluster. */
  readonly clusterId: Uint8Array;
  /** Settings of the bootstrap record. */
  readonly settings: Settings;
  /** ms; HISTORY_SLICE_MS by default. */
  readonly sliceMs?: number;
}

export interface HistoryAsk {
  /** First revision wanted. */
  readonly from: number;
  readonly prefix: Uint8Array;
  /** If given, a name must also begin with one of these. */
  readonly within?: readonly Uint8Array[] | undefined;
  readonly limit: number;
  /** Last index that is sealed; the revision of the state there is not below `from`. */
  readonly sealedIndex: number;
}

export interface HistoryAnswer {
  readonly rows: readonly AuditRow[];
  /** The first revision that the rows do not cover. */
  readonly next: number;
  /** The events that the rows cover. */
  readonly visits?: number;
  /** The resource error that prevented this read, '' for none. */
  readonly shortage: string;
}

/** System errors that do not indicate disk damage. */
const SHORTAGES: readonly unknown[] = ['EMFILE', 'ENFILE', 'ENOMEM', 'EAGAIN'];

/** A replayed event that has not been consumed yet. */
interface KeptEvent {
  readonly revision: number;
  readonly name: Uint8Array;
  readonly row: AuditRow;
}

/** A position in the history, with the state at that position. */
class Cursor {
  private readonly replayer: Replayer;
  private readonly rows = new AuditRows();
  private kept: KeptEvent[] = [];
  private keptAt = 0;
  private readonly walk: SealedWalk;

  constructor(
    private readonly machine: LockMachine,
    { dataDirectory, keys }: HistoryReaderOptions,
  ) {
    this.replayer = new Replayer(machine);
    this.walk = new SealedWalk(dataDirectory, machine.appliedIndex, keys);
  }

  /** Revision of the next event it gives. */
  get next(): number {
    return this.kept[this.keptAt]?.revision ?? this.machine.revision + 1;
  }

  get index(): number {
    return this.walk.index;
  }

  /** The next event that was replayed, undefined when another entry has to be. */
  shift(): KeptEvent | undefined {
    const event = this.kept[this.keptAt];
    if (event !== undefined) this.keptAt += 1;
    return event;
  }

  /** Replays one entry and keeps its events of revision `from` and later. */
  step(from: number): void {
    const { machine, rows } = this;
    const data = this.walk.next();
    const { index } = this.walk;
    this.replayer.apply(index, data);
    this.kept = [];
    this.keptAt = 0;
    const { events } = machine;
    for (let at = 0; at < events.count; at += 1) {
      const event = events.at(at);
      if (event.revision < from) continue;
      const name = machine.eventName(event);
      rows.open(index, data);
      this.kept.push({ revision: event.revision, name, row: rows.row(event, name) });
    }
  }

  close(): void {
    this.walk.close();
  }
}

export class HistoryReader {
  /** Most recently used last. */
  private cursors: Cursor[] = [];

  constructor(private readonly options: HistoryReaderOptions) {}

  /**
   * Reads events from `from` on for one time slice; null if they are no longer retained. A failure
   * is retried, because the base may have been dropped meanwhile. Throws if the same base fails
   * twice.
   */
  read(ask: HistoryAsk): HistoryAnswer | null {
    let failed: number | null = null;
    for (;;) {
      let tried = -1;
      try {
        const bases = historyBases(this.options.dataDirectory);
        const base = bases.findLast(({ revision }) => revision < ask.from);
        tried = base?.index ?? -1;
        return this.readFrom(base, ask);
      } catch (error) {
        this.forget();
        const { code, message } = error as NodeJS.ErrnoException;
        if (SHORTAGES.includes(code)) return { rows: [], next: ask.from, shortage: message };
        if (tried === failed) throw error;
        failed = tried;
      }
    }
  }

  private readFrom(base: HistoryBase | undefined, ask: HistoryAsk): HistoryAnswer | null {
    const { from, limit, prefix, within = [prefix], sealedIndex } = ask;
    const cursor = this.cursorAt(from, base);
    if (cursor === null) return null;
    const rows: AuditRow[] = [];
    const untilMs = performance.now() + (this.options.sliceMs ?? HISTORY_SLICE_MS);
    let entries = 0;
    let visits = 0;
    while (rows.length < limit) {
      const event = cursor.shift();
      if (event !== undefined) {
        if (event.revision >= from) visits += 1;
        if (event.revision < from || !hasPrefix(event.name, prefix)) continue;
        if (within.some((each) => hasPrefix(event.name, each))) rows.push(event.row);
        continue;
      }
      if (cursor.index >= sealedIndex) break;
      entries += 1;
      if (entries % ENTRIES_PER_CLOCK_CHECK === 0 && performance.now() >= untilMs) break;
      cursor.step(from);
    }
    return { rows, next: Math.max(from, cursor.next), visits, shortage: '' };
  }

  /** Closes all cursors. */
  forget(): void {
    for (const cursor of this.cursors) cursor.close();
    this.cursors = [];
  }

  /** The cursor closest before `from`: a cached one, or a new one at `base`. */
  private cursorAt(from: number, base: HistoryBase | undefined): Cursor | null {
    const known = this.cursors
      .filter(({ next }) => next <= from)
      .reduce<Cursor | null>((best, each) => (best && best.next >= each.next ? best : each), null);
    if (known === null && base === undefined) return null;
    let cursor = known;
    if (cursor === null || (base !== undefined && base.index > cursor.index)) {
      if (base === undefined) return null;
      cursor = new Cursor(this.machineAt(base), this.options);
    }
    const others = this.cursors.filter((each) => each !== cursor);
    for (const gone of others.splice(0, others.length - HISTORY_CURSORS_MAX + 1)) gone.close();
    this.cursors = [...others, cursor];
    return cursor;
  }

  private machineAt({ index }: HistoryBase): LockMachine {
    const { clusterId, dataDirectory, settings, keys } = this.options;
    if (index === 0) return LockMachine.forWorker(settings, wordsOf(clusterId));
    let fault = '';
    // The snapshot may move to the history while it is read, so try both paths.
    for (const directory of snapshotPaths(dataDirectory, index)) {
      const manifest = readManifest(directory);
      const found =
        typeof manifest === 'string'
          ? manifest
          : restoreNow(directory, manifest, new Uint32Array(2), keys, DigestMode.OnDemand);
      if (typeof found !== 'string') return found;
      fault += `snapshot ${directory}: ${found}. `;
    }
    throw new Error(fault);
  }
}
