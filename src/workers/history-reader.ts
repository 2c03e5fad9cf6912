/**
 * Reconstructs old events by replaying the log on a snapshot with the production lock machine, so
 * they equal the original events. It caches a few cursors, so that paging costs one replay.
 */
import { messageOf } from '../collections/error-message.js';
import type { LockMachine } from '../core/locks/lock-machine.js';
import { hasPrefix } from '../replica/connections/rights.js';
import { Replayer } from '../replica/snapshot/replay.js';
import type { HistoryBase } from '../storage/history/history-directory.js';
import type { SealedWalk } from '../storage/history/sealed-walk.js';
import type { AuditRow } from '../wire/client/audit.js';
import { AuditRows } from '../wire/client/audit-rows.js';
import { HistoryBases, type HistorySource, isShortage } from './history-bases.js';
import { HISTORY_CURSORS_MAX, HISTORY_SLICE_MS } from './limits.js';

/** Entries between two checks of the clock. */
const ENTRIES_PER_CLOCK_CHECK = 16;

export interface HistoryReaderOptions extends HistorySource {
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

  constructor(
    private readonly machine: LockMachine,
    private readonly walk: SealedWalk,
  ) {
    this.replayer = new Replayer(machine);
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
  private cursorsMax = HISTORY_CURSORS_MAX;

  constructor(
    private readonly options: HistoryReaderOptions,
    private readonly bases = new HistoryBases(options),
  ) {}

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
        const base = this.bases.list().findLast(({ revision }) => revision < ask.from);
        tried = base?.index ?? -1;
        const cursor = this.cursorAt(ask.from, base);
        if (cursor !== null) return this.readFrom(cursor, ask);
        // Without any base, give up. After a damaged one, the loop tries the next older base.
        if (base === undefined) return null;
      } catch (error) {
        this.forget();
        if (isShortage(error)) return { rows: [], next: ask.from, shortage: messageOf(error) };
        if (tried === failed) throw error;
        failed = tried;
      }
    }
  }

  /** The first revision after `from` at which a base begins; 0 if none is known. */
  resumesAfter(from: number): number {
    try {
      return (this.bases.list().find(({ revision }) => revision >= from)?.revision ?? -1) + 1;
    } catch {
      return 0;
    }
  }

  private readFrom(cursor: Cursor, ask: HistoryAsk): HistoryAnswer {
    const { from, limit, prefix, within = [prefix], sealedIndex } = ask;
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
      try {
        cursor.step(from);
      } catch (error) {
        // Return the events before the damage. The next read starts at the damage, and fails.
        if (cursor.next <= from) throw error;
        this.forget();
        break;
      }
    }
    return { rows, next: Math.max(from, cursor.next), visits, shortage: '' };
  }

  /** Closes all cursors. */
  forget(): void {
    for (const cursor of this.cursors) cursor.close();
    this.cursors = [];
  }

  /** Closes the least recently used cursors, and keeps no more from now on. */
  keepAtMost(count: number): void {
    this.cursorsMax = count;
    for (const gone of this.cursors.splice(0, this.cursors.length - count)) gone.close();
  }

  /** The cursor closest before `from`: a cached one, or a new one at `base`, if that is sound. */
  private cursorAt(from: number, base: HistoryBase | undefined): Cursor | null {
    let cursor = this.cursors
      .filter(({ next }) => next <= from)
      .reduce<Cursor | null>((best, each) => (best && best.next >= each.next ? best : each), null);
    if (base !== undefined && base.index > (cursor?.index ?? -1)) cursor = this.open(base);
    if (cursor === null) return null;
    this.cursors = [...this.cursors.filter((each) => each !== cursor), cursor];
    this.keepAtMost(this.cursorsMax);
    return cursor;
  }

  private open(base: HistoryBase): Cursor | null {
    const loading = this.bases.load(base);
    for (;;) {
      const step = loading.next();
      if (step.done === true)
        return step.value && new Cursor(step.value, this.bases.walkFrom(base));
    }
  }
}
