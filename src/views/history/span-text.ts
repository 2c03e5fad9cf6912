/** The words for spans, gaps and ranges of a history, in the time zone of this process. */
import type { SpanJson } from '../json-types.js';
import { isoText, localOffsetAt } from './calendar.js';
import type { GapJson } from './page.js';
import type { TimeRange } from './time-range.js';

export const SPAN_VERBS = { hold: 'held', wait: 'waited', delay: 'delayed' } as const;
const GOING_ON = { hold: 'still held', wait: 'still waiting', delay: 'still delayed' } as const;
const DATE_LENGTH = 'YYYY-MM-DD '.length;

/** `2027-01-08 03:12:00.000`. */
export function localTime(unixMs: number): string {
  return isoText(unixMs + localOffsetAt(unixMs))
    .slice(0, -1)
    .replace('T', ' ');
}

/** `Europe/Berlin (UTC+01:00)`, with the offset that it has at that time. */
export function zoneText(unixMs: number): string {
  const format = new Intl.DateTimeFormat('en', { timeZoneName: 'longOffset' });
  const offset = format.formatToParts(unixMs).find(({ type }) => type === 'timeZoneName')?.value;
  const { timeZone } = format.resolvedOptions();
  const utc = String(offset).replace('GMT', 'UTC');
  return timeZone === undefined || timeZone === 'UTC'
    ? utc.replace('+00:00', '')
    : `${timeZone} (${utc})`;
}

export function rangeText({ sinceMs, untilMs }: TimeRange, nowMs: number): string {
  const zones = new Set([sinceMs, untilMs ?? nowMs].map(zoneText));
  const end = untilMs === null ? 'now' : localTime(untilMs);
  const range = sinceMs === untilMs ? `at ${end}` : `from ${localTime(sinceMs)} to ${end}`;
  return `${range}, time zone ${[...zones].join(', then ')}`;
}

export function gapLine({ since_ms: sinceMs, until_ms: untilMs, message, shard }: GapJson): string {
  const where = shard === undefined ? '' : ` in the shard ${shard}`;
  return `unknown from ${localTime(sinceMs)} to ${localTime(untilMs)}${where}: ${message}`;
}

/** The end, without its date if that is the date of the start. Null if it has no known end. */
export function endText({ start_ms: startMs, end_ms: endMs }: SpanJson): string | null {
  if (endMs === null) return null;
  const end = localTime(endMs);
  return end.startsWith(localTime(startMs).slice(0, DATE_LENGTH)) ? end.slice(DATE_LENGTH) : end;
}

/** In ms, and up to `nowMs` if it goes on. Null if its end is unknown. */
export function lengthOf(span: SpanJson, nowMs: number): number | null {
  return span.duration_ms ?? (span.cause === null ? nowMs - span.start_ms : null);
}

export function outcomeText({ kind, cause }: SpanJson): string {
  return cause === null ? GOING_ON[kind] : cause.replaceAll('_', ' ');
}

/** Metadata that is not text is given in base 64. */
export function metadataText({ metadata, metadata_base64: bytes }: SpanJson): string | null {
  return bytes ? `base64:${bytes}` : metadata;
}
