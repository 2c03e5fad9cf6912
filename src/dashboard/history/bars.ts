/** Places spans and gaps on a time axis. Spans of one kind that overlap get separate lanes. */
import type { GapJson } from '../../views/history/page.js';
import type { SpanJson } from '../../views/json-types.js';
import type { History } from './history-pages.js';

/** fromMs < toMs. */
export interface Axis {
  readonly fromMs: number;
  readonly toMs: number;
}

/** In percent of the axis. */
export interface Extent {
  readonly x: number;
  readonly width: number;
}

export interface Bar extends Extent {
  readonly span: SpanJson;
  readonly lane: number;
}

/** A shorter span would be invisible. */
const WIDTH_MIN = 0.6;
const AXIS_MS_MIN = 10;

/** The end of the range, or of the part that has been read. */
export function shownUntil({ range, next, last }: History, nowMs: number): number {
  const readUntilMs = (next === null ? null : last?.end_ms) ?? nowMs;
  return Math.min(readUntilMs, range.untilMs ?? nowMs);
}

/** Leaves out the empty start of the range, so that a few recent spans fill the width. */
export function axisOf(history: History, nowMs: number): Axis {
  const { range, spans, gaps } = history;
  const starts = [spans.at(-1)?.start_ms ?? nowMs, ...gaps.map((gap) => gap.since_ms)];
  const fromMs = Math.max(range.sinceMs, Math.min(...starts));
  // The browser's clock may be behind the leader's, and another shard may have later spans.
  const lastMs = spans.reduce((most, span) => Math.max(most, span.end_ms ?? span.start_ms), 0);
  const toMs = Math.max(shownUntil(history, nowMs), Math.min(lastMs, range.untilMs ?? lastMs));
  return { fromMs, toMs: Math.max(toMs, fromMs + AXIS_MS_MIN) };
}

export function extentOf({ fromMs, toMs }: Axis, startMs: number, endMs: number): Extent {
  const percent = (ms: number): number =>
    Math.min(100, Math.max(0, (100 * (ms - fromMs)) / (toMs - fromMs)));
  const width = Math.max(WIDTH_MIN, percent(endMs) - percent(startMs));
  return { x: Math.min(percent(startMs), 100 - width), width };
}

/** A span whose end is unknown is drawn up to the gap that hides its end. */
function drawnEnd(span: SpanJson, gaps: readonly GapJson[]): number {
  const { start_ms: startMs, end_ms: endMs, cause } = span;
  if (endMs !== null || cause === null) return endMs ?? Number.POSITIVE_INFINITY;
  const gap = gaps.find((each) => each.until_ms >= startMs && each.shard === span.shard);
  return Math.max(startMs, gap?.since_ms ?? Number.POSITIVE_INFINITY);
}

/** The bars of one kind, the earliest first. Each takes the first lane that is free. */
export function barsOf({ spans, gaps }: History, kind: SpanJson['kind'], axis: Axis): Bar[] {
  const laneEnds: number[] = [];
  const chosen = spans.filter((span) => span.kind === kind).reverse();
  return chosen.map((span) => {
    const free = laneEnds.findIndex((endMs) => endMs <= span.start_ms);
    const [lane, endMs] = [free < 0 ? laneEnds.length : free, drawnEnd(span, gaps)];
    laneEnds[lane] = endMs;
    return { span, lane, ...extentOf(axis, span.start_ms, endMs) };
  });
}
