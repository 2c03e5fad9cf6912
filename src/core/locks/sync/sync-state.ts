/** Reads and changes a shard's records of the exchange. */
import { assert } from '../../../collections/assert.js';
import {
  digestOfTexts,
  FEATURE_LEVEL_SYNC,
  FEATURE_LEVEL_SYNC_V2,
  liveShards,
  type ShardRecord,
  shardNumbered,
} from '../../../schema/shards/layout.js';
import { ANONYMOUS } from '../../../schema/verbs.js';
import type { AccessTable } from '../access/access-table.js';
import { PRINCIPAL_BUILT_IN, PRINCIPAL_CLUSTER } from '../command.js';
import type { MachineState } from '../machine-state.js';
import { covers, idOf, includes, inOrder, isNext, type SharedChange, union } from './journal.js';
import {
  FIRST_SYNC_RECORD,
  type PeerRecord,
  type PeerState,
  REVOKED_TOKENS_MAX,
  type SyncRecord,
} from './records.js';

export type SyncView = Pick<
  MachineState,
  'access' | 'shards' | 'featureLevel' | 'now' | 'settings'
>;

/** True if the rules of the exchange apply to this cluster's changes of the configuration. */
export function isShared({ featureLevel, shards }: SyncView): boolean {
  return featureLevel >= FEATURE_LEVEL_SYNC && shards.isSharded;
}

export function isSyncV2({ featureLevel }: Pick<SyncView, 'featureLevel'>): boolean {
  return featureLevel >= FEATURE_LEVEL_SYNC_V2;
}

/** True in a shard that may exchange changes: it is neither removed nor waiting to rejoin. */
export function takesPart(state: SyncView): boolean {
  const { shards } = state;
  if (!isShared(state) || !shards.isAttached) return false;
  return shardNumbered(shards, shards.self)?.state !== 'removed';
}

export function syncOf(access: AccessTable): SyncRecord {
  return access.get('sync', '') ?? FIRST_SYNC_RECORD;
}

/** Asserts the invariants that SyncRecord states. */
export function putSync(access: AccessTable, changed: Partial<SyncRecord>): void {
  const old = syncOf(access);
  const now = { ...old, ...changed };
  assert(covers(now.seen, now.settled), 'exchange: settled never exceeds seen');
  assert(covers(now.seen, old.seen), 'exchange: seen never falls');
  assert(covers(now.settled, old.settled), 'exchange: settled never falls');
  assert(now.isOn || !old.isOn, 'exchange: only a restore starts it anew');
  access.put('sync', '', now);
}

export function otherShards({ shards }: SyncView): ShardRecord[] {
  return liveShards(shards).filter(({ number }) => number !== shards.self);
}

/** Undefined until the cluster that is now this shard has been asked. */
export function peerOf({ access }: SyncView, shard: ShardRecord): PeerRecord | undefined {
  const peer = access.get('peer', String(shard.number));
  return peer?.clusterId === shard.cluster_id ? peer : undefined;
}

export function rosterOf({ shards }: SyncView): string {
  return digestOfTexts(liveShards(shards).map(({ cluster_id }) => cluster_id));
}

/** True if this shard has every change that any other had when it last reported. */
export function isAbreast(state: SyncView): boolean {
  const [{ seen }, roster] = [syncOf(state.access), rosterOf(state)];
  return otherShards(state).every((shard) => {
    const its = peerOf(state, shard)?.state;
    return its?.roster === roster && covers(seen, its.seen);
  });
}

export function journalOf(access: AccessTable): SharedChange[] {
  return inOrder([...access.all('change').values()].map(({ change }) => change));
}

/** This shard's number for the principal that made a change; the cluster's if it is gone. */
export function authorOf(access: AccessTable, { principal }: SharedChange): number {
  if (principal === ANONYMOUS) return PRINCIPAL_BUILT_IN;
  return access.get('principal', principal)?.number ?? PRINCIPAL_CLUSTER;
}

export function addToJournal({ access, now }: SyncView, change: SharedChange): void {
  const { seen, position: last } = syncOf(access);
  assert(isNext(seen, change), 'exchange: a change follows all that it has seen, and comes once');
  const position = last + 1;
  access.put('change', idOf(change), { change, position, at: now, reported: 0 });
  putSync(access, { seen: union(seen, change.seen), position });
}

/** True if the other shard has the change, and defers none of its writes. */
export function isInEffect(change: SharedChange, peer: PeerState | null | undefined): boolean {
  if (peer?.isOn !== true || !includes(peer.seen, change)) return false;
  return change.writes.every(([key]) => !peer.held.includes(key));
}

/** Returns a test of whether a change is in effect in every other shard. */
export function deliveryTest(state: SyncView): (change: SharedChange) => boolean {
  const peers = otherShards(state).map((shard) => peerOf(state, shard)?.state);
  return (change) => peers.every((peer) => isInEffect(change, peer));
}

/** No command and no other shard can add a token with this id again. */
export function markRevoked({ access, jobs }: MachineState, id: string): void {
  const revoked = access.all('revoked');
  if (revoked.has(id)) return;
  jobs.stepsLeft -= revoked.size >> 6;
  let [newest, oldest, oldestId] = [0, Number.POSITIVE_INFINITY, ''];
  for (const [each, number] of revoked) {
    newest = Math.max(newest, number);
    if (number < oldest) [oldest, oldestId] = [number, each];
  }
  if (revoked.size >= REVOKED_TOKENS_MAX) access.put('revoked', oldestId, undefined);
  access.put('revoked', id, newest + 1);
}
