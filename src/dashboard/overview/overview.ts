/** The first view: totals, members, charts, the busiest locks and live events. */
import { EventBadge, EventSubject } from '../events/event-text.js';
import { type Received, timeOf } from '../events/recent-events.js';
import { NO_VALUE } from '../format.js';
import { html } from '../markup.js';
import { Card, Time } from '../parts.js';
import { allowsSome, Narrowed, Needs } from '../rights.js';
import { coverageOf } from '../shards/scope.js';
import type { ViewProps } from '../view.js';
import { BusiestLocks } from './busiest.js';
import { Charts } from './charts.js';
import { Members } from './members.js';
import { Totals } from './totals.js';

const ROWS_SHOWN = 10;

function EventTime({ event, offsetMs }: { event: Received; offsetMs: number | null }) {
  const time = timeOf(event, offsetMs);
  if (time !== null) return html`<${Time} ...${time} />`;
  return html`<span class="quiet" title="It happened while the page had no connection.">
    ${NO_VALUE}
  </span>`;
}

function Events({ recent, caller, scope, clockOffsetMs }: ViewProps) {
  const note = recent.isSampled && 'sampled: too many to follow';
  return html`<${Card} title="Live events" covers=${coverageOf(scope, recent.closed)} note=${note}>
    <${Narrowed} caller=${caller} verb="watch" />
    <ol id="events" class="rows">
      ${recent.events.slice(0, ROWS_SHOWN).map(
        (event) => html`<li key="${event.shard} ${event.revision}">
          <${EventTime} event=${event}
            offsetMs=${event.shard === scope.shard ? clockOffsetMs : null} />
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
  const { caller, health, samples, scope, isSilent } = given;
  const withVerb = (verb: string, what: string, shown: unknown): unknown =>
    allowsSome(caller, verb)
      ? shown
      : html`<div class="card"><${Needs} what=${what} verb=${verb} /></div>`;
  const members = (scope.isAll ? scope.states : [{ name: scope.shard, health }]).map(
    ({ name, health: its }) =>
      its && html`<${Members} health=${its} shard=${name} isOwn=${name === scope.own} />`,
  );
  const cluster = health && html`<${Totals} ...${{ health, scope, isSilent }} />${members}`;
  const charts = html`<${Charts} ...${samples} scope=${scope} />`;
  const activity = html`<div class="halves">
    <${BusiestLocks} ...${given} /><${Events} ...${given} />
  </div>`;
  return html`${withVerb('status', 'Showing the health of the cluster', cluster)}
    ${withVerb('metrics', 'Showing throughput and latency', charts)}
    ${withVerb('watch', 'Showing live events', activity)}`;
}
