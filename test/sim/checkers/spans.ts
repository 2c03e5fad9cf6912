/**
 * The history query tells the holds and waits that the events of the run have, from the first entry
 * on and from the middle of the log.
 */
import { messageOf } from '../../../src/collections/error-message.js';
import { SPAN_ROW } from '../../../src/schema/rows/span-rows.js';
import type { Settings } from '../../../src/schema/settings.js';
import { FIRST_POSITION } from '../../../src/wire/client/history.js';
import { unpackRow } from '../../../src/wire/client/rows.js';
import type { LedgerEntry, SeenEvent } from '../ledger.js';
import { spansIn } from './memory-bases.js';
import { Verdict } from './verdict.js';

const [GRANTED, ENDED, QUEUED, LEFT, SHARE_ENDED, DOWNGRADED, DELAY_ENDED] = [
  1, 2, 3, 4, 18, 19, 20,
];

export interface PairedSpan {
  readonly kind: string;
  readonly first: SeenEvent;
  last?: SeenEvent;
}

/** Pairs each event that begins a hold, wait or delay with the one that ends it. */
export function pairEvents(events: readonly SeenEvent[]): PairedSpan[] {
  const spans: PairedSpan[] = [];
  const open = new Map<string, PairedSpan>();
  for (const event of events) {
    const { kind, token, place, lock, options } = event;
    const end = (of: string, number?: number): void => {
      const span = open.get(`${of} ${number} ${lock}`);
      if (span !== undefined) span.last ??= event;
    };
    const begin = (of: string, number: number): void => {
      spans.push({ kind: of, first: event });
      open.set(`${of} ${number} ${lock}`, spans.at(-1)!);
    };
    if (kind === GRANTED) end('hold', options?.previousToken);
    if (kind === GRANTED || kind === LEFT) end('wait', place);
    if ([ENDED, SHARE_ENDED, DOWNGRADED].includes(kind)) end('hold', token);
    if (kind === DELAY_ENDED) end('delay', token);
    if (kind === GRANTED || kind === DOWNGRADED) begin('hold', token);
    if (kind === QUEUED) begin('wait', place);
    if (options?.unavailableUntil) begin('delay', token);
  }
  return spans;
}

/** A wait has the token of the grant that has ended it. */
export function tokenOf({ kind, first, last }: PairedSpan): number {
  return kind === 'wait' ? (last?.token ?? 0) : first.token;
}

function told(entries: readonly LedgerEntry[], settings: Settings, revision: number): string[] {
  const position = { ...FIRST_POSITION, revision };
  const range = { sinceMs: 0, untilMs: Number.MAX_SAFE_INTEGER };
  const query = { names: [new Uint8Array(0)], isPrefix: true, ...range, position, shard: 0 };
  const head = { index: entries.length, offsetMs: 0, isCurrent: true };
  const log = entries.map(({ data }) => data);
  return spansIn(log, { query, limit: Infinity, head }, settings).part.spans.map((row) => {
    const { kind, name, fencing_token: token, end_ms: endMs } = unpackRow(SPAN_ROW, row);
    return `${kind} ${name} ${token} ${endMs === null ? 'open' : 'ended'}`;
  });
}

export function checkSpans(entries: readonly LedgerEntry[], settings: Settings): Verdict {
  const verdict = new Verdict('spans');
  const spans = pairEvents(entries.flatMap(({ events }) => events));
  for (const from of [0, (entries[entries.length >> 1]?.revision ?? 0) + 1]) {
    const wanted = spans
      .filter(({ last }) => (last?.revision ?? Infinity) >= from)
      .map(
        (span) =>
          `${span.kind} ${span.first.lock} ${tokenOf(span)} ${span.last ? 'ended' : 'open'}`,
      )
      .sort();
    try {
      const found = told(entries, settings, from).sort();
      const at = wanted.findIndex((line, position) => line !== found[position]);
      const isSame = at < 0 && found.length === wanted.length;
      verdict.demand(isSame, () => `from ${from}: ${found.at(at)}, wanted ${wanted[at]}`);
    } catch (error) {
      verdict.demand(false, () => `from ${from}: ${messageOf(error)}`);
    }
  }
  return verdict;
}
