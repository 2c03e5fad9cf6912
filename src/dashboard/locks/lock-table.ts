/** One page of locks. A column's heading sorts all locks by it, and a row opens its lock. */

import { formatDuration } from '../../views/format.js';
import { type Address, goWith, linkWith } from '../address.js';
import { browser, type Element } from '../browser.js';
import { formatCount, NO_VALUE } from '../format.js';
import { html } from '../markup.js';
import { LockLink } from '../parts.js';
import type { ClientNames } from '../sessions/client-names.js';
import { OptionsBadge, OwnerName } from './owner.js';
import type { Lock, LockPage } from './requests.js';
import { DELAYS, usageText } from './usage-text.js';

/** The heading of each sort, and the order that a first click gives. */
const SORTS = {
  name: ['Name', 'asc'],
  age: ['Held for', 'desc'],
  expiry: ['Expires in', 'asc'],
  waiters: ['Waiters', 'desc'],
} as const;
type Sort = keyof typeof SORTS;

export const FIRST_PAGE = { after: null, before: null };

interface Shown {
  readonly address: Address;
  readonly clients: ClientNames;
  /** True if the locks may be of several shards. */
  readonly hasShards: boolean;
}

export function orderOf({ parameters }: Address): { sort: Sort; isDescending: boolean } {
  const { sort = '', order } = parameters;
  return {
    sort: Object.hasOwn(SORTS, sort) ? (sort as Sort) : 'name',
    isDescending: order === 'desc',
  };
}

function Heading({ sort, address }: { sort: Sort; address: Address }) {
  const [label, firstOrder] = SORTS[sort];
  const { sort: current, isDescending } = orderOf(address);
  const [direction, reverse] = isDescending ? ['descending', 'asc'] : ['ascending', 'desc'];
  const order = sort === current ? reverse : firstOrder;
  return html`<th class=${sort === 'name' ? 'sortable' : 'sortable number'}
    aria-sort=${sort === current ? direction : undefined}>
    <a href=${linkWith(address, { ...FIRST_PAGE, sort, order })}>${label}</a>
  </th>`;
}

/** Badges for readers, permits or a delay, followed by the oldest holder. */
function Use({ lock, clients }: { lock: Lock; clients: ClientNames }) {
  const { holder, holder_count: count, delay } = lock;
  const usage = usageText(lock);
  return html`<div class="use">
    ${usage && html`<span class="badge good">${usage}</span>`}
    ${delay && html`<span class="badge warning">${DELAYS[delay]}</span>`}
    ${holder && !usage && html`<${OptionsBadge} owner=${holder} />`}
    ${holder && html`<${OwnerName} owner=${holder} clients=${clients} />`}
    ${count > 1 && html`<span class="quiet number">+${formatCount(count - 1)}</span>`}
    ${!holder && !delay && html`<span class="quiet">free</span>`}
  </div>`;
}

function Row({ lock, address, clients, hasShards }: Shown & { lock: Lock }) {
  const { name, holder, waiters, cluster_time: nowMs } = lock;
  const onClick = ({ target }: { target: Element }): void => {
    const isSelecting = browser.getSelection()?.isCollapsed === false;
    if (target.closest('a') === null && !isSelecting) goWith({ lock: name });
  };
  const delayLeft = lock.unavailable_until && formatDuration(lock.unavailable_until - nowMs);
  return html`<tr class=${name === address.parameters['lock'] ? 'open' : ''} onClick=${onClick}>
    <td class="lead"><${LockLink} name=${name} href=${linkWith(address, { lock: name })} /></td>
    ${hasShards && html`<td data-label="shard">${lock.shard}</td>`}
    <td class="holder"><${Use} lock=${lock} clients=${clients} /></td>
    <td class="number token">${holder?.fencing_token ?? NO_VALUE}</td>
    <td class="number" data-label="held">
      ${holder ? formatDuration(nowMs - holder.since) : NO_VALUE}
    </td>
    <td class="number" data-label="expires in">
      ${holder ? formatDuration(holder.expires_in_ms) : (delayLeft ?? NO_VALUE)}
    </td>
    <td class="number" data-label="waiters">
      <span class=${waiters > 0 ? 'badge info' : 'quiet'}>${formatCount(waiters)}</span>
    </td>
  </tr>`;
}

export function LockTable(shown: Shown & { page: LockPage | null; isLoading: boolean }) {
  const { page, address, clients, hasShards } = shown;
  const heading = (sort: Sort) => html`<${Heading} sort=${sort} address=${address} />`;
  return html`<table id="locks" aria-busy=${shown.isLoading}>
    <thead><tr>
      ${heading('name')}${hasShards && html`<th>Shard</th>`}
      <th class="holder">Holder</th><th class="number token">Token</th>
      ${heading('age')}${heading('expiry')}${heading('waiters')}
    </tr></thead>
    <tbody>
      ${page?.locks.map(
        (lock) => html`<${Row} key=${lock.name} lock=${lock} hasShards=${hasShards}
          address=${address} clients=${clients} />`,
      )}
    </tbody>
  </table>`;
}
