/** What one entry does in one shard of the model, and what the passing of time does. */
import type { Setup } from './scenes.js';
import {
  type Cluster,
  type Copy,
  clusterAt,
  demand,
  type Layout,
  type Member,
  owns,
  prefixOf,
  rowOf,
  Stage,
  type State,
} from './state.js';

export const RETENTION = 2;
export const DEFAULT_TTL = 1;
export const LONG_TTL = 2;

export function tick(state: State): void {
  const less = (ticks: number): number => Math.max(0, ticks - 1);
  state.holders = state.holders.map(less);
  for (const cluster of state.clusters) {
    cluster.leases = cluster.leases.map(less);
    cluster.detours = cluster.detours.map(less);
    cluster.grace = less(cluster.grace);
    cluster.result = less(cluster.result);
  }
}

export function grant(setup: Setup, state: State, cluster: Cluster, name: number): void {
  const ttl = setup.longTtlAt === undefined ? DEFAULT_TTL : LONG_TTL;
  state.grants -= 1;
  cluster.revision += 1;
  cluster.leases = cluster.leases.with(name, ttl);
  cluster.lastRevisions = cluster.lastRevisions.with(name, cluster.revision);
  if (cluster.status === 'alone') return;
  demand(state.holders[name] === 0, 'I1');
  demand(cluster.revision > (state.tokens[name] as number), 'I2');
  state.holders = state.holders.with(name, ttl);
  state.tokens = state.tokens.with(name, cluster.revision);
}

export function mayGive({ error }: Setup, cluster: Cluster, prefix: number, to: number): boolean {
  const stage = cluster.layout[to]?.stage;
  if (!owns(cluster, prefix) || to === cluster.number || stage === undefined) return false;
  const isInUse = cluster.leases.some(
    (left, name) => left > 0 && prefixOf(cluster, name) === prefix,
  );
  const isOnward = cluster.detours[prefix] !== 0 && rowOf(cluster, prefix).previous !== to;
  return (
    (stage === Stage.Active || error === 'gives to a closed shard') &&
    (!isInUse || error === 'gives a slot in use') &&
    (!isOnward || error === 'moves on during a detour') &&
    (cluster.grace === 0 || error === 'gives during the grace period')
  );
}

export function give(
  state: State,
  cluster: Cluster,
  prefix: number,
  owner: number,
  kept: number,
): void {
  state.gives -= 1;
  cluster.revision += 1;
  const row = { owner, previous: cluster.number, epoch: cluster.revision, kept };
  cluster.rows = cluster.rows.with(prefix, row);
  cluster.detours = cluster.detours.with(prefix, 0);
}

export function digestOf({ error }: Setup, layout: Layout, prefixes: number): string {
  const hasIds = error !== 'leaves clusters out of the digest';
  const members = layout.map((each) => each && (hasIds ? Object.values(each) : each.stage));
  return `${members.join(';')}/${error === 'leaves prefixes out of the digest' ? 1 : prefixes}`;
}

export function readRow(setup: Setup, cluster: Cluster, prefix: number): Copy {
  const digest = digestOf(setup, cluster.layout, cluster.rows.length);
  return { digest, prefix, row: rowOf(cluster, prefix) };
}

/** False for CONFLICT. */
export function storeRow(setup: Setup, cluster: Cluster, { digest, prefix, row }: Copy): boolean {
  const { error } = setup;
  const known = cluster.rows[prefix];
  if (!known || digest !== digestOf(setup, cluster.layout, cluster.rows.length)) return false;
  if (row.epoch <= known.epoch && error !== 'accepts an older row') return true;
  if (owns(cluster, prefix)) return false;
  cluster.rows = cluster.rows.with(prefix, row);
  if (row.owner !== cluster.number) return true;
  if (error !== 'has no token floor') cluster.revision = Math.max(cluster.revision, row.epoch);
  const isGone = cluster.layout[row.previous]?.stage === Stage.Removed;
  const detour = error === 'ends the detour before the result' ? Math.min(1, row.kept) : row.kept;
  const isSkipped = isGone || error === 'skips the detour despite a result';
  cluster.detours = cluster.detours.with(prefix, isSkipped ? 0 : detour);
  return true;
}

export function addPrefix({ error }: Setup, cluster: Cluster): void {
  if (cluster.rows.length > 1) return;
  const [detour = 0] = cluster.detours;
  cluster.rows = [...cluster.rows, ...cluster.rows];
  cluster.detours = [detour, error === 'gives a new prefix no detour' ? 0 : detour];
}

/** Merges each record that does not conflict. */
export function mergeLayout({ error }: Setup, cluster: Cluster, layout: Layout): void {
  cluster.layout = cluster.layout.map((known, number): Member | null => {
    const given = layout[number] ?? null;
    if (known === null || given === null) return known ?? given;
    const isRival = given.base === known.base && given.id !== known.id;
    if (isRival && error !== 'lets a second cluster take a number') return known;
    const { id, base } = given.base >= known.base ? given : known;
    if (number === cluster.number && id !== cluster.id) return known;
    return { id, base, stage: Math.max(known.stage, given.stage) };
  });
}

export interface Redirect {
  readonly to: number;
  readonly checked: number;
}

/** A copy of the request with a free-form id arrives. Null if it gets its result. */
export function askFree(
  { error }: Setup,
  state: State,
  cluster: Cluster,
  checked: number,
): Redirect | null {
  const name = state.tokens.length - 1;
  const { owner, previous, epoch } = rowOf(cluster, name);
  const isOwner = owns(cluster, name) && !cluster.hasStoredRefusal;
  if (cluster.result > 0 && (isOwner || error !== 'checks ownership before the id')) return null;
  if (!isOwner) {
    cluster.hasStoredRefusal = error === 'stores the refusal of a free-form id';
    const confirms = previous === cluster.number || error === 'lets any shard confirm an epoch';
    if (confirms && !state.checked.includes(epoch))
      state.checked = [...state.checked, epoch].sort();
    return { to: owner, checked: confirms ? epoch : 0 };
  }
  const hasDetour = cluster.detours[prefixOf(cluster, name)] !== 0;
  if (hasDetour && checked !== epoch) return { to: previous, checked: 0 };
  decide(state, cluster);
  return null;
}

/** A copy of the sequence that was sent to this cluster arrives. A refusal frees the caller. */
export function askInSession({ error }: Setup, state: State, at: number): void {
  const cluster = clusterAt(state, at);
  if (cluster.result > 0 || cluster.hasStoredRefusal) return;
  if (owns(cluster, 0)) {
    decide(state, cluster);
    return;
  }
  cluster.hasStoredRefusal = error !== 'forgets the refusal of a sequence';
  if (state.awaited === at) state.awaited = null;
}

function decide({ clusters }: State, cluster: Cluster): void {
  const isFirst = clusters.every(({ result }) => result === 0);
  demand(isFirst, 'I6');
  cluster.result = RETENTION;
}
