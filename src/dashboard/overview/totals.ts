/** The tiles at the top of the overview: the verdict on health, and the totals. */

import { formatSize } from '../../views/format.js';
import { linkTo } from '../address.js';
import { formatCount, NO_VALUE } from '../format.js';
import type { Health } from '../health.js';
import { html } from '../markup.js';
import { coverageOf, oneShard, type Scope, withoutHealth } from '../shards/scope.js';
import { summaryOf, toneOf, worstOf } from '../verdict.js';

type Tile = readonly [label: string, value: string, hint: string, href: string, covers: string];

interface Shown {
  readonly health: Health;
  readonly scope: Scope;
  readonly isSilent: boolean;
}

/** After a restore the revision has 16 digits, which need smaller type. */
const LARGE_DIGITS_MAX = 10;
const VERDICTS = { good: 'Healthy', '': 'Unknown', warning: 'At risk', critical: 'Critical' };

/** The leader's bound is the one that refuses leases. */
function stateTile({ members, leader_id: leader, node }: Health): readonly [string, string] {
  const member = members.find(({ node_id: id }) => id === (leader ?? node));
  const { state_bytes: used, state_bytes_max: limit } = member ?? {};
  if (typeof used !== 'number') return [NO_VALUE, 'Limits →'];
  const share = limit && `${Math.floor((100 * used) / limit)}% of ${formatSize(limit)}`;
  return [formatSize(used), `${share || 'Limits'} →`];
}

/** With shards, the verdict is on all of them, whichever is shown. */
function Verdict({ health, scope: { states }, isSilent }: Shown) {
  const worst = worstOf(states);
  // While the node does not answer, its last report must not show as healthy.
  const tone = isSilent ? '' : (worst?.tone ?? toneOf(health));
  const leader = health.leader_id === null ? 'no leader' : `node ${health.leader_id} leads`;
  const summary = worst ? summaryOf(worst, states.length) : `${leader}, term ${health.term}`;
  const why = isSilent ? 'this node does not answer' : summary;
  return html`<div class="card tile verdict ${tone}">
    <span>${worst ? 'All shards' : 'Cluster'}</span><b>${VERDICTS[tone]}</b><small>${why}</small>
  </div>`;
}

function tilesOf(health: Health, scope: Scope): Tile[] {
  const healths = scope.isAll ? scope.states.flatMap((state) => state.health ?? []) : [health];
  const sum = (name: 'leases' | 'waits' | 'sessions'): string =>
    formatCount(healths.reduce((count, each) => count + each[name], 0));
  const [all, one] = [coverageOf(scope, withoutHealth(scope)), oneShard(scope.shard)];
  const byWaiters = linkTo('locks', { sort: 'waiters', order: 'desc' });
  return [
    ['Leases', sum('leases'), 'All locks →', linkTo('locks'), all],
    ['Waiters', sum('waits'), 'Longest queues →', byWaiters, all],
    ['Recent sessions', sum('sessions'), 'Live sessions →', linkTo('sessions'), all],
    ['Lock state', ...stateTile(health), linkTo('limits'), one],
    ['Revision', String(health.revision), 'Audit log →', linkTo('audit'), one],
  ];
}

export function Totals(shown: Shown) {
  const { health, scope } = shown;
  return html`<section class="totals" aria-label="Totals">
    <${Verdict} ...${shown} />
    ${tilesOf(health, scope).map(
      ([label, value, hint, href, covers]) => html`<a class="card tile" href=${href}>
        <span>${label}</span>
        <b class=${value.length > LARGE_DIGITS_MAX ? 'long' : ''}>${value}</b>
        ${covers && html`<span>${covers}</span>`}
        <small>${hint}</small>
      </a>`,
    )}
  </section>`;
}
