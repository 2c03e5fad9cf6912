/** The records of access and settings in which the shards differ, as each shard reports them. */
import { syncLines } from '../../views/sync-status.js';
import { html } from '../markup.js';
import { Card, UserText } from '../parts.js';
import { allowsSome, Needs } from '../rights.js';
import type { ViewProps } from '../view.js';
import { coverageOf } from './scope.js';

export function Differences({ caller, scope }: ViewProps) {
  if (!allowsSome(caller, 'status')) {
    return html`<div class="card"><${Needs} what="Comparing the shards" verb="status" /></div>`;
  }
  const statuses = scope.states.flatMap(({ sync }) => sync ?? []);
  const missing = scope.states.filter(({ sync }) => sync === null).map(({ name }) => name);
  // Every shard reports a conflict.
  const lines = [...new Set(statuses.flatMap(syncLines))];
  const isCompared = missing.length === 0 && statuses.every(({ syncing }) => syncing);
  const none = isCompared
    ? 'The shards agree, except for changes that are on their way.'
    : 'No difference is known. Shards compare their records while all answer.';
  const covers = coverageOf({ ...scope, isAll: true }, missing);
  const needs = html`<${Needs} what="Naming the records" verb="auth" />`;
  return html`<${Card} title="Differences in access and settings" covers=${covers}>
    <ol id="differences" class="rows">
      ${lines.map((text) => html`<li key=${text}><${UserText} text=${text} /></li>`)}
    </ol>
    ${lines.length === 0 && html`<p class="empty">${none}</p>`}
    ${lines.length > 0 && !allowsSome(caller, 'auth') && needs}
  <//>`;
}
