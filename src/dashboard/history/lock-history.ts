/** The section History of a lock's panel. It draws what the API returns, and derives no span. */

import { counted } from '../../views/format.js';
import { gapLine, localTime, rangeText } from '../../views/history/span-text.js';
import { BadTime } from '../../views/history/time-range.js';
import { printable } from '../../views/shell-quote.js';
import type { Address } from '../address.js';
import { html } from '../markup.js';
import { Problem } from '../parts.js';
import { shownUntil } from './bars.js';
import type { History, HistoryQuery } from './history-pages.js';
import { RangeForm } from './range-form.js';
import { SpanList } from './span-list.js';
import { Timeline } from './timeline.js';

/** Says how many spans are shown and up to what time, for a history with several pages. */
function reachText(history: History): string {
  const { spans, next, last, readAtMs } = history;
  const count = counted(spans.length, 'span');
  if (next === null) return `All ${count} are shown, as of ${localTime(readAtMs)}.`;
  const until = localTime(shownUntil(history, readAtMs));
  const [where, others] = last?.shard
    ? [` in the shard ${last.shard}`, ', as may other shards']
    : [];
  const rest = `Those that end later follow${others ?? ''}.`;
  return `${count} are shown, up to ${until}${where ?? ''}. ${rest}`;
}

function Spans({ history, query }: { history: History; query: HistoryQuery }) {
  const { spans, gaps, createdMs, next, isLive, isContinued, readAtMs } = history;
  // An unchanged lock extends the history to the present, unless a part of it could not be read.
  const isCurrent = isLive && !query.problem && gaps.every((gap) => gap.reason === 'not_retained');
  const nowMs = isCurrent ? Date.now() : readAtMs;
  const none = gaps.length > 0 ? 'No hold or wait is known' : 'Nobody held or waited';
  const created = createdMs && `The cluster was created at ${localTime(createdMs)}.`;
  return html`${created && html`<p class="quiet">${created}</p>`}
    ${spans.length + gaps.length > 0 && html`<${Timeline} history=${history} nowMs=${nowMs} />`}
    ${gaps.map((gap) => html`<p class="notice warning gap">${printable(gapLine(gap))}</p>`)}
    ${
      (next !== null || isContinued) &&
      html`<p class="notice info" id="more-spans">
        <span role="status">${reachText(history)}</span>${' '}
        <button class="button" aria-disabled=${next === null || query.isLoading}
          onClick=${query.goOn}>Show more</button>
      </p>`
    }
    ${spans.length > 0 && html`<${SpanList} spans=${spans} nowMs=${nowMs} />`}
    ${spans.length === 0 && next === null && html`<p id="no-spans">${none} in this time.</p>`}`;
}

export function LockHistory(shown: { query: HistoryQuery; address: Address; auditLink: string }) {
  const { query, address, auditLink } = shown;
  const { range, value: history, problem } = query;
  const isRange = !(range instanceof BadTime);
  const isWaiting = isRange && history === null && problem === '';
  return html`<section id="history" aria-label="History" aria-busy=${isWaiting || query.isLoading}>
    <h3>History <a href=${auditLink}>Events in Audit</a></h3>
    <${RangeForm} address=${address} query=${query} />
    ${isRange && html`<p class="quiet" id="history-range">${rangeText(range, Date.now())}</p>`}
    <${Problem} polled=${query} />
    ${isWaiting && html`<p class="quiet">Loading…</p>`}
    ${history && html`<${Spans} history=${history} query=${query} />`}
  </section>`;
}
