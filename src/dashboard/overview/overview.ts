/** The first view: totals, members, charts, the busiest locks and live events. */
import { linkTo } from '../address.js';
import { EventBadge, EventSubject } from '../events/event-text.js';
import type { Recent } from '../events/recent-events.js';
import { formatBytes, formatCount, NO_VALUE } from '../format.js';
import { type Health, toneOf } from '../health.js';
import { html } from '../markup.js';
import type { Caller } from '../node.js';
import { Card, LockLink, Time } from '../parts.js';
import { allowsSome, Narrowed, Needs } from '../rights.js';
import type { ViewProps } from '../view.js';
import { Charts } from './charts.js';
import { Members } from './members.js';

const ROWS_SHOWN = 10;
/** After a restore the revision has 16 digits, which need smaller type. */
const LARGE_DIGITS_MAX = 10;
const LOCK_EVENTS: ReadonlySet<string> = new Set([
  'granted',
  'ended',
  'share_ended',
  'queued',
  'left',
]);
const VERDICTS = { good: 'Healthy', warning: 'At risk', critical: 'Critical' };

/** The leader's bound is the one that refuses leases. */
function stateTile({ members, leader_id: leader, node }: Health): readonly [string, string] {
  const member = members.find(({ node_id: id }) => id === (leader ?? node));
  const { state_bytes: used, state_bytes_max: limit } = member ?? {};
  if (typeof used !== 'number') return [NO_VALUE, 'Limits →'];
  const share = limit && `${Math.floor((100 * used) / limit)}% of ${formatBytes(limit)}`;
  return [formatBytes(used), `${share || 'Limits'} →`];
}

function Totals({ health }: { health: Health }) {
  const tone = toneOf(health);
  const leader = health.leader_id === null ? 'no leader' : `node ${health.leader_id} leads`;
  const byWaiters = linkTo('locks', { sort: 'waiters', order: 'desc' });
  const tiles = [
    ['Leases', formatCount(health.leases), 'All locks →', linkTo('locks')],
    ['Waiters', formatCount(health.waits), 'Longest queues →', byWaiters],
    ['Recent sessions', formatCount(health.sessions), 'Live sessions →', linkTo('sessions')],
    ['Lock state', ...stateTile(health), linkTo('limits')],
    ['Revision', String(health.revision), 'Audit log →', linkTo('audit')],
  ] as const;
  return html`<section class="totals" aria-label="Totals">
    <div class="card tile verdict ${tone}">
      <span>Cluster</span><b>${VERDICTS[tone]}</b><small>${leader}, term ${health.term}</small>
    </div>
    ${tiles.map(
      ([label, value, hint, href]) => html`<a class="card tile" href=${href}>
        <span>${label}</span><b class=${value.length > LARGE_DIGITS_MAX ? 'long' : ''}>${value}</b>
        <small>${hint}</small>
      </a>`,
    )}
  </section>`;
}

function HotLocks({ recent: { events } }: { recent: Recent }) {
  const counts = new Map<string, number>();
  for (const { name, type } of events) {
    if (LOCK_EVENTS.has(type)) counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  const hot = [...counts].sort((left, right) => right[1] - left[1]).slice(0, ROWS_SHOWN);
  const most = hot[0]?.[1] ?? 1;
  const note = events.length > 0 && `of the last ${formatCount(events.length)} events`;
  return html`<${Card} title="Busiest locks" note=${note}>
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

function Events({ recent, caller }: { recent: Recent; caller: Caller }) {
  const note = recent.isSampled && 'sampled: too many to follow';
  return html`<${Card} title="Live events" note=${note}>
    <${Narrowed} caller=${caller} verb="watch" />
    <ol id="events" class="rows">
      ${recent.events.slice(0, ROWS_SHOWN).map(
        (event) => html`<li key=${event.revision}>
          <${Time} unixMs=${event.unixMs} />
          <${EventSubject} event=${event} />
          <${EventBadge} event=${event} />
        </li>`,
      )}
    </ol>
    ${recent.events.length === 0 && html`<p class="empty">Events appear here as they happen.</p>`}
  <//>`;
}

export function Overview({ caller, health, samples, recent }: ViewProps) {
  const withVerb = (verb: string, what: string, shown: unknown): unknown =>
    allowsSome(caller, verb)
      ? shown
      : html`<div class="card"><${Needs} what=${what} verb=${verb} /></div>`;
  const cluster = health && html`<${Totals} health=${health} /><${Members} health=${health} />`;
  const activity = html`<div class="halves">
    <${HotLocks} recent=${recent} /><${Events} recent=${recent} caller=${caller} />
  </div>`;
  return html`${withVerb('status', 'Showing the health of the cluster', cluster)}
    ${withVerb('metrics', 'Showing throughput and latency', html`<${Charts} samples=${samples} />`)}
    ${withVerb('watch', 'Showing live events', activity)}`;
}
