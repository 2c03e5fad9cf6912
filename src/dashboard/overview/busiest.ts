/** The busiest locks, by their recent events and by the acquires that wait for them now. */

import { counted } from '../../views/format.js';
import { formatCount } from '../format.js';
import { searchShards } from '../locks/shard-search.js';
import { html } from '../markup.js';
import { Card, LockLink, Problem } from '../parts.js';
import { usePolled } from '../poll.js';
import { allowsSome } from '../rights.js';
import { coverageOf, keyOf } from '../shards/scope.js';
import type { ViewProps } from '../view.js';

const ROWS_SHOWN = 10;
const LOCK_EVENTS: ReadonlySet<string> = new Set([
  'granted',
  'ended',
  'share_ended',
  'queued',
  'left',
]);
const LONGEST_QUEUES = {
  ...({ sort: 'waiters', isDescending: true, isBackward: false, limit: ROWS_SHOWN } as const),
  ...{ contains: '', session: '', cursor: '' },
};

interface Use {
  readonly events: number;
  readonly waiters: number;
}

/** A stuck queue causes no events, so up to half of the rows are kept for the longest queues. */
function busiestOf<Lock extends Use>(locks: readonly Lock[]): Lock[] {
  const byQueue = (a: Use, b: Use): number => b.waiters - a.waiters || b.events - a.events;
  const byEvents = (a: Use, b: Use): number => b.events - a.events || b.waiters - a.waiters;
  const queues = locks.filter(({ waiters }) => waiters > 0);
  const longest = queues.sort(byQueue).slice(0, ROWS_SHOWN / 2);
  return [...new Set([...longest, ...locks.toSorted(byEvents)])].slice(0, ROWS_SHOWN).sort(byQueue);
}

/** The longest queues. A search scans all locks, so there is none while nobody waits. */
function useQueues({ caller, health, scope }: ViewProps) {
  const healths = scope.isAll ? scope.states.map((state) => state.health) : [health];
  const isWanted = allowsSome(caller, 'list') && healths.some((each) => each?.waits !== 0);
  const load = () => searchShards(scope, LONGEST_QUEUES);
  const polled = usePolled(isWanted ? keyOf(scope) : null, load, 'costly');
  return isWanted ? polled : null;
}

export function BusiestLocks(given: ViewProps) {
  const { recent, scope } = given;
  const queues = useQueues(given);
  const locks = new Map<string, Use>();
  for (const { name, waiters } of queues?.value?.locks ?? []) {
    if (waiters > 0) locks.set(name, { events: 0, waiters });
  }
  for (const { name, type } of recent.events) {
    const { events = 0, waiters = 0 } = locks.get(name) ?? {};
    if (LOCK_EVENTS.has(type)) locks.set(name, { events: events + 1, waiters });
  }
  const rows = busiestOf([...locks].map(([name, use]) => ({ name, ...use })));
  const most = Math.max(1, ...rows.map(({ events }) => events));
  const count = recent.events.length;
  const note = count === 0 ? 'by waiters' : `by waiters, then ${counted(count, 'recent event')}`;
  const covers = coverageOf(scope, recent.closed);
  const isEmpty = rows.length === 0 && !queues?.isLoading;
  return html`<${Card} title="Busiest locks" covers=${covers} note=${note}>
    ${queues && html`<${Problem} polled=${queues} />`}
    <ol id="hot" class="rows">
      ${rows.map(
        ({ name, events, waiters }) => html`<li key=${name}>
          <${LockLink} name=${name} />
          ${waiters > 0 && html`<span class="badge info">${formatCount(waiters)} waiting</span>`}
          <span class="bar">
            <span style=${{ width: `${(100 * events) / most}%` }} />
          </span>
          <span class="number">${counted(events, 'event')}</span>
        </li>`,
      )}
    </ol>
    ${isEmpty && html`<p class="empty">Locks appear here as they are used or waited for.</p>`}
  <//>`;
}
