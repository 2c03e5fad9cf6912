/**
 * Answers one query about the past of some locks, part by part, from one position on. It replays
 * from the last base before the range, so its cost follows the range and not the whole history.
 *
 * Invariant: the parts have every span that overlaps the time up to their `next` position. Where
 * an entry cannot be read, a part ends before it.
 */
import type { ShardState } from '../../core/locks/shards/shard-state.js';
import type { SpanPage, SpanQuery } from '../../replica/ports.js';
import { EventKind } from '../../schema/events.js';
import { SPAN_ROW } from '../../schema/rows/span-rows.js';
import { liveShards } from '../../schema/shards/layout.js';
import { summaryUnder } from '../../schema/shards/table.js';
import type { HistoryBase } from '../../storage/history/history-directory.js';
import { emptyPart, type HistoryPart, type HistoryPosition } from '../../wire/client/history.js';
import { packRow } from '../../wire/client/rows.js';
import type { Sliced } from '../history-bases.js';
import { HISTORY_OPEN_SPANS_MAX, HISTORY_PART_WORK, HISTORY_SPARE_STATE_BYTES } from '../limits.js';
import { baseBefore, findEnds, findStarts } from './outer-times.js';
import { type Span, SpanTracker } from './span-tracker.js';
import type { OnEvent, Replay, TimedLog } from './timed-log.js';
import { Trail } from './trail.js';

/** What a job has found, before the node's main thread adds its part. */
export type Found = Omit<SpanPage, 'work'>;
/** A job's steps. Earlier parts are passed in `found`, and the last one is returned. */
type Parts = Generator<unknown, Found>;

/** More spans are open at once than a job may keep. */
export class TooManySpans extends Error {}

export class QueryJob {
  /** The most spans in the next part. */
  limit = 0;
  /** A finished part, which the caller takes before it lets the job go on. */
  found: Found | null = null;
  private readonly tracker: SpanTracker;
  private page: Span[] = [];
  private workBefore = 0;
  private createdMs = 0;
  private isSoleOwner = true;
  private readonly shards = new Set<number>();

  constructor(
    readonly log: TimedLog,
    private readonly query: SpanQuery,
  ) {
    this.tracker = new SpanTracker(query);
  }

  /** Returns the last part. Throws TooManySpans. */
  *run(): Parts {
    const { position } = this.query;
    const trail = new Trail();
    const replay = yield* this.reach(trail);
    if (replay === null) return this.lacks(-1);
    if (!this.isReached(replay)) return this.lacks(replay.machine.appliedIndex, replay.isAtEnd);
    const { base } = replay;
    if (base.index === 0 && position.revision === 0) this.createdMs = this.log.timeOf(base);
    yield* this.begin(replay, trail);
    if (position.is_open) return yield* this.openSpans(replay, position.skip);
    const isComplete = yield* this.endedSpans(replay);
    if (isComplete) return yield* this.openSpans(replay, 0);
    const next = this.positionAt(replay, false, 0);
    if (next.revision > position.revision) return this.part('more', next, replay);
    return this.lacks(replay.machine.appliedIndex, replay.isAtEnd);
  }

  private firstBase(): HistoryBase | undefined {
    const { log } = this;
    const { position, sinceMs } = this.query;
    return position.revision > 0 ? baseBefore(log, position.revision) : log.baseAt(sinceMs);
  }

  /** True once the replay is at the query's position, or without one at the start of the range. */
  private isReached(replay: Replay): boolean {
    const { position, sinceMs } = this.query;
    if (position.revision > 0) return replay.machine.revision + 1 >= position.revision;
    const entry = replay.peek();
    return entry === null ? replay.isAtEnd && this.log.head.isCurrent : entry.atMs >= sinceMs;
  }

  /** Replays towards the position, as far as it can. Null if there is no base before it. */
  private *reach(trail: Trail): Sliced<Replay | null> {
    let replay: Replay | null = null;
    while (replay === null) {
      const base = this.firstBase();
      if (base === undefined) return null;
      replay = yield* this.log.replayFrom(base);
    }
    while (!this.isReached(replay)) {
      const entry = replay.peek();
      if (entry === null) break;
      replay.apply(entry);
      trail.note(replay);
      yield;
    }
    return replay;
  }

  /** Opens the spans of the claims that the state has, and finds when each of them began. */
  private *begin({ machine, base }: Replay, trail: Trail): Sliced<void> {
    const { log } = this;
    const older: Span[] = [];
    for (const [span, { since, revision }] of this.tracker.begin(machine)) {
      this.checkOpen();
      if (!trail.setStart(span, base.revision)) {
        const estimateMs = since + log.offsetAt(baseBefore(log, revision) ?? log.bases[0]);
        span.startMs = Math.max(0, Math.min(estimateMs, log.timeOf(base), this.query.untilMs));
        if (revision > this.query.position.after) older.push(span);
      }
      yield;
    }
    trail.clear();
    this.noteShards(machine.shards);
    if (machine.stateBytes <= HISTORY_SPARE_STATE_BYTES) yield* findStarts(log, older);
  }

