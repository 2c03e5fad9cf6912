/** The warnings of every shard, each with the shard's name. */
import { printable } from '../../views/shell-quote.js';
import { WarningNotice } from '../health.js';
import { html } from '../markup.js';
import { NO_ANSWER } from '../node.js';
import type { ShardState } from '../verdict.js';
import type { Scope } from './scope.js';

function noticesOf(state: ShardState, isChosen: boolean) {
  const { name, contact, problem, isDetached, health } = state;
  if (contact === 'silent' || contact === 'hidden') {
    const tone = contact === 'silent' || isChosen ? 'critical' : 'info';
    return html`<p class="notice ${tone}" id=${isChosen ? 'stale' : undefined}>
      <b>The shard ${name} cannot be read from here.</b>${' '}
      ${problem !== NO_ANSWER && printable(problem)}
    </p>`;
  }
  const detached = html`<p class="notice critical" data-code="detached">
    <b>Shard ${name}:</b> It was restored, and serves no lock until${' '}
    <code>holdfast shard rejoin</code>.
  </p>`;
  const warnings = health?.warnings.map(
    (warning) => html`<${WarningNotice} warning=${warning} health=${health} shard=${name} />`,
  );
  return [isDetached && detached, warnings];
}

export function ShardNotices({ scope: { states, shard, isAll } }: { scope: Scope }) {
  return states.map((state) => noticesOf(state, !isAll && state.name === shard));
}
