/** The table of the cluster's members, as the serving node sees them. */

import { formatSize } from '../../views/format.js';
import { formatCount, NO_VALUE } from '../format.js';
import type { Health, Member } from '../health.js';
import { html } from '../markup.js';
import { Card, UserText } from '../parts.js';
import { oneShard } from '../shards/scope.js';

const STATES = {
  up: ['good', 'up'],
  behind: ['warning', 'behind'],
  cut_off: ['warning', 'cut off'],
  down: ['critical', 'down'],
} as const;

function roleOf({ voter, role }: Member): string {
  return voter ? (role ?? 'voter') : 'learner';
}

function lagOf({ lag_entries: lag }: Member): string {
  return lag === null ? NO_VALUE : `${formatCount(lag)} ${lag === 1 ? 'entry' : 'entries'}`;
}

function MemberRow({ member, ownId }: { member: Member; ownId: number | null }) {
  const { node_id: id, state, zone, disk_free_bytes: free, connections, version } = member;
  const [tone, label] = STATES[state];
  const role = roleOf(member);
  const level = member.feature_level > 0 && `level ${member.feature_level}`;
  return html`<tr data-node=${id}>
    <th scope="row" class="lead">
      Node ${id}${id === ownId && html` <span class="quiet">this node</span>`}
    </th>
    <td data-label="State"><span class="pill dot ${tone}">${label}</span></td>
    <td data-label="Role">${role === 'leader' ? html`<b class="accent">${role}</b>` : role}</td>
    <td data-label="Lag" class="number">${lagOf(member)}</td>
    <td data-label="Free disk" class="number ${member.disk_low ? 'alarm' : ''}">
      ${free === null ? NO_VALUE : formatSize(free)}${member.disk_low && ' (low)'}
    </td>
    <td data-label="Connections" class="number">
      ${connections === null ? NO_VALUE : formatCount(connections)}
    </td>
    <td data-label="Zone">${zone === null ? NO_VALUE : html`<${UserText} text=${zone} />`}</td>
    <td data-label="Version">
      ${version ?? 'unknown'} <span class="quiet">${level}</span>
    </td>
    <td data-label="Address" class="mono double" title="Peer address: ${member.peer_address}">
      <${UserText} text=${member.address} />
    </td>
  </tr>`;
}

/** `isOwn`: the node that serves the page is in this shard. */
export function Members(shown: { health: Health; shard: string; isOwn: boolean }) {
  const { health, shard, isOwn } = shown;
  const ownId = isOwn ? health.node : null;
  const note = html`cluster <span class="mono" title=${health.cluster_id}>
    ${health.cluster_id.slice(0, 8)}</span>, feature level ${health.feature_level}`;
  return html`<${Card} title="Members" covers=${oneShard(shard)} note=${note}>
    <table id=${isOwn ? 'nodes' : `nodes-${shard}`} class="stacked">
      <thead><tr>
        <th>Node</th><th>State</th><th>Role</th><th class="number">Lag</th>
        <th class="number">Free disk</th><th class="number">Connections</th><th>Zone</th>
        <th>Version</th><th>Address</th>
      </tr></thead>
      <tbody>
        ${health.members.map((member) => html`<${MemberRow} member=${member} ownId=${ownId} />`)}
      </tbody>
    </table>
  <//>`;
}
