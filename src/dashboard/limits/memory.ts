/** The size of the lock state on each member, and the bound at which new leases are refused. */
import { formatSize } from '../../views/format.js';
import type { Member } from '../health.js';
import { type Listed, Listing, Meter } from '../listing.js';
import { html } from '../markup.js';
import type { ViewProps } from '../view.js';

function useOf({ state, state_bytes: used, state_bytes_max: limit }: Member) {
  if (typeof used !== 'number') return state === 'down' ? 'no answer' : 'unknown';
  if (!limit) return formatSize(used);
  return html`<${Meter} used=${used} limit=${limit} format=${formatSize} />`;
}

const MEMORY: Listed<Member> = {
  id: 'memory',
  title: 'Memory',
  verb: 'status',
  columns: [
    { label: 'Node', cell: ({ node_id: id }) => `Node ${id}` },
    { label: 'Lock state', class: 'whole', cell: useOf },
  ],
  empty: 'This node knows no members yet.',
  footnote: html`At the leader’s bound, new leases get LIMIT. <code>--memory-max</code> sets it.`,
};

export function Memory(shown: ViewProps) {
  return html`<${Listing} ...${shown} listed=${MEMORY} rows=${shown.health?.members} />`;
}