  /** Replays the range, and collects the spans that end in it. False if it stops before its end. */
  private *endedSpans(replay: Replay): Sliced<boolean> {
    const { log, tracker } = this;
    const { machine } = replay;
    const onEvent: OnEvent = (event, command, entry) => {
      if (event.kind === EventKind.Shards) this.noteShards(machine.shards);
      tracker.take(machine, event, command, entry);
    };
    for (let { skip } = this.query.position; ; ) {
      const entry = replay.peek();
      if (entry === null) return replay.isAtEnd && log.head.isCurrent;
      if (log.isPast(this.query.untilMs, machine.appliedIndex, entry)) return true;
      const here = this.positionAt(replay, false, 0);
      replay.apply(entry, onEvent);
      this.checkOpen();
      if (machine.events.count > 0) {
        yield* this.add(tracker.ended.splice(0), { ...here, skip }, replay);
        skip = 0;
        const isLong = log.work - this.workBefore > HISTORY_PART_WORK;
        if (isLong) this.found = this.part('more', this.positionAt(replay, false, 0), replay);
      }
      yield;
    }
  }

  private *openSpans(replay: Replay, skip: number): Parts {
    const here = this.positionAt(replay, true, skip);
    const { open } = this.tracker;
    for (const [key, span] of open) if (!this.isWanted(span)) open.delete(key);
    // Sort by token if there is one: a span's revision depends on whether the job saw its start.
    const rankOf = ({ token, revision }: Span): number => token || revision;
    const spans = [...open]
      .sort(([key, one], [next, other]) => rankOf(one) - rankOf(other) || (key < next ? -1 : 1))
      .map(([, span]) => span);
    const end = { last: replay.last };
    yield* findEnds(this.log, replay, this.tracker);
    yield* this.add(spans, here, end);
    return this.part('done', here, end);
  }

  /** Adds the spans of one position to the page, and finishes each part that becomes full. */
  private *add(all: Span[], here: HistoryPosition, at: Pick<Replay, 'last'>): Sliced<void> {
    const spans = all.filter((span) => this.isWanted(span));
    for (let { skip } = here; skip < spans.length; skip += 1) {
      if (this.page.length >= this.limit) {
        this.found = this.part('more', { ...here, skip }, at);
        yield;
      }
      this.page.push(spans[skip] as Span);
    }
  }

  private isWanted({ revision, startMs, endMs }: Span): boolean {
    const { position, sinceMs, untilMs } = this.query;
    // After a change of the leader, an end may be earlier than its start.
    const times = [startMs, endMs ?? Number.POSITIVE_INFINITY];
    const overlaps = Math.min(...times) <= untilMs && Math.max(...times) >= sinceMs;
    return overlaps && revision > position.after;
  }

  private checkOpen(): void {
    if (this.tracker.open.size > HISTORY_OPEN_SPANS_MAX) throw new TooManySpans();
  }

  private noteShards(map: ShardState): void {
    const { names, isPrefix, shard } = this.query;
    const owns = (name: Uint8Array): boolean =>
      isPrefix
        ? [...summaryUnder(map.tables, name).slots.keys()].every((owner) => owner === map.self)
        : map.owns(name, 0, name.length);
    // Until a new shard has the layout, its state looks like that of a cluster without shards.
    this.isSoleOwner &&= map.isSharded ? map.isAttached && names.every(owns) : shard === 0;
    for (const { number } of liveShards(map)) this.shards.add(number);
  }

  private positionAt({ machine }: Replay, isOpen: boolean, skip: number): HistoryPosition {
    return { ...this.query.position, revision: machine.revision + 1, is_open: isOpen, skip };
  }

  private part(state: HistoryPart['state'], next: HistoryPosition, { last }: Pick<Replay, 'last'>) {
    const { createdMs, isSoleOwner, query } = this;
    const part = {
      ...emptyPart(state, next, last.atMs),
      spans: this.page.map((span) => packRow(SPAN_ROW, span)),
      created_ms: createdMs > query.sinceMs && query.shard === 0 ? createdMs : 0,
      is_sole_owner: isSoleOwner,
    };
    this.page = [];
    this.createdMs = 0;
    this.workBefore = this.log.work;
    return { part, shards: [...this.shards] };
  }

  /** The answer for a gap. It resumes at the first base after `index` and the query's position. */
  private lacks(index: number, isAtEnd = false): Found {
    const { log } = this;
    const { position } = this.query;
    const base = isAtEnd
      ? undefined
      : log.baseAfter(Math.max(index, this.firstBase()?.index ?? -1));
    const next = { ...position, revision: (base?.revision ?? -1) + 1, is_open: false, skip: 0 };
    const nextMs = base === undefined ? 0 : log.timeOf(base);
    return { part: emptyPart(isAtEnd ? 'stale' : 'lacks', next, nextMs), shards: [] };
  }
}
