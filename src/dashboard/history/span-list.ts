/** The holds, waits and delays of a history as a list, the latest first. */
import { useMemo } from 'preact/hooks';
import { formatDuration } from '../../views/format.js';
import {
  endText,
  lengthOf,
  localTime,
  metadataText,
  outcomeText,
  SPAN_VERBS,
} from '../../views/history/span-text.js';
import type { SpanJson } from '../../views/json-types.js';
import { printable } from '../../views/shell-quote.js';
import { toneOfCause } from '../events/event-text.js';
import { type Name, NameFacts } from '../locks/owner.js';
import { optionsText } from '../locks/usage-text.js';
import { html } from '../markup.js';
import { ESTIMATE_MARK, Time } from '../parts.js';

function namesOf(span: SpanJson): Name[] {
  const known = {
    owner: span.owner,
    principal: span.principal_name,
    client: span.client,
    session: span.client === null ? span.session_id?.slice(0, 8) : null,
    metadata: metadataText(span),
    shard: span.shard,
  };
  return Object.entries(known).flatMap(([label, text]) => (text ? [[label, text] as const] : []));
}

/** For the tooltip of a bar. */
export function summaryOf(span: SpanJson): string {
  const start = (span.is_estimated ? ESTIMATE_MARK : '') + localTime(span.start_ms);
  const end = endText(span);
  return [
    `${SPAN_VERBS[span.kind]} from ${start}${end ? ` to ${end}` : ''}: ${outcomeText(span)}`,
    ...namesOf(span).map(([label, text]) => `${label} ${printable(text)}`),
  ].join('\n');
}

function rowOf(span: SpanJson, lengthMs: number | null): unknown {
  const { kind, cause, fencing_token: token, end_ms: endMs, is_estimated: isEstimated } = span;
  const time = (unixMs: number, text: string | null): unknown =>
    html`<${Time} unixMs=${unixMs} text=${text} isEstimated=${isEstimated} />`;
  const length = lengthMs !== null && (isEstimated ? ESTIMATE_MARK : '') + formatDuration(lengthMs);
  // The expiry of a delay is its ordinary end.
  const isOrdinary = kind === 'delay' && cause === 'expired';
  const tone = cause === null ? 'info' : toneOfCause(isOrdinary ? null : cause);
  const options = optionsText(span);
  return html`<li class=${kind}>
    <div class="span-head">
      <b>${SPAN_VERBS[kind]} <span class="number">${length}</span></b>
      <span class="badge outcome ${tone}">${outcomeText(span)}</span>
      ${options && html`<span class="badge">${options}</span>`}
      ${token > 0 && html`<span class="quiet number token-number">token ${token}</span>`}
    </div>
    <div class="quiet">
      ${time(span.start_ms, localTime(span.start_ms))}
      ${endMs !== null && html` to ${time(endMs, endText(span))}`}
    </div>
    <div><${NameFacts} names=${namesOf(span)} /></div>
  </li>`;
}

/** A row that has ended is built once, because the panel is drawn again at every poll. */
function Row({ span, nowMs }: { span: SpanJson; nowMs: number }) {
  const lengthMs = lengthOf(span, nowMs);
  return useMemo(() => rowOf(span, lengthMs), [span, lengthMs]);
}

export function SpanList({ spans, nowMs }: { spans: readonly SpanJson[]; nowMs: number }) {
  return html`<ol id="spans" tabindex="0" aria-label="Holds, waits and delays">
    ${spans.map(
      (span) => html`<${Row} key=${`${span.shard} ${span.kind} ${span.revision}`} span=${span}
        nowMs=${nowMs} />`,
    )}
  </ol>`;
}
