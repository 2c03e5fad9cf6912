/**
 * Finds the starts and ends of spans that lie outside the time range of a query. Each search
 * replays only the intervals between two bases (snapshots) that contain one. It replays at least
 * one interval, and more only while that costs no more than the query itself has so far.
 */
import type { LockMachine } from '../../core/locks/lock-machine.js';
import { Mode } from '../../schema/primitives.js';
import { CAUSE_UNKNOWN, SpanKind } from '../../schema/rows/span-rows.js';
import type { HistoryBase } from '../../storage/history/history-directory.js';
import type { Sliced } from '../history-bases.js';
import { HISTORY_OUTER_WORK } from '../limits.js';
import { modeOf, type Span, type SpanTracker } from './span-tracker.js';
import type { OnEvent, Replay, TimedLog } from './timed-log.js';

function workLimitOf({ work }: TimedLog): number {
  return work + Math.max(work, HISTORY_OUTER_WORK);
}

/** The newest base before the event with this revision. */
export function baseBefore({ bases }: TimedLog, revision: number): HistoryBase | undefined {
  return bases.findLast((base) => base.revision < revision);
}

/** True if the span's shared lease is still exclusive in this state, so its start is unknown. */
function isDowngradedLater(span: Span, { claims }: LockMachine): boolean {
  if (span.kind !== SpanKind.Hold || modeOf(span) !== Mode.Shared) return false;
  const [first] = claims.of(span.name);
  return first?.number === span.token && modeOf(first) === Mode.Exclusive;
}

/** Replaces estimated starts by the times of their entries, the newest interval first. */
export function* findStarts(log: TimedLog, spans: readonly Span[]): Sliced<void> {
  const workLimit = workLimitOf(log);
  const left = [...spans].sort((one, other) => one.revision - other.revision);
  while (left.length > 0 && log.work < workLimit) {
    const base = baseBefore(log, (left.at(-1) as Span).revision);
    if (base === undefined) return;
    const replay = yield* log.replayFrom(base);
    if (replay === null) continue;
    for (const span of left.splice(left.findIndex(({ revision }) => revision > base.revision))) {
      for (let entry = replay.peek(); entry !== null; entry = replay.peek()) {
        if (replay.machine.revision >= span.revision) break;
        replay.apply(entry);
        yield;
      }
      if (replay.machine.revision < span.revision) break;
      span.startMs = replay.last.atMs;
      span.isEstimated = replay.last.isEstimated || isDowngradedLater(span, replay.machine);
    }
    log.end(replay);
  }
}

/** Replays up to the next base. Returns false if it has met an entry that cannot be read. */
function* followInterval(log: TimedLog, replay: Replay, tracker: SpanTracker): Sliced<boolean> {
  const { machine } = replay;
  const endIndex = log.baseAfter(machine.appliedIndex)?.index ?? log.head.index;
  const onEvent: OnEvent = (...taken) => tracker.take(machine, ...taken);
  while (tracker.open.size > 0 && machine.appliedIndex < endIndex) {
    const entry = replay.peek();
    if (entry === null) return false;
    replay.apply(entry, onEvent);
    yield;
  }
  return true;
}

/** Replays from the last base at or after `index` with all spans still open, else the first. */
function* lastWithAll(log: TimedLog, index: number, tracker: SpanTracker): Sliced<Replay | null> {
  for (;;) {
    let later = log.bases.filter((base) => base.index >= index);
    while (later.length > 1) {
      const middle = later.length >> 1;
      const hasAll = yield* hasAllAt(log, later[middle] as HistoryBase, tracker);
      if (hasAll === null) later.splice(middle, 1);
      else later = hasAll ? later.slice(middle) : later.slice(0, middle);
    }
    if (later[0] === undefined) return null;
    const replay = yield* log.replayFrom(later[0]);
    if (replay !== null) return replay;
  }
}

/** True if all tracked spans are still open at `base`. Null if the base is damaged. */
function* hasAllAt(log: TimedLog, base: HistoryBase, tracker: SpanTracker): Sliced<boolean | null> {
  const replay = yield* log.replayFrom(base);
  if (replay === null) return null;
  log.end(replay);
  return tracker.endedIn(replay.machine).length === 0;
}

/** Sets the cause `unknown` on open spans that have ended in `later`, or without it on all. */
function giveUp(tracker: SpanTracker, later?: LockMachine): void {
  for (const key of later ? tracker.endedIn(later) : [...tracker.open.keys()]) {
    (tracker.open.get(key) as Span).cause = CAUSE_UNKNOWN;
    tracker.open.delete(key);
  }
}

/** Ends each open span, leaves it open if it still is, or gives it the cause `unknown`. */
export function* findEnds(log: TimedLog, first: Replay, tracker: SpanTracker): Sliced<void> {
  tracker.opensSpans = false;
  const workLimit = workLimitOf(log);
  for (let replay: Replay | null = first; replay !== null; ) {
    const isWhole = yield* followInterval(log, replay, tracker);
    log.end(replay);
    if (tracker.open.size === 0 || (replay.isAtEnd && log.head.isCurrent)) return;
    if (replay.isAtEnd || (replay !== first && log.work >= workLimit)) break;
    const index: number = replay.machine.appliedIndex + Number(!isWhole);
    replay = yield* lastWithAll(log, index, tracker);
    if (replay !== null) giveUp(tracker, replay.machine);
  }
  giveUp(tracker);
}
