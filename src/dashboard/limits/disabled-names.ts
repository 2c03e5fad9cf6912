/** The names and prefixes that an operator has disabled. */

import { formatDuration } from '../../views/format.js';
import type { RuleJson } from '../../views/json-types.js';
import { type Listed, Listing, type Page, usePage } from '../listing.js';
import { html } from '../markup.js';
import { LockLink, PrefixText, UserText } from '../parts.js';
import { Narrowed } from '../rights.js';
import type { ViewProps } from '../view.js';

interface Rules extends Page {
  readonly disabled: readonly RuleJson[];
  readonly cluster_time: number;
}

const DISABLED: Listed<RuleJson & { readonly ageMs: number }> = {
  id: 'disabled-names',
  title: 'Disabled names',
  verb: 'disable',
  columns: [
    {
      label: 'Locks',
      cell: ({ name, is_prefix: isPrefix }) =>
        isPrefix ? html`<${PrefixText} prefix=${name} />` : html`<${LockLink} name=${name} />`,
    },
    { label: 'Disabled for', cell: ({ ageMs }) => formatDuration(ageMs) },
    {
      label: 'By',
      class: 'double',
      cell: ({ asked_by: actor }) => actor && html`<${UserText} text=${actor} />`,
    },
    {
      label: 'Reason',
      class: 'whole',
      cell: ({ reason }) => reason && html`<${UserText} text=${reason} />`,
    },
  ],
  empty: 'No name is disabled.',
  footnote: html`New acquires get DISABLED until you run <code>holdfast admin enable</code>.`,
};

export function DisabledNames(shown: ViewProps) {
  const polled = usePage<Rules>(shown, DISABLED, 'v1/admin/disabled');
  const nowMs = polled.value?.cluster_time ?? 0;
  const rows = polled.value?.disabled.map((rule) => ({ ...rule, ageMs: nowMs - rule.since }));
  return html`<${Listing} ...${shown} listed=${DISABLED} polled=${polled} rows=${rows}>
    <${Narrowed} caller=${shown.caller} verb="disable" />
  <//>`;
}
