/** The shard map as the page knows it, and the choice of the shard that the other views show. */
import { linkTo } from '../address.js';
import { browser, type Typed } from '../browser.js';
import { html } from '../markup.js';
import { read } from '../node.js';
import { type Polled, usePolled } from '../poll.js';
import type { Scope } from './scope.js';

export interface Shard {
  readonly name: string;
  readonly state: 'active' | 'closed';
  readonly addresses: readonly string[];
}

/** The answer of /v1/shards. */
export interface ShardMap {
  readonly shard: string;
  readonly attached: boolean;
  /** Empty without shards. */
  readonly shards: readonly Shard[];
  readonly prefixes: readonly {
    readonly prefix: string;
    readonly slots: Readonly<Record<string, number>>;
  }[];
}

/** It is the serving node's copy, so that it is there while the chosen shard is down. */
export function useShardMap(): Polled<ShardMap> {
  return usePolled('shards', () => read<ShardMap>('v1/shards'), 'costly');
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
