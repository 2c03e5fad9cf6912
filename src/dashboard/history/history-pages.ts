/**
 * Reads the history of one lock. A query replays the log on the node, so it is repeated only when
 * the lock has changed within the range.
 */
import { useMemo, useRef, useState } from 'preact/hooks';
import type { GapJson, PageJson } from '../../views/history/page.js';
import { BadTime, readRange, type TimeRange } from '../../views/history/time-range.js';
import type { SpanJson } from '../../views/json-types.js';
import type { Address } from '../address.js';
import { read } from '../node.js';
import { type Polled, usePolled } from '../poll.js';

/** As in limits.ts, which the page cannot import. */
const PAGE_SPANS = 1_000;
const DEADLINE_MS = 20_000;
const RELOAD_MS_MIN = 4_000;
/** The API takes a time in ms only with this many digits. */
const TIME_DIGITS = 13;

/** The parameters of the address that hold the range, cleared. */
export const DEFAULT_RANGE = { at: null, since: null, until: null };

export interface History {
  readonly range: TimeRange;
  /** The latest start first. */
  readonly spans: readonly SpanJson[];
  readonly gaps: readonly GapJson[];
  readonly createdMs: number | null;
  /** Where the next page begins; null if the range is complete. */
  readonly next: string | null;
  /** The span of the last page that ended latest. */
  readonly last: SpanJson | undefined;
  /** True if the user has loaded further pages. */
  readonly isContinued: boolean;
  /** True if the history is read again when the lock changes. */
  readonly isLive: boolean;
  /** The lock's `state`, as useHistory got it before this read. */
  readonly state: string | null;
  readonly readAtMs: number;
}

export interface HistoryQuery extends Polled<History> {
  readonly range: TimeRange | BadTime;
  /** Adds the next page. */
  goOn(): void;
  /** Reads the range again, from the present if it is relative. */
  reload(): void;
}

function rangeOf({ parameters }: Address): TimeRange | BadTime {
  const given = (name: string): string | undefined => parameters[name]?.trim() || undefined;
  try {
    const times = { at: given('at'), since: given('since'), until: given('until') };
    return readRange(times, { nowMs: Date.now(), isUtc: false });
  } catch (error) {
    if (error instanceof BadTime) return error;
    throw error;
  }
}

function timeText(unixMs: number | null): string | null {
  if (unixMs === null) return null;
  return String(Math.min(unixMs, 10 ** TIME_DIGITS - 1)).padStart(TIME_DIGITS, '0');
}

/** Reads until a page is full or the range is complete, because the node may return less. */
async function readHistory(
  { name, range, state }: Pick<History, 'range' | 'state'> & { name: string },
  earlier: History | null,
  isWanted: () => boolean,
): Promise<History> {
  const askedAtMs = Date.now();
  const times = { since: timeText(range.sinceMs), until: timeText(range.untilMs) };
  const pages: PageJson<SpanJson>[] = [];
  let [next, limit] = [earlier?.next ?? null, PAGE_SPANS];
  do {
    const from = next === null ? times : { cursor: next };
    const page: PageJson<SpanJson> = await read(
      'v1/history',
      { name, limit, ...from },
      DEADLINE_MS,
    );
    pages.push(page);
    limit -= page.spans.length;
    next = page.next_cursor;
  } while (next !== null && limit > 0 && isWanted());
  const endOf = ({ end_ms: endMs }: SpanJson): number => endMs ?? Number.MAX_SAFE_INTEGER;
  const spans = [...(earlier?.spans ?? []), ...pages.flatMap((page) => page.spans)];
  return {
    range,
    spans: spans.sort((a, b) => b.start_ms - a.start_ms || b.revision - a.revision),
    gaps: [...(earlier?.gaps ?? []), ...pages.flatMap((page) => page.gaps)],
    createdMs: earlier?.createdMs ?? pages.find((page) => page.created_ms)?.created_ms ?? null,
    next,
    last: [...(pages.at(-1)?.spans ?? [])].sort((a, b) => endOf(b) - endOf(a))[0],
    isContinued: earlier !== null,
    isLive: earlier === null && next === null && (range.untilMs ?? askedAtMs) >= askedAtMs,
    state,
    readAtMs: Date.now(),
  };
}

/**
 * The value is always that of this lock and of the range in `address`.
 *
 * @param state changes whenever the lock does. Nothing is read before it is first given.
 */
export function useHistory(name: string, address: Address, state: string | null): HistoryQuery {
  const { at, since, until } = address.parameters;
  const [reloads, setReloads] = useState(0);
  const range = useMemo(() => rangeOf(address), [at, since, until, reloads]);
  const [continued, setContinued] = useState<History | null>(null);
  const earlier = continued?.range === range ? continued : null;
  const latest = useRef(state);
  latest.current = state ?? latest.current;
  const canAsk = latest.current !== null && !(range instanceof BadTime);
  const polled = usePolled<History>(
    canAsk ? JSON.stringify([name, range, reloads, earlier?.next]) : null,
    async (isWanted, known) => {
      const isDue = known?.isLive && Date.now() - known.readAtMs >= RELOAD_MS_MIN;
      if (known !== null && !(isDue && known.state !== latest.current)) return known;
      const query = { name, range: range as TimeRange, state: latest.current };
      return readHistory(query, earlier, isWanted);
    },
    'costly',
  );
  const value = (canAsk && !polled.isLoading ? polled.value : null) ?? earlier;
  return {
    ...polled,
    problem: canAsk ? polled.problem : '',
    value,
    atMs: value?.readAtMs ?? 0,
    range,
    goOn: () => value?.next && setContinued(value),
    reload: () => setReloads(reloads + 1),
  };
}
