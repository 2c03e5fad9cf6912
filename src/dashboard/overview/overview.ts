/** The first view: totals, members, charts, the busiest locks and live events. */
import { EventBadge, EventSubject } from '../events/event-text.js';
import { formatCount } from '../format.js';
import { html } from '../markup.js';
import { Card, LockLink, Time } from '../parts.js';
import { allowsSome, Narrowed, Needs } from '../rights.js';
import { coverageOf } from '../shards/scope.js';
import type { ViewProps } from '../view.js';
import { Charts } from './charts.js';
import { Members } from './members.js';
import { Totals } from './totals.js';

const ROWS_SHOWN = 10;
const LOCK_EVENTS: ReadonlySet<string> = new Set([
  'granted',
  'ended',
  'share_ended',
  'queued',
  'left',
]);

function HotLocks({ recent: { events, closed }, scope }: ViewProps) {
  const counts = new Map<string, number>();
  for (const { name, type } of events) {
    if (LOCK_EVENTS.has(type)) counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  const hot = [...counts].sort((left, right) => right[1] - left[1]).slice(0, ROWS_SHOWN);
  const most = hot[0]?.[1] ?? 1;
  const note = events.length > 0 && `of the last ${formatCount(events.length)} events`;
  return html`<${Card} title="Busiest locks" covers=${coverageOf(scope, closed)} note=${note}>
    <ol id="hot" class="rows">
      ${hot.map(
        ([name, count]) => html`<li key=${name}>
          <${LockLink} name=${name} />
          <span class="bar"><span style=${{ width: `${(100 * count) / most}%` }} /></span>
          <span class="number">${formatCount(count)}</span>
        </li>`,
      )}
    </ol>
    ${hot.length === 0 && html`<p class="empty">No lock was used since this page was opened.</p>`}
  <//>`;
}

function Events({ recent, caller, scope }: ViewProps) {
  const note = recent.isSampled && 'sampled: too many to follow';
  return html`<${Card} title="Live events" covers=${coverageOf(scope, recent.closed)} note=${note}>
    <${Narrowed} caller=${caller} verb="watch" />
    <ol id="events" class="rows">
      ${recent.events.slice(0, ROWS_SHOWN).map(
        (event) => html`<li key="${event.shard} ${event.revision}">
          <${Time} unixMs=${event.unixMs} />
          <${EventSubject} event=${event} />
          ${scope.isAll && html`<span class="quiet">${event.shard}</span>`}
          <${EventBadge} event=${event} />
        </li>`,
      )}
    </ol>
    ${recent.events.length === 0 && html`<p class="empty">Events appear here as they happen.</p>`}
  <//>`;
}

export function Overview(given: ViewProps) {
  const { caller, health, samples, scope } = given;
  const withVerb = (verb: string, what: string, shown: unknown): unknown =>
    allowsSome(caller, verb)
      ? shown
      : html`<div class="card"><${Needs} what=${what} verb=${verb} /></div>`;
  const members = (scope.isAll ? scope.states : [{ name: scope.shard, health }]).map(
    ({ name, health: its }) =>
      its && html`<${Members} health=${its} shard=${name} isOwn=${name === scope.own} />`,
  );
  const cluster = health && html`<${Totals} health=${health} scope=${scope} />${members}`;
  const charts = html`<${Charts} ...${samples} scope=${scope} />`;
  const activity = html`<div class="halves">
    <${HotLocks} ...${given} /><${Events} ...${given} />
  </div>`;
  return html`${withVerb('status', 'Showing the health of the cluster', cluster)}
    ${withVerb('metrics', 'Showing throughput and latency', charts)}
    ${withVerb('watch', 'Showing live events', activity)}`;
}
