/** Judges the health of a cluster. With shards, the verdict on all is that on the worst one. */
import { isLasting, type SyncStatus } from '../views/sync-status.js';
import type { Health } from './health.js';
import type { Shard } from './shards/shard-map.js';

export interface ShardState extends Shard {
  /** `hidden`: the node cannot pass this caller's requests on, as with a client certificate. */
  readonly contact: 'asking' | 'reached' | 'silent' | 'hidden';
  /** Why it is silent or hidden; otherwise ''. */
  readonly problem: string;
  /** True from a restore until the rejoin. */
  readonly isDetached: boolean;
  /** Null unless it is reached and the caller has the verb `status`. */
  readonly health: Health | null;
  /** Null as `health` is, and below the feature level at which shards compare their records. */
  readonly sync: SyncStatus | null;
}

export interface Verdict {
  readonly shard: string;
  /** '' if its health is not known. */
  readonly tone: 'good' | '' | 'warning' | 'critical';
  readonly text: string;
}

const BEST_FIRST: readonly Verdict['tone'][] = ['good', '', 'warning', 'critical'];

/** The class that colours the cluster's state. */
export function toneOf({ warnings }: Health): 'good' | 'warning' | 'critical' {
  if (warnings.some(({ severity }) => severity === 'critical')) return 'critical';
  return warnings.length > 0 ? 'warning' : 'good';
}

export function upOf({ members_up: up, members }: Health): string {
  return `${up} of ${members.length} up`;
}

/** The shards whose access or settings have differed from this one's for too long. */
export function differingFrom({ sync }: ShardState): string[] {
  return sync?.peers.filter(isLasting).map(({ shard }) => shard) ?? [];
}

export function verdictOn(state: ShardState): Verdict {
  const { name: shard, contact, health } = state;
  if (contact === 'silent') return { shard, tone: 'critical', text: 'not reached' };
  if (contact === 'hidden') return { shard, tone: '', text: 'not visible' };
  if (contact === 'asking') return { shard, tone: '', text: 'asking' };
  if (state.isDetached) return { shard, tone: 'critical', text: 'detached' };
  if (health === null) return { shard, tone: '', text: 'reached' };
  const differing = differingFrom(state);
  if (toneOf(health) === 'good' && differing.length > 0) {
    return { shard, tone: 'warning', text: `configuration differs from ${differing.join(', ')}` };
  }
  const text = health.leader_id === null ? `no leader, ${upOf(health)}` : upOf(health);
  return { shard, tone: toneOf(health), text };
}

/** Among shards of the same tone, the one that has lost the greatest share of its members. */
export function worstOf(states: readonly ShardState[]): Verdict | undefined {
  const rankOf = (state: ShardState): number => {
    const { members_up: up = 0, members = [] } = state.health ?? {};
    return 2 * BEST_FIRST.indexOf(verdictOn(state).tone) - up / Math.max(1, members.length);
  };
  const [worst] = [...states].sort((left, right) => rankOf(right) - rankOf(left));
  return worst && verdictOn(worst);
}

/** `eu: 2 of 3 up`. `count` is the number of shards. */
export function summaryOf({ shard, tone, text }: Verdict, count: number): string {
  return tone === 'good' ? `all ${count} shards healthy` : `${shard}: ${text}`;
}
