/** Formats the history of locks for a terminal, in the time zone of this process. */
import { describeClaimant } from '../../views/claimant-text.js';
import type { GapJson } from '../../views/history/page.js';
import type { TimeRange } from '../../views/history/time-range.js';
import type { SpanJson } from '../../views/json-types.js';
import { optionsText } from '../../views/options-text.js';
import { formatDuration } from './duration.js';
import { formatTable } from './output.js';

const VERBS = { hold: 'held', wait: 'waited', delay: 'delayed' } as const;
const GOING_ON = { hold: 'still held', wait: 'still waiting', delay: 'still delayed' } as const;
const DATE_LENGTH = 'YYYY-MM-DD '.length;

/** `2027-01-08 03:12:00.000`. */
export function localTime(unixMs: number): string {
  const shown = new Date(unixMs - new Date(unixMs).getTimezoneOffset() * 60_000);
  return shown.toISOString().slice(0, -1).replace('T', ' ');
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

export function rangeText({ sinceMs, untilMs }: TimeRange): string {
  const zones = new Set([sinceMs, untilMs ?? Date.now()].map(zoneText));
  const end = untilMs === null ? 'now' : localTime(untilMs);
  const range = sinceMs === untilMs ? `at ${end}` : `from ${localTime(sinceMs)} to ${end}`;
  return `${range}, time zone ${[...zones].join(', then ')}`;
}

/** The principal, process and metadata, or else what else is known. */
export function partyText(span: SpanJson): string {
  const { metadata, metadata_base64: bytes, client, principal_name: name, session_id: id } = span;
  const names = { metadata: bytes ? `base64:${bytes}` : metadata, client: client ?? undefined };
  const known = describeClaimant({ ...names, principal_name: name });
  const session = client === null && id !== null ? `session ${id}` : '';
  return [known, session].filter(Boolean).join(', ') || 'no name given';
}

function cellsOf(span: SpanJson): Record<string, string> {
  const { kind, start_ms: startMs, end_ms: endMs, duration_ms: durationMs, cause } = span;
  const [start, mark] = [localTime(startMs), span.is_estimated ? '~' : ''];
  const end = endMs === null ? '-' : localTime(endMs);
  const isSameDay = end.slice(0, DATE_LENGTH) === start.slice(0, DATE_LENGTH);
  const lengthMs = durationMs ?? (cause === null ? Date.now() - startMs : null);
  return {
    start: mark + start,
    end: isSameDay ? end.slice(DATE_LENGTH) : end,
    lock: span.name,
    shard: span.shard ?? '',
    what: VERBS[kind],
    length: lengthMs === null ? '-' : formatDuration(lengthMs),
    token: String(span.fencing_token || '-'),
    outcome: cause === null ? GOING_ON[kind] : cause.replaceAll('_', ' '),
    who: [partyText(span), optionsText(span)].filter(Boolean).join('; '),
  };
}

/** A table with its heading; nothing without spans. */
export function spanLines(spans: readonly SpanJson[], isOfPrefix: boolean): string[] {
  const rows = spans.map(cellsOf);
  const isShown = (column: string): boolean =>
    (column !== 'lock' || isOfPrefix) && rows.some((row) => row[column] !== '');
  const columns = Object.keys(rows[0] ?? {}).filter(isShown);
  if (rows.length === 0) return [];
  return formatTable([columns, ...rows.map((row) => columns.map((column) => row[column] ?? ''))]);
}

export function gapLine({ since_ms: sinceMs, until_ms: untilMs, message, shard }: GapJson): string {
  const where = shard === undefined ? '' : ` in the shard ${shard}`;
  return `unknown from ${localTime(sinceMs)} to ${localTime(untilMs)}${where}: ${message}`;
}
