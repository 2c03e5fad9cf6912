/** The policies: what an acquire under each prefix may ask for. */

import { formatDuration } from '../../views/format.js';
import { formatCount } from '../format.js';
import { type Column, type Listed, Listing, type Page, usePage } from '../listing.js';
import { html } from '../markup.js';
import { PrefixText } from '../parts.js';
import type { ViewProps } from '../view.js';

const LABELS = {
  ttl_ms_default: 'Default TTL',
  ttl_ms_min: 'Min. TTL',
  ttl_ms_max: 'Max. TTL',
  hold_ms_max: 'Max. hold',
  wait_ms_max: 'Max. wait',
  waiters_max: 'Max. waiters',
  lock_delay_ms_max: 'Max. lock delay',
  hold_ms_min_max: 'Longest min. hold',
} as const;
type Limit = keyof typeof LABELS;

interface Policy extends Readonly<Record<Limit, number | null>> {
  readonly prefix: string;
  readonly fencing: string | null;
}

function limitColumn(name: Limit): Column<Policy> {
  const format = name === 'waiters_max' ? formatCount : formatDuration;
  const cell = ({ [name]: limit }: Policy): string | null =>
    limit === null ? null : format(limit);
  return { label: LABELS[name], class: 'number', cell };
}

const POLICIES: Listed<Policy> = {
  id: 'policies',
  title: 'Policies',
  verb: 'settings',
  columns: [
    { label: 'Locks', cell: ({ prefix }) => html`<${PrefixText} prefix=${prefix} />` },
    ...(Object.keys(LABELS) as Limit[]).map(limitColumn),
    { label: 'Fencing', cell: ({ fencing }) => fencing },
  ],
  empty: html`There are no policies. Add one with <code>holdfast policy set</code>.`,
};

export function Policies(shown: ViewProps) {
  const polled = usePage<Page & { policies: Policy[] }>(shown, POLICIES, 'v1/policies');
  return html`<${Listing} ...${shown} listed=${POLICIES} polled=${polled}
    rows=${polled.value?.policies} />`;
}
