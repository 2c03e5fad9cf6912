/** The locks view: search, sorting and paging over all locks, and one lock beside the list. */
import { useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import { linkWith, searchTextOf } from '../address.js';
import { browser, type Element } from '../browser.js';
import { formatCount } from '../format.js';
import { html } from '../markup.js';
import { Pager, Problem, SearchBox, UserText } from '../parts.js';
import { usePolled } from '../poll.js';
import { allowsSome, Narrowed, Needs } from '../rights.js';
import { useClients } from '../sessions/client-names.js';
import { Covers, coverageOf, keyOf, MissingShards, oneShard } from '../shards/scope.js';
import type { ViewProps } from '../view.js';
import { LockPanel } from './lock-panel.js';
import { FIRST_PAGE, LockTable, orderOf } from './lock-table.js';
import { ageText, isStale, type LockPage } from './requests.js';
import { searchShards } from './shard-search.js';

/** As in styles/locks.css: the panel takes the place of the list. */
const NARROW = '(max-width: 1100px)';
const PAGE_ROWS = 50;

function rangeOf({ offset, locks, total }: LockPage): string {
  const shown = `${formatCount(offset + 1)}–${formatCount(offset + locks.length)}`;
  return `${locks.length === 0 ? 0 : shown} of ${formatCount(total)}`;
}

/** `covers` names the shards that were searched. */
function Empty(shown: Pick<ViewProps, 'address'> & { page: LockPage; covers: string }) {
  const { page, address, covers } = shown;
  const where = covers && ` Searched: ${covers}.`;
  const { session = '' } = address.parameters;
  const q = searchTextOf(address);
  if (page.total > 0) return html`<p class="empty">The locks of this page have been released.</p>`;
  if (q === '' && session === '') {
    return html`<p class="empty">No lock is held or waited for.${where}</p>`;
  }
  const open = html` <a href=${linkWith(address, { lock: q })}>
    Explain <${UserText} text=${q} /></a>`;
  return html`<p class="empty">No lock that is held or waited for matches.${where}${q && open}</p>`;
}

function LockList({ caller, address, clients, scope }: ViewProps) {
  const { q = '', session = '', after = '', before = '' } = address.parameters;
  const from = { cursor: before || after, isBackward: before !== '', limit: PAGE_ROWS };
  const search = { contains: searchTextOf(address), session, ...orderOf(address), ...from };
  const key = JSON.stringify([search, keyOf(scope)]);
  const polled = usePolled(key, () => searchShards(scope, search), 'costly');
  const page = polled.value;
  const missing = page?.missing?.map(({ shard }) => shard);
  const covers = session ? oneShard(scope.own && (page?.shard ?? '')) : coverageOf(scope, missing);
  useClients(clients, page?.locks.map(({ holder }) => holder?.session_id) ?? []);
  const pageAt = (name: string, cursor?: string | null): string | null =>
    cursor ? linkWith(address, { ...FIRST_PAGE, [name]: cursor }) : null;
  const links = {
    First: after === '' && before === '' ? null : linkWith(address, FIRST_PAGE),
    Previous: pageAt('before', page?.previous_cursor),
    Next: pageAt('after', page?.next_cursor),
  };
  const pager = html`<${Pager} range=${page === null ? '' : rangeOf(page)} links=${links}
    isLoading=${polled.isLoading} />`;
  const isEmpty = page?.locks.length === 0 && !polled.isLoading;
  const holder = clients.of(session)?.client_name ?? `session ${session.slice(0, 8)}`;
  const filter = html`<a class="pill info" title="Remove this filter"
    href=${linkWith(address, { ...FIRST_PAGE, session: null })}>
    held by <${UserText} text=${holder} /> ×</a>`;
  const stale = html`<p class="notice warning" id="outdated">
    ${ageText(page?.age_ms ?? 0)} The locks may have changed since.
  </p>`;
  return html`<section class="card lock-list" aria-label="Locks">
    <div class="toolbar">
      <h2>Locks</h2><${Covers} text=${covers} />
      <${SearchBox} label="Search names" value=${q} resets=${FIRST_PAGE} />
      ${session && filter}${pager}
    </div>
    <${Narrowed} caller=${caller} verb="list" />
    <${Problem} polled=${polled} />
    <${MissingShards} missing=${page?.missing} />
    ${page !== null && isStale(page) && stale}
    <${LockTable} page=${page} isLoading=${polled.isLoading} address=${address}
      clients=${clients} hasShards=${scope.isAll} />
    ${isEmpty && html`<${Empty} ...${{ page, address, covers }} />`}
    ${page !== null && page.total > page.locks.length && html`<div class="toolbar">${pager}</div>`}
    ${!allowsSome(caller, 'inventory') && html`<${Needs} what="Naming clients" verb="inventory" />`}
  </section>`;
}

/** When the panel closes, returns the focus and the scroll position to where it was opened. */
function useReturnToList(name: string): void {
  const origin = useRef<{ opener: Element | null; scrollY: number } | null>(null);
  // This runs before the panel is drawn, which in a narrow window hides the list.
  useMemo(() => {
    if (name === '') return;
    origin.current = { opener: browser.document.activeElement, scrollY: browser.scrollY };
  }, [name]);
  useLayoutEffect(() => {
    if (origin.current === null) return;
    const { opener, scrollY } = origin.current;
    if (browser.matchMedia(NARROW).matches) browser.scrollTo(0, name === '' ? scrollY : 0);
    if (name === '') opener?.focus({ preventScroll: true });
  }, [name]);
}

export function Locks(shown: ViewProps) {
  const { lock: name = '' } = shown.address.parameters;
  useReturnToList(name);
  const list = allowsSome(shown.caller, 'list')
    ? html`<${LockList} ...${shown} />`
    : html`<div class="card lock-list"><${Needs} what="Listing locks" verb="list" /></div>`;
  return html`<div class=${name === '' ? 'locks' : 'locks with-panel'}>
    ${list}${name && html`<${LockPanel} key=${name} name=${name} ...${shown} />`}
  </div>`;
}
