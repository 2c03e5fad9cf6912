/** The sessions view: the live sessions of the cluster, each with its client and its locks. */

import type { SessionJson } from '../../views/json-types.js';
import { linkTo, linkWith } from '../address.js';
import { formatDuration, NO_VALUE } from '../format.js';
import { html } from '../markup.js';
import { read } from '../node.js';
import { Pager, Problem, UserText } from '../parts.js';
import { usePolled } from '../poll.js';
import { allowsSome, Needs } from '../rights.js';
import { Covers, oneShard } from '../shards/scope.js';
import type { ViewProps } from '../view.js';
import { type Client, useClients } from './client-names.js';

interface SessionPage {
  readonly sessions: readonly SessionJson[];
  readonly next_cursor: string | null;
  readonly cluster_time: number;
}

const PAGE_ROWS = 50;

function Row(shown: { session: SessionJson; client: Client | undefined; nowMs: number }) {
  const { session, client, nowMs } = shown;
  const { session_id: id, metadata } = session;
  const name = client?.client_name ?? null;
  const unnamed = html`<span class="quiet">${client ? 'unnamed' : 'no known connection'}</span>`;
  const locks = html`<a href=${linkTo('locks', { session: id })}>show</a>`;
  return html`<tr>
    <td class="lead">
      <span class="name">${name === null ? unnamed : html`<${UserText} text=${name} />`}</span>
      ${metadata !== null && html`<span class="quiet name"><${UserText} text=${metadata} /></span>`}
    </td>
    <td data-label="Session" class="mono whole">${id}</td>
    <td data-label="Address" class="mono double">${client?.address ?? NO_VALUE}</td>
    <td data-label="Locks" class="quiet">${session.has_leases ? locks : 'none'}</td>
    <td data-label="TTL" class="number">${formatDuration(session.ttl_ms)}</td>
    <td data-label="Renewed" class="number">${formatDuration(nowMs - session.last_renewed)} ago</td>
    <td data-label="Expires in" class="number">${formatDuration(session.expires_in_ms)}</td>
  </tr>`;
}

export function Sessions({ caller, address, clients, scope: { shard } }: ViewProps) {
  const { cursor = '' } = address.parameters;
  const mayRead = allowsSome(caller, 'inventory');
  const load = () => read<SessionPage>('v1/admin/sessions', { cursor, shard, limit: PAGE_ROWS });
  const polled = usePolled(mayRead ? cursor : null, load, 'costly');
  const page = polled.value;
  useClients(clients, page?.sessions.map(({ session_id: id }) => id) ?? []);
  if (!mayRead) {
    return html`<div class="card"><${Needs} what="Listing sessions" verb="inventory" /></div>`;
  }
  const links = {
    First: cursor === '' ? null : linkWith(address, { cursor: null }),
    Next: page?.next_cursor ? linkWith(address, { cursor: page.next_cursor }) : null,
  };
  const range = page === null ? '' : `${page.sessions.length} on this page`;
  return html`<section class="card" aria-label="Sessions">
    <div class="toolbar">
      <h2>Sessions</h2><${Covers} text=${oneShard(shard)} />
      <${Pager} range=${range} links=${links} />
    </div>
    <${Problem} polled=${polled} />
    <table id="sessions" class="stacked" aria-busy=${polled.isLoading}>
      <thead><tr>
        <th>Client</th><th>Session</th><th>Address</th><th>Locks</th><th class="number">TTL</th>
        <th class="number">Renewed</th><th class="number">Expires in</th>
      </tr></thead>
      <tbody>
        ${page?.sessions.map(
          (session) => html`<${Row} key=${session.session_id} session=${session}
            client=${clients.of(session.session_id)} nowMs=${page.cluster_time} />`,
        )}
      </tbody>
    </table>
    ${page?.sessions.length === 0 && html`<p class="empty">No live session on this page.</p>`}
  </section>`;
}
