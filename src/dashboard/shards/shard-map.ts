/** The shard map as the page knows it, and the choice of the shard that the other views show. */
import { linkTo } from '../address.js';
import { browser, type Typed } from '../browser.js';
import { html } from '../markup.js';
import { read } from '../node.js';
import { type Polled, usePolled } from '../poll.js';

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
  return usePolled('shards', () => read<ShardMap>('v1/shards', { shard: null }), 'costly');
}

/** The shard that the address names, or else the node's own; '' if there is no choice. */
export function chosenShard(map: ShardMap | null, named = ''): string {
  if (map === null || map.shards.length < 2) return '';
  return map.shards.some(({ name }) => name === named) ? named : map.shard;
}

/** Cursors and revisions belong to one shard, so a change keeps only the view. */
export function ShardSelector(shown: { map: ShardMap; shard: string; view: string }) {
  const choose = (event: Typed): void => {
    browser.location.hash = linkTo(shown.view, { shard: event.currentTarget.value });
  };
  return html`<label class="shard">Shard
    <select id="shard" value=${shown.shard} onChange=${choose}>
      ${shown.map.shards.map(({ name }) => html`<option value=${name}>${name}</option>`)}
    </select>
  </label>`;
}
