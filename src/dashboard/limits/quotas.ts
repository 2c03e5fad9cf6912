/** The quotas, each limit with its use where the cluster counts that. */
import { formatCount } from '../format.js';
import { type Column, type Listed, Listing, Meter, type Page, usePage } from '../listing.js';
import { html } from '../markup.js';
import { PrefixText, UserText } from '../parts.js';
import type { ViewProps } from '../view.js';

const LABELS = {
  leases: 'Leases and waits',
  waits: 'Waits',
  sessions: 'Sessions',
  results: 'Results',
  rate: 'Rate per second',
  watches: 'Watches',
  connections: 'Connections',
} as const;
type Limit = keyof typeof LABELS;

interface Quota extends Readonly<Record<Limit, number | null>> {
  readonly scope: 'principal' | 'tenant' | 'address' | 'lock';
  readonly subject: string;
  /** Null for an address or a lock. */
  readonly used: Readonly<Partial<Record<Limit, number>>> | null;
}

function subjectOf({ scope, subject }: Quota) {
  if (scope === 'lock') {
    if (subject === '') return 'each lock';
    return html`<span class="quiet">each lock in</span> <${PrefixText} prefix=${subject} />`;
  }
  if (subject === '*') return `each other ${scope}`;
  return html`<span class="quiet">${scope}</span> <${UserText} text=${subject} />`;
}

function limitColumn(name: Limit): Column<Quota> {
  const cell = (quota: Quota) => {
    const [limit, used] = [quota[name], quota.used?.[name]];
    if (limit === null) return null;
    if (used === undefined) return html`<span class="quiet">max.</span> ${formatCount(limit)}`;
    return html`<${Meter} used=${used} limit=${limit} format=${formatCount} />`;
  };
  return { label: LABELS[name], cell };
}

const QUOTAS: Listed<Quota> = {
  id: 'quotas',
  title: 'Quotas',
  verb: 'settings',
  columns: [
    { label: 'Applies to', cell: subjectOf },
    ...(Object.keys(LABELS) as Limit[]).map(limitColumn),
  ],
  empty: html`There are no quotas. Add one with <code>holdfast quota set</code>.`,
  footnote:
    'A quota for each other principal or tenant shows the highest use among them. No use is ' +
    'shown for the limits of one node or one lock.',
};

export function Quotas(shown: ViewProps) {
  const polled = usePage<Page & { quotas: Quota[] }>(shown, QUOTAS, 'v1/quotas');
  return html`<${Listing} ...${shown} listed=${QUOTAS} polled=${polled}
    rows=${polled.value?.quotas} />`;
}
