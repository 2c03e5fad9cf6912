/** Formats the history of locks for a terminal, in the time zone of this process. */
import { describeClaimant } from '../../views/claimant-text.js';
import { formatDuration } from '../../views/format.js';
import * as words from '../../views/history/span-text.js';
import type { SpanJson } from '../../views/json-types.js';
import { optionsText } from '../../views/options-text.js';
import { formatTable } from './output.js';

export const { gapLine, localTime, rangeText, zoneText } = words;

/** The principal, process and metadata, or else what else is known. */
export function partyText(span: SpanJson): string {
  const { client, principal_name: name, session_id: id } = span;
  const names = { metadata: words.metadataText(span), client: client ?? undefined };
  const known = describeClaimant({ ...names, principal_name: name });
  const session = client === null && id !== null ? `session ${id}` : '';
  return [known, session].filter(Boolean).join(', ') || 'no name given';
}

function cellsOf(span: SpanJson): Record<string, string> {
  const lengthMs = words.lengthOf(span, Date.now());
  return {
    start: (span.is_estimated ? '~' : '') + localTime(span.start_ms),
    end: words.endText(span) ?? '-',
    lock: span.name,
    shard: span.shard ?? '',
    what: words.SPAN_VERBS[span.kind],
    length: lengthMs === null ? '-' : formatDuration(lengthMs),
    token: String(span.fencing_token || '-'),
    outcome: words.outcomeText(span),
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
