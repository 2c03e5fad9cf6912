/** The audit view: committed events with their causes, the newest first. */

import type { AuditJson } from '../../views/json-types.js';
import { shellWord } from '../../views/shell-quote.js';
import { linkWith } from '../address.js';
import { html } from '../markup.js';
import type { Caller } from '../node.js';
import { Pager, Problem, SearchBox, Time, UserText } from '../parts.js';
import { usePolled } from '../poll.js';
import { allowsSome, Narrowed, Needs } from '../rights.js';
import { type ClientNames, useClients } from '../sessions/client-names.js';
import { Covers, oneShard } from '../shards/scope.js';
import type { ViewProps } from '../view.js';
import { type AuditPage, readAuditPage } from './audit-pages.js';
import { EventBadge, EventSubject, labelOf } from './event-text.js';

const ESTIMATED =
  ' Events from before feature level 10 have no time of day, so theirs is estimated (≈). It is ' +
  'too late by the length of every outage since.';

/** The audited reads that the page makes. A backup, scrub or transfer is a `read` event too. */
const PAGE_READS = new Set([
  'audit',
  'clients',
  'disabled_names',
  'inventory',
  'policies',
  'principals',
  'quotas',
  'roles',
]);

/** The person or client that asked, and its principal. */
function whoOf(event: AuditJson, clientName?: string | null): string {
  const { asked_by: askedBy, actor_name: principal, session_id: session } = event;
  const name = askedBy ?? clientName ?? (session && `session ${session.slice(0, 8)}`);
  return name && principal ? `${name} (${principal})` : (name ?? principal ?? '');
}

function detailsOf({ command, reason, detail, mark }: AuditJson): string {
  // The operation of a note is its command already.
  const fields = Object.entries({ ...detail, mark, operation: null }).flatMap(([name, value]) => {
    if (value === undefined || value === null) return [];
    return `${name}=${typeof value === 'string' ? shellWord(value) : JSON.stringify(value)}`;
  });
  const what = [command?.replaceAll('_', ' '), ...fields].filter(Boolean).join(' ');
  return reason === null ? what : `${what}: ${reason}`;
}

function isMatch(event: AuditJson, text: string): boolean {
  const texts = [event.name, labelOf(event), whoOf(event), detailsOf(event)];
  return texts.some((each) => each.toLowerCase().includes(text.toLowerCase()));
}

/** The page's own requests are audited like any other. If shown, they fill most of the list. */
function isOwnRead({ type, command, actor_name: actor }: AuditJson, caller: Caller): boolean {
  return type === 'read' && actor === caller.principal && PAGE_READS.has(command ?? '');
}

function Row(shown: { event: AuditJson; offsetMs: number; clients: ClientNames }) {
  const { event, offsetMs, clients } = shown;
  const who = whoOf(event, clients.of(event.session_id)?.client_name);
  const unixMs = event.wall_time_ms ?? event.cluster_time + offsetMs;
  return html`<tr>
    <td><${Time} hasDate unixMs=${unixMs} isEstimated=${event.wall_time_ms === undefined} /></td>
    <td><${EventBadge} event=${event} /></td>
    <td class="lead"><${EventSubject} event=${event} /></td>
    <td data-label="revision" class="number">${event.revision}</td>
    <td data-label="token" class="number">${event.fencing_token || null}</td>
    <td data-label="by">${who ? html`<${UserText} text=${who} />` : null}</td>
    <td class="quiet"><${UserText} text=${detailsOf(event)} /></td>
  </tr>`;
}

function rangeOf({ from, to }: AuditPage, isSearch: boolean): string {
  if (from > to) return '';
  return `${isSearch ? 'Searched revisions' : 'Revisions'} ${from}–${to}`;
}

export function Audit({ caller, address, clockOffsetMs, clients, scope: { shard } }: ViewProps) {
  const { q = '', to = '', reads = '' } = address.parameters;
  const last = /^\d{1,16}$/.test(to) ? Number(to) : Number.POSITIVE_INFINITY;
  const mayRead = allowsSome(caller, 'audit');
  const hidesReads = caller.auth_enabled && reads === '';
  const isShown = (event: AuditJson): boolean =>
    q === '' ? !(hidesReads && isOwnRead(event, caller)) : isMatch(event, q);
  const polled = usePolled(
    mayRead ? JSON.stringify([q, to, reads]) : null,
    () => readAuditPage(shard, last, isShown),
    q === '' && to === '' ? 'costly' : 'once',
  );
  const page = polled.value;
  const named = allowsSome(caller, 'inventory') ? page?.events : [];
  useClients(clients, named?.map(({ session_id: id }) => id) ?? []);
  if (!mayRead) return html`<div class="card"><${Needs} what="The audit log" verb="audit" /></div>`;
  const links = {
    Newest: to === '' ? null : linkWith(address, { to: null }),
    Older: page?.hasOlder ? linkWith(address, { to: page.from - 1 }) : null,
  };
  const range = polled.isLoading ? 'Loading…' : page && rangeOf(page, q !== '');
  const offsetMs = clockOffsetMs ?? page?.clockOffsetMs;
  return html`<section class="card" aria-label="Audit log">
    <div class="toolbar">
      <h2>Audit log</h2><${Covers} text=${oneShard(shard)} />
      <${SearchBox} label="Lock, event, actor, reason" value=${q} resets=${{ to: null }} />
      ${
        caller.auth_enabled &&
        html`<a class="button" href=${linkWith(address, { reads: hidesReads ? 'all' : null })}>
          ${hidesReads ? 'Show' : 'Hide'} my reads
        </a>`
      }
      <${Pager} range=${range} links=${links} />
    </div>
    <${Narrowed} caller=${caller} verb="audit" />
    <${Problem} polled=${polled} />
    <table id="audit" class="stacked" aria-busy=${polled.isLoading}>
      <thead><tr>
        <th>Time</th><th>Event</th><th>Lock</th><th class="number">Revision</th>
        <th class="number">Token</th><th>By</th><th>Operation</th>
      </tr></thead>
      <tbody>
        ${page?.events.map(
          (event) => html`<${Row} key=${event.revision} event=${event} offsetMs=${offsetMs}
            clients=${clients} />`,
        )}
      </tbody>
    </table>
    ${page?.events.length === 0 && html`<p class="empty">No such event in these revisions.</p>`}
    <p class="quiet footnote">
      Times are those of the leader’s clock, shown in your time zone.
      ${page?.events.some((event) => event.wall_time_ms === undefined) && ESTIMATED}
    </p>
  </section>`;
}
