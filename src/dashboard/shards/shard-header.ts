/** What shards add to the header: the warnings of each, and the choice of the one to show. */
import { printable } from '../../views/shell-quote.js';
import { linkTo } from '../address.js';
import { browser, type Typed } from '../browser.js';
import { WarningNotice } from '../health.js';
import { html } from '../markup.js';
import { NO_ANSWER } from '../node.js';
import { differingFrom, type ShardState } from '../verdict.js';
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
  const differing = differingFrom(state).join(', ');
  const differs = html`<p class="notice warning" data-code="differs">
    <b>Shard ${name}:</b> Its access or settings differ from those of ${differing}.${' '}
    <a href=${linkTo('shards')}>Show the records</a>
  </p>`;
  return [isDetached && detached, warnings, differing && differs];
}

export function ShardNotices({ scope: { states, shard, isAll } }: { scope: Scope }) {
  return states.map((state) => noticesOf(state, !isAll && state.name === shard));
}

/**
 * Cursors and revisions belong to one shard, so a change keeps only the view. `offersAll` is false
 * for a view that can show only one shard.
 */
export function ShardSelector(shown: { scope: Scope; view: string; offersAll: boolean }) {
  const { scope, view, offersAll } = shown;
  const choose = (event: Typed): void => {
    browser.location.hash = linkTo(view, { shard: event.currentTarget.value });
  };
  return html`<label class="shard">Shard
    <select id="shard" value=${scope.isAll && offersAll ? '' : scope.shard} onChange=${choose}>
      ${offersAll && html`<option value="">all shards</option>`}
      ${scope.states.map(({ name }) => html`<option key=${name} value=${name}>${name}</option>`)}
    </select>
  </label>`;
}
