/** A page of the history of some locks, and the cursor with which the next one is read. */
import { FIRST_POSITION, type HistoryPosition } from '../../wire/client/history.js';
import type { TimeRange } from './time-range.js';

export const GAP_REASONS = ['not_retained', 'unreachable', 'no_quorum', 'shard_removed'] as const;

/** A time for which the answer may lack holds and waits. */
export type GapJson = {
  readonly since_ms: number;
  readonly until_ms: number;
  readonly reason: (typeof GAP_REASONS)[number];
  readonly message: string;
  readonly shard?: string;
};

/** The values of a span row, or its JSON. */
export type AnySpan = Readonly<Record<string, unknown>>;

export type PageJson<Span = AnySpan> = {
  /** The range that was asked for. A null end is the present. */
  readonly since_ms: number;
  readonly until_ms: number | null;
  /** In the order of their starts. */
  readonly spans: readonly Span[];
  readonly gaps: readonly GapJson[];
  /** When the cluster was created, if that was after the start of the range. */
  readonly created_ms: number | null;
  readonly next_cursor: string | null;
  /** False if a shard that was not asked may have had one of the locks. */
  readonly covers_all_shards: boolean;
};

export interface Cursor extends TimeRange {
  /** The numbers of the shards that are left, the current one first. Empty without shards. */
  readonly shards: readonly number[];
  readonly position: HistoryPosition;
  /** The answer is complete up to this time, apart from its gaps. */
  readonly atMs: number;
  /** True while reading the spans that are still open where a gap begins. */
  readonly isBeforeGap: boolean;
  /** The member that has answered last, and so can go on without a replay; 0 for none. */
  readonly nodeId: number;
  readonly isSoleOwner: boolean;
}

export function firstCursor(
  { sinceMs, untilMs }: TimeRange,
  shards: readonly number[] = [],
): Cursor {
  const start = { position: FIRST_POSITION, atMs: sinceMs, isBeforeGap: false, nodeId: 0 };
  return { sinceMs, untilMs, shards, ...start, isSoleOwner: true };
}

/** Numbers in base 36, separated by dots. */
export function cursorText(cursor: Cursor): string {
  const { sinceMs, untilMs, position, atMs, isBeforeGap, nodeId, isSoleOwner, shards } = cursor;
  const { revision, is_open: isOpen, skip, after, scope, job } = position;
  const range = [sinceMs, untilMs !== null, untilMs ?? 0, atMs];
  const place = [revision, isOpen, skip, after, scope, job];
  const rest = [isBeforeGap, nodeId, isSoleOwner, ...shards];
  return [...range, ...place, ...rest].map((value) => Number(value).toString(36)).join('.');
}

/** Null if the text is no cursor. */
export function readCursor(text: string): Cursor | null {
  if (!/^[\da-z]{1,11}(\.[\da-z]{1,11}){12,76}$/.test(text)) return null;
  const numbers = text.split('.').map((each) => Number.parseInt(each, 36));
  if (!numbers.every(Number.isSafeInteger)) return null;
  const next = (): number => numbers.shift() as number;
  const [sinceMs, hasEnd, untilMs, atMs] = [next(), next(), next(), next()];
  const place = { revision: next(), is_open: next() > 0, skip: next(), after: next() };
  const position = { ...place, scope: next(), job: next() };
  const rest = { isBeforeGap: next() > 0, nodeId: next(), isSoleOwner: next() > 0 };
  return { sinceMs, untilMs: hasEnd ? untilMs : null, atMs, position, ...rest, shards: numbers };
}

export function byStart(one: AnySpan, other: AnySpan): number {
  const differenceIn = (name: string): number => Number(one[name]) - Number(other[name]);
  return differenceIn('start_ms') || differenceIn('revision');
}
