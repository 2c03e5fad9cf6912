/** The limits view: all that can make the cluster refuse an acquire of a free lock. */
import { html } from '../markup.js';
import type { ViewProps } from '../view.js';
import { DisabledNames } from './disabled-names.js';
import { Memory } from './memory.js';
import { Policies } from './policies.js';
import { Quotas } from './quotas.js';

export function Limits(shown: ViewProps) {
  return [DisabledNames, Quotas, Policies, Memory].map((Part) => html`<${Part} ...${shown} />`);
}
