/** The shards view: the state and load of each shard, and who owns the slots of each prefix. */
import { useRef } from 'preact/hooks';
import { linkTo } from '../address.js';
import { formatCount, NO_VALUE } from '../format.js';
import { type Health, toneOf, upOf } from '../health.js';
import { html } from '../markup.js';
import { type Caller, read } from '../node.js';
import { sampleBetween, type Traffic } from '../overview/samples.js';
import { Card, UserText } from '../parts.js';
import { usePolled } from '../poll.js';
import { allowsSome, Needs } from '../rights.js';
import type { ViewProps } from '../view.js';
import type { Shard, ShardMap } from './shard-map.js';

interface Reading {
  readonly attached: boolean;
  readonly health: Health | null;
  /** Writes and reads a second; null until the second answer. */
  readonly rate: number | null;
}

const SHARES = new Intl.NumberFormat('en-US', { style: 'percent', maximumFractionDigits: 1 });

/** Asks one thing after the other, so that a silent shard takes one of the page's connections. */
function useReading(shard: string, caller: Caller) {
  const last = useRef<{ traffic: Traffic; atMs: number } | null>(null);
  return usePolled(shard, async (): Promise<Reading> => {
    const ask = <Value>(verb: string, path: string) =>
      allowsSome(caller, verb) ? read<Value>(path, { shard }) : null;
    const { attached } = await read<ShardMap>('v1/shards', { shard });
    const health = await ask<Health>('status', 'v1/cluster/health');
    const traffic = await ask<Traffic>('metrics', 'v1/cluster/traffic');
    const [before, atMs] = [last.current, Date.now()];
    last.current = traffic && { traffic, atMs };
    const sample =
      before && traffic && sampleBetween(before.traffic, traffic, atMs - before.atMs, 0);
    return { attached, health, rate: sample && (sample.writes ?? 0) + (sample.reads ?? 0) };
  });
}

function stateOf({ state }: Shard, { attached, health }: Reading): readonly [string, string] {
  if (!attached) return ['critical', 'detached'];
  if (health?.leader_id === null) return ['critical', 'no leader'];
  return [state === 'closed' ? 'warning' : health === null ? '' : toneOf(health), state];
}

function ShardRow({ shard, caller }: { shard: Shard; caller: Caller }) {
  const { value, problem } = useReading(shard.name, caller);
  // What a silent shard last said must not look like good news.
  const now = problem === '' ? value : null;
  const unknown = problem === '' ? ['', 'asking'] : ['critical', 'not reached'];
  const [tone, state] = now === null ? unknown : stateOf(shard, now);
  const count = (number?: number | null): string =>
    typeof number === 'number' ? formatCount(Math.round(number)) : NO_VALUE;
  return html`<tr data-shard=${shard.name}>
    <td class="lead">
      <a class="name" href=${linkTo('', { shard: shard.name })}>${shard.name}</a>
      ${problem !== '' && html`<div class="quiet"><${UserText} text=${problem} /></div>`}
    </td>
    <td data-label="State"><span class="badge ${tone}">${state}</span></td>
    <td data-label="Members">${now?.health ? upOf(now.health) : NO_VALUE}</td>
    <td data-label="Operations/s" class="number">${count(now?.rate)}</td>
    <td data-label="Leases" class="number">${count(now?.health?.leases)}</td>
    <td data-label="Waiters" class="number">${count(now?.health?.waits)}</td>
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

export function Shards({ caller, map }: ViewProps) {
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
          ${map.shards.map(
            (shard) => html`<${ShardRow} key=${shard.name} shard=${shard} caller=${caller} />`,
          )}
        </tbody>
      </table>
      ${!allowsSome(caller, 'status') && html`<${Needs} what="Showing members" verb="status" />`}
      ${!allowsSome(caller, 'metrics') && html`<${Needs} what="Showing load" verb="metrics" />`}
    <//>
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
