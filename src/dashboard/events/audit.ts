/** The audit view: committed events with their causes, the newest first. */

import type { AuditJson } from '../../views/json-types.js';
import { type Address, linkWith, searchTextOf } from '../address.js';
import { html } from '../markup.js';
import type { Caller } from '../node.js';
import { Pager, Problem, SearchBox, UserText } from '../parts.js';
import { type Polled, usePolled } from '../poll.js';
import { allowsSome, allowsUnder, Narrowed, Needs } from '../rights.js';
import { useClients } from '../sessions/client-names.js';
import { Covers, oneShard } from '../shards/scope.js';
import type { ViewProps } from '../view.js';
import { type AuditPage, readAuditPage } from './audit-pages.js';
import { AuditRow, isMatch } from './audit-row.js';

/** As in limits.ts, which the page cannot import. */
const NAME_BYTES_MAX = 512;

const ESTIMATED =
  ' Events from before feature level 10 have no time of day, so theirs is estimated (≈). It is ' +
  'too late by the length of every outage since.';

/** The audited reads that the page makes. A backup, scrub or transfer is a `read` event too. */
const PAGE_READS = new Set([
  'audit',
  'clients',
  'disabled_names',
  'history',
  'inventory',
  'policies',
  'principals',
  'quotas',
  'roles',
]);

/** The page's own requests are audited like any other. If shown, they fill most of the list. */
function isOwnRead({ type, command, actor_name: actor }: AuditJson, caller: Caller): boolean {
  return type === 'read' && actor === caller.principal && PAGE_READS.has(command ?? '');
}

/** The text as a prefix to ask for; '' if the node would refuse it. */
function prefixOf(text: string, caller: Caller): string {
  const isName = new TextEncoder().encode(text).length <= NAME_BYTES_MAX && !/\p{Cc}/u.test(text);
  return isName && allowsUnder(caller, 'audit', text) ? text : '';
}

function hidesReads({ caller, address }: ViewProps): boolean {
  return caller.auth_enabled && !address.parameters['reads'];
}

function useAuditPage(shown: ViewProps): Polled<AuditPage> {
  const { caller, address, clients, scope } = shown;
  const { to = '' } = address.parameters;
  const text = searchTextOf(address);
  const last = /^\d{1,16}$/.test(to) ? Number(to) : Number.POSITIVE_INFINITY;
  // A search is audited with its text as the event's name, so it would always find itself.
  const isHidden = (event: AuditJson): boolean =>
    hidesReads(shown) && isOwnRead(event, caller) && (text === '' || event.name !== '');
  const select = async (events: readonly AuditJson[]): Promise<AuditJson[]> => {
    const visible = events.filter((event) => !isHidden(event));
    if (text === '') return visible;
    if (allowsSome(caller, 'inventory')) {
      await clients.learn([...new Set(visible.flatMap(({ session_id: id }) => id ?? []))]);
    }
    return visible.filter((event) => isMatch(event, text, clients));
  };
  const search = { shard: scope.shard, last, prefix: prefixOf(text, caller), select };
  return usePolled<AuditPage>(
    allowsSome(caller, 'audit') ? JSON.stringify([text, to, hidesReads(shown)]) : null,
    (isWanted, known) => readAuditPage({ ...search, isWanted }, known),
    to === '' ? 'costly' : 'once',
  );
}

function rangeOf({ from, to }: AuditPage, isSearch: boolean): string {
  if (from > to) return '';
  return `${isSearch ? 'Searched revisions' : 'Revisions'} ${from}–${to}`;
}

/** The last revision of the next page; null if there is none. */
function olderOf({ events, from, prefixFrom, oldest }: AuditPage): number | null {
  if (prefixFrom > oldest) return prefixFrom - 1;
  // If no older name starts with the text, it may be in another column, so offer older events.
  return from > oldest && events.every(({ revision }) => revision >= from) ? from - 1 : null;
}

function emptyTextOf({ from, to }: AuditPage): string {
  if (from <= to) return `No matching event in revisions ${from}–${to}.`;
  return 'No event this old is retained.';
}

/** Says which of the retained revisions a search has not covered. */
function Unsearched({ page, address }: { page: AuditPage; address: Address }) {
  const { from, prefixFrom, oldest } = page;
  if (from <= oldest || from > page.to) return null;
  const partly = html`Revisions ${prefixFrom}–${from - 1} were searched only for lock names that
    ${' '}begin with “<${UserText} text=${searchTextOf(address)} />”.${' '}
    <a href=${linkWith(address, { to: from - 1 })}>Search them in all columns</a>.${' '}`;
  return html`<p class="quiet footnote" id="unsearched">
    ${prefixFrom < from && partly}
    ${prefixFrom > oldest && `Revisions before ${prefixFrom} were not searched. Older continues.`}
  </p>`;
}

export function Audit(shown: ViewProps) {
  const { caller, address, clockOffsetMs, clients, scope } = shown;
  const { q = '', to = '' } = address.parameters;
  const polled = useAuditPage(shown);
  const { value: page, isLoading } = polled;
  const named = allowsSome(caller, 'inventory') ? page?.events : [];
  useClients(clients, named?.map(({ session_id: id }) => id) ?? []);
  if (!allowsSome(caller, 'audit')) {
    return html`<div class="card"><${Needs} what="The audit log" verb="audit" /></div>`;
  }
  const older = page && olderOf(page);
  const links = {
    Newest: to === '' ? null : linkWith(address, { to: null }),
    Older: older === null ? null : linkWith(address, { to: older }),
  };
  const isSearch = searchTextOf(address) !== '';
  const current = isLoading ? null : page;
  const range = isLoading ? 'Loading…' : page && rangeOf(page, isSearch);
  const offsetMs = clockOffsetMs ?? page?.clockOffsetMs;
  const reads = linkWith(address, { reads: hidesReads(shown) ? 'all' : null });
  return html`<section class="card" aria-label="Audit log">
    <div class="toolbar">
      <h2>Audit log</h2><${Covers} text=${oneShard(scope.shard)} />
      <${SearchBox} label="Lock, event, holder, actor, reason" value=${q} resets=${{ to: null }} />
      ${
        caller.auth_enabled &&
        html`<a class="button" href=${reads}>${hidesReads(shown) ? 'Show' : 'Hide'} my reads</a>`
      }
      <${Pager} range=${range} links=${links} isLoading=${isLoading} />
    </div>
    <${Narrowed} caller=${caller} verb="audit" />
    <${Problem} polled=${polled} />
    <table id="audit" class="stacked" aria-busy=${isLoading}>
      <thead><tr>
        <th>Time</th><th>Event</th><th>Lock</th><th class="number">Revision</th>
        <th class="number">Token</th><th>Holder or waiter</th><th>Caused by</th><th>Operation</th>
      </tr></thead>
      <tbody>
        ${page?.events.map(
          (event) => html`<${AuditRow} key=${event.revision} event=${event} offsetMs=${offsetMs}
            clients=${clients} />`,
        )}
      </tbody>
    </table>
    ${current?.events.length === 0 && html`<p class="empty">${emptyTextOf(current)}</p>`}
    ${current && isSearch && html`<${Unsearched} page=${current} address=${address} />`}
    <p class="quiet footnote">
      ${page && `The retained events begin at revision ${page.oldest}. `}
      Times are those of the leader’s clock, shown in your time zone. The time of a lease’s or
      ${' '}a wait’s event links to the lock’s history.
      ${page?.events.some((event) => event.wall_time_ms === undefined) && ESTIMATED}
    </p>
  </section>`;
}
