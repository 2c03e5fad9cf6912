/** The shards view: the state and load of each shard, and who owns the slots of each prefix. */
import { useRef } from 'preact/hooks';
import { linkTo } from '../address.js';
import { formatCount, NO_VALUE } from '../format.js';
import { html } from '../markup.js';
import { type Caller, read } from '../node.js';
import { sampleBetween, type Traffic } from '../overview/samples.js';
import { Card, UserText } from '../parts.js';
import { usePolled } from '../poll.js';
import { allowsSome, Needs } from '../rights.js';
import { type ShardState, upOf, verdictOn } from '../verdict.js';
import type { ViewProps } from '../view.js';
import { Differences } from './differences.js';
import type { ShardMap } from './shard-map.js';

const SHARES = new Intl.NumberFormat('en-US', { style: 'percent', maximumFractionDigits: 1 });

/** Writes and reads a second; null until the second answer, and while the shard is silent. */
function useRate({ name: shard, contact }: ShardState, caller: Caller): number | null {
  const last = useRef<{ traffic: Traffic; atMs: number } | null>(null);
  const isAsked = contact === 'reached' && allowsSome(caller, 'metrics');
  const { value, problem } = usePolled(isAsked ? shard : null, async () => {
    const traffic = await read<Traffic>('v1/cluster/traffic', { shard });
    const [before, atMs] = [last.current, Date.now()];
    last.current = { traffic, atMs };
    const sample = before && sampleBetween(before.traffic, traffic, atMs - before.atMs, 0);
    return sample && (sample.writes ?? 0) + (sample.reads ?? 0);
  });
  return isAsked && problem === '' ? value : null;
}

/** The tone and the label. The members have a column of their own. */
function stateOf(shard: ShardState): readonly [string, string] {
  const { tone, text } = verdictOn(shard);
  if (shard.contact !== 'reached' || shard.isDetached) return [tone, text];
  if (shard.health?.leader_id === null) return [tone, 'no leader'];
  return [shard.state === 'closed' ? 'warning' : tone, shard.state];
}

function ShardRow({ shard, caller }: { shard: ShardState; caller: Caller }) {
  const { health } = shard;
  const rate = useRate(shard, caller);
  const [tone, state] = stateOf(shard);
  const count = (number?: number | null): string =>
    typeof number === 'number' ? formatCount(Math.round(number)) : NO_VALUE;
  return html`<tr data-shard=${shard.name}>
    <td class="lead">
      <a class="name" href=${linkTo('', { shard: shard.name })}>${shard.name}</a>
    </td>
    <td data-label="State"><span class="badge ${tone}">${state}</span></td>
    <td data-label="Members">${health ? upOf(health) : NO_VALUE}</td>
    <td data-label="Operations/s" class="number">${count(rate)}</td>
    <td data-label="Leases" class="number">${count(health?.leases)}</td>
    <td data-label="Waiters" class="number">${count(health?.waits)}</td>
    <td data-label="Addresses" class="mono whole">${shard.addresses.join(', ')}</td>
  </tr>`;
}

function PrefixRows({ prefix, slots }: ShardMap['prefixes'][number]) {
  const total = Object.values(slots).reduce((sum, count) => sum + count, 0);
  const rest = html`<span class="quiet">all other names</span>`;
  return Object.entries(slots).map(
    ([shard, count]) => html`<tr key=${shard}>
      <td class="lead">
        ${prefix === '' ? rest : html`<span class="name"><${UserText} text=${prefix} /></span>`}
      </td>
      <td data-label="Shard">${shard}</td>
      <td data-label="Slots" class="number">${formatCount(count)}</td>
      <td data-label="Share" class="number">${SHARES.format(count / total)}</td>
    </tr>`,
  );
}

export function Shards(shown: ViewProps) {
  const { caller, map, scope } = shown;
  if (map === null) return null;
  const detached = html`<p class="empty">
    This shard was restored, and has no map until <code>holdfast shard rejoin</code>.
  </p>`;
  return html`<${Card} title="Shards">
      <table id="shards" class="stacked">
        <thead><tr>
          <th>Shard</th><th>State</th><th>Members</th><th class="number">Operations/s</th>
          <th class="number">Leases</th><th class="number">Waiters</th><th>Addresses</th>
        </tr></thead>
        <tbody>
          ${scope.states.map(
            (shard) => html`<${ShardRow} key=${shard.name} shard=${shard} caller=${caller} />`,
          )}
        </tbody>
      </table>
      ${!allowsSome(caller, 'status') && html`<${Needs} what="Showing members" verb="status" />`}
      ${!allowsSome(caller, 'metrics') && html`<${Needs} what="Showing load" verb="metrics" />`}
    <//>
    <${Differences} ...${shown} />
    <${Card} title="Slots by prefix" note="as ${map.shard} knows them">
      <table id="prefixes" class="stacked">
        <thead><tr>
          <th>Prefix</th><th>Shard</th><th class="number">Slots</th><th class="number">Share</th>
        </tr></thead>
        <tbody>
          ${map.prefixes.map((each) => html`<${PrefixRows} key=${each.prefix} ...${each} />`)}
        </tbody>
      </table>
      ${!map.attached && detached}
    <//>`;
}
