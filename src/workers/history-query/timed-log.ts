/**
 * The committed log as one query sees it, with a time of day for each entry. An entry from before
 * feature level 10 has none, and gets an estimate from its cluster time.
 *
 * Cluster time never goes back, but the time of day does when a clock is set. So the search for a
 * time assumes only that, between two bases, their offset stays between its values at these bases.
 */
import type { LockEvent } from '../../core/locks/event.js';
import type { LockMachine } from '../../core/locks/lock-machine.js';
import type { LogHead } from '../../replica/ports.js';
import { Replayer } from '../../replica/snapshot/replay.js';
import type { HistoryBase } from '../../storage/history/history-directory.js';
import type { SealedWalk, SegmentList } from '../../storage/history/sealed-walk.js';
import { stampOf, wallTimeOf } from '../../wire/disk/entry.js';
import type { BaseStart, HistoryBases, Sliced } from '../history-bases.js';
import type { Moment } from './span-tracker.js';

/** A new cluster raises its feature level within so many entries. */
const UNTIMED_ENTRIES_MAX = 64;

export interface TimedEntry extends Moment {
  readonly stampMs: number;
  /** Valid until the next entry is read. */
  readonly data: Uint8Array;
}

export type OnEvent = (event: LockEvent, command: number, entry: TimedEntry) => void;

/** The entries after one base: first the sealed ones, then those that came with the query. */
class Entries {
  index: number;
  private readonly walk: SealedWalk;

  constructor(
    private readonly log: TimedLog,
    base: HistoryBase,
    segments?: SegmentList,
  ) {
    this.index = base.index;
    this.walk = log.source.walkFrom(base, segments);
  }

  /** Null at the end of the log, and where an entry cannot be read. */
  next(): Uint8Array | null {
    const { head, source } = this.log;
    if (this.index >= head.index) return null;
    try {
      const data =
        head.unsealed[this.index - (head.index - head.unsealed.length)] ?? this.walk.next();
      this.index += 1;
      return data;
    } catch (error) {
      source.note(error);
      return null;
    }
  }

  close(): void {
    this.walk.close();
  }
}

export class TimedLog {
  /** Entries and events that were replayed, and records that were loaded. */
  work = 0;
  /** Oldest first. A base that proves to be damaged is removed. */
  readonly bases: HistoryBase[];
  private readonly starts = new Map<HistoryBase, BaseStart>();
  private segments: SegmentList | undefined;
  private readonly replays = new Set<Replay>();

  constructor(
    readonly source: HistoryBases,
    readonly head: LogHead,
  ) {
    this.bases = source.list().filter(({ index }) => index <= head.index);
  }

  baseAfter(index: number): HistoryBase | undefined {
    return this.bases.find((base) => base.index > index);
  }

  /** The time of day minus the cluster time just after `base`, or without one at the log's end. */
  offsetAt(base: HistoryBase | undefined): number {
    for (let at = base; at !== undefined; at = this.baseAfter(at.index)) {
      const { offsetMs } = this.startOf(at);
      if (offsetMs !== null) return offsetMs;
    }
    return this.head.offsetMs;
  }

  /** The time of the first entry after `base`. */
  timeOf(base: HistoryBase): number {
    return this.startOf(base).stampMs + this.offsetAt(base);
  }

  /** The newest base from which a replay meets every entry at or after `sinceMs`. */
  baseAt(sinceMs: number): HistoryBase | undefined {
    const base = this.bases.find((each, at) => {
      const next = this.bases[at + 1];
      if (next === undefined) return true;
      const offsetMs = Math.max(this.offsetAt(each), this.offsetAt(next));
      return this.startOf(next).stampMs + offsetMs >= sinceMs;
    });
    return base && (base.index === 0 || this.timeOf(base) < sinceMs) ? base : undefined;
  }

  /** True if `entry`, which follows `index`, and all later entries are after `untilMs`. */
  isPast(untilMs: number, index: number, entry: TimedEntry): boolean {
    if (entry.atMs <= untilMs) return false;
    let { stampMs } = entry;
    for (const base of this.bases) {
      if (base.index <= index) continue;
      if (stampMs + this.offsetAt(base) <= untilMs) return false;
      ({ stampMs } = this.startOf(base));
    }
    return stampMs + this.head.offsetMs > untilMs;
  }

  /** Null if the base is damaged. */
  *replayFrom(base: HistoryBase): Sliced<Replay | null> {
    const machine = yield* this.source.load(base);
    if (machine === null) {
      this.bases.splice(this.bases.indexOf(base), 1);
      return null;
    }
    const { locks, leases, results } = machine.counts;
    this.work += locks + leases + results;
    const replay = new Replay(this, base, machine);
    this.replays.add(replay);
    return replay;
  }

  /** Closes the files of a replay, and lets go of its state. */
  end(replay: Replay): void {
    replay.entries.close();
    this.replays.delete(replay);
  }

  close(): void {
    for (const replay of this.replays) this.end(replay);
  }

  private startOf(base: HistoryBase): BaseStart {
    const known = this.source.starts.get(base.index) ?? this.starts.get(base);
    if (known !== undefined) return known;
    this.segments ??= this.source.segments();
    const entries = new Entries(this, base, this.segments);
    try {
      let data = entries.next();
      const stampMs = data === null ? base.stampMs : stampOf(data);
      for (let left = UNTIMED_ENTRIES_MAX; data !== null && wallTimeOf(data) === 0; left -= 1) {
        data = left > 0 ? entries.next() : null;
      }
      const start = { stampMs, offsetMs: data && wallTimeOf(data) - stampOf(data) };
      if (data === null) this.starts.set(base, start);
      else this.source.starts.set(base.index, start);
      return start;
    } finally {
      entries.close();
    }
  }
}

/** A state that moves forward through the log, one entry at a time. */
export class Replay {
  readonly entries: Entries;
  /** The time of the entry that was applied last; before the first, that of the first. */
  last: Moment;
  private readonly replayer: Replayer;
  private peeked: TimedEntry | null = null;

  constructor(
    private readonly log: TimedLog,
    readonly base: HistoryBase,
    readonly machine: LockMachine,
  ) {
    this.entries = new Entries(log, base);
    this.replayer = new Replayer(machine);
    this.last = { atMs: log.timeOf(base), isEstimated: false };
  }

  get isAtEnd(): boolean {
    return this.machine.appliedIndex >= this.log.head.index;
  }

  /** The next entry, which is not applied yet. Null at the end, and if it cannot be read. */
  peek(): TimedEntry | null {
    if (this.peeked !== null) return this.peeked;
    const data = this.entries.next();
    if (data === null) return null;
    const [stampMs, wallMs] = [stampOf(data), wallTimeOf(data)];
    const { log, entries } = this;
    const atMs =
      wallMs || stampMs + log.offsetAt(log.bases.findLast(({ index }) => index < entries.index));
    this.peeked = { data, stampMs, atMs, isEstimated: wallMs === 0 };
    return this.peeked;
  }

  /** Applies the entry that `peek` has returned. */
  apply(entry: TimedEntry, onEvent?: OnEvent): void {
    const { events } = this.machine;
    let taken = 0;
    const afterStep = (command: number): void => {
      for (; taken < events.count; taken += 1) onEvent?.(events.at(taken), command, entry);
    };
    this.replayer.apply(this.entries.index, entry.data, onEvent && afterStep);
    this.peeked = null;
    this.last = { atMs: entry.atMs, isEstimated: entry.isEstimated };
    this.log.work += 1 + events.count;
  }
}
