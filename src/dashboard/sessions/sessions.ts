/** The sessions view: the live sessions of the cluster, each with its client and its locks. */

import { counted, formatDuration } from '../../views/format.js';
import type { SessionJson } from '../../views/json-types.js';
import { firstPageOf, linkTo, pageLinks, searchTextOf } from '../address.js';
import { NO_VALUE } from '../format.js';
import { html } from '../markup.js';
import { Pager, Problem, SearchBox, UserText } from '../parts.js';
import { usePolled } from '../poll.js';
import { allows, allowsSome, Needs } from '../rights.js';
import { Covers, oneShard } from '../shards/scope.js';
import type { ViewProps } from '../view.js';
import { type Client, useClients } from './client-names.js';
import { readPrincipals, readSessions, useLockCounts } from './session-pages.js';

interface Shown {
  readonly session: SessionJson;
  readonly client: Client | undefined;
  /** Undefined if the caller may not know the name. */
  readonly principal: string | undefined;
  /** Undefined until the locks are counted. */
  readonly count: number | undefined;
  readonly nowMs: number;
}

function Row({ session, client, principal, count, nowMs }: Shown) {
  const { session_id: id, metadata } = session;
  const name = client?.client_name ?? metadata;
  // The clients use their name as the metadata of their shared session.
  const note = metadata === name ? null : metadata;
  const unnamed = html`<span class="quiet">${client ? 'unnamed' : 'no known connection'}</span>`;
  const label = count ? counted(count, 'lock') : 'show';
  const locks = html`<a href=${linkTo('locks', { session: id })}>${label}</a>`;
  return html`<tr>
    <td class="lead">
      <span class="name">${name === null ? unnamed : html`<${UserText} text=${name} />`}</span>
      ${note !== null && html`<span class="quiet name"><${UserText} text=${note} /></span>`}
    </td>
    <td data-label="Principal"><${UserText} text=${principal ?? `#${session.principal}`} /></td>
    <td data-label="Session" class="mono whole">${id}</td>
    <td data-label="Address" class="mono double">${client?.address ?? NO_VALUE}</td>
    <td data-label="Locks" class="quiet">${session.has_leases ? locks : 'none'}</td>
    <td data-label="TTL" class="number">${formatDuration(session.ttl_ms)}</td>
    <td data-label="Renewed" class="number">${formatDuration(nowMs - session.last_renewed)} ago</td>
    <td data-label="Expires in" class="number">${formatDuration(session.expires_in_ms)}</td>
  </tr>`;
}

export function Sessions({ caller, address, clients, scope: { shard } }: ViewProps) {
  const { cursor = '', q = '' } = address.parameters;
  const text = searchTextOf(address);
  const mayRead = allowsSome(caller, 'inventory');
  const named = usePolled(mayRead ? shard : null, () => readPrincipals(caller, shard), 'costly');
  const principals = named.value;
  const load = () => readSessions({ shard, cursor, text, clients, principals });
  const key = JSON.stringify([cursor, text, text && [...(principals ?? [])]]);
  const polled = usePolled(mayRead ? key : null, load, 'costly');
  const page = polled.value;
  useClients(clients, page?.sessions.map(({ session_id: id }) => id) ?? []);
  // A caller that may list only some names would get a count that is too low.
  const holders = allows(caller, 'list', '') ? page?.sessions.filter((s) => s.has_leases) : [];
  const countOf = useLockCounts(holders?.map(({ session_id: id }) => id) ?? []);
  if (!mayRead) {
    return html`<div class="card"><${Needs} what="Listing sessions" verb="inventory" /></div>`;
  }
  const links = pageLinks(address, 'cursor', page?.next_cursor);
  const range = page === null ? '' : `${page.sessions.length} on this page`;
  const empty = text === '' ? 'No live session on this page.' : 'No session matches on this page.';
  return html`<section class="card" aria-label="Sessions">
    <div class="toolbar">
      <h2>Sessions</h2><${Covers} text=${oneShard(shard)} />
      <${SearchBox} label="Client, principal, address, id" value=${q}
        resets=${firstPageOf('cursor')} />
      <${Pager} range=${range} links=${links} isLoading=${polled.isLoading} />
    </div>
    <${Problem} polled=${polled} />
    <table id="sessions" class="stacked" aria-busy=${polled.isLoading}>
      <thead><tr>
        <th>Client</th><th>Principal</th><th>Session</th><th>Address</th><th>Locks</th>
        <th class="number">TTL</th>
        <th class="number">Renewed</th><th class="number">Expires in</th>
      </tr></thead>
      <tbody>
        ${page?.sessions.map(
          (session) => html`<${Row} key=${session.session_id} session=${session}
            client=${clients.of(session.session_id)} nowMs=${page.cluster_time}
            principal=${principals?.get(session.principal)}
            count=${countOf(session.session_id)} />`,
        )}
      </tbody>
    </table>
    ${page?.sessions.length === 0 && !polled.isLoading && html`<p class="empty">${empty}</p>`}
  </section>`;
}
