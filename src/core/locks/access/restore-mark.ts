/**
 * What a restore leaves in the access state: a record of itself, and an administrator for its
 * operator. Until that administrator is removed, the cluster is *closed*: nodes admit no older
 * principal, and no acquire.
 *
 * Invariants:
 * - Below level 13, applying an entry never depends on either record, so they need no level.
 * - Both name the cluster. A copy of them closes no other shard and no later restore.
 * - Closing changes no record of the backup, so nothing is revoked.
 */
import { assert } from '../../../collections/assert.js';
import { ADMIN_ROLE } from '../../../schema/verbs.js';
import type { MachineState } from '../machine-state.js';
import { type RestoreRecord, Switch, TOKEN_ID_DIGITS } from './records.js';

/** A RestoreRecord lists at most this many of the clusters that it replaces. */
const REPLACED_MAX = 8;
/** Positions in the hexadecimal id of a restored cluster. */
const [TIME_AT, ORIGIN_AT] = [14, 22];

type MarkedState = Pick<MachineState, 'access' | 'clusterId'>;

export interface RestoreMark extends Pick<RestoreRecord, 'replaces' | 'savedAt' | 'estimateMs'> {
  /** The SHA-256 of the operator's token, in hexadecimal. */
  readonly tokenHash: string;
}

export function restorePrincipalOf(clusterId: string): string {
  return `restore-${clusterId.slice(0, 8)}`;
}

/** Undefined unless a restore has created this very cluster. */
export function restoreOf({ access, clusterId }: MarkedState): RestoreRecord | undefined {
  const record = access.get('switch', Switch.Restored);
  return typeof record === 'object' && record.clusterId === clusterId ? record : undefined;
}

/**
 * The id of a cluster that replaces others: random digits, the time, and the old id's last digits.
 * If one backup is restored twice, the time in the two ids tells which restore is the later one.
 */
export function successorId(oldIds: readonly string[], randomId: string, seconds: number): string {
  const [oldId, olderId = ''] = oldIds;
  if (oldId === undefined) return randomId;
  // The new time must exceed that in the old id, even if the earlier restore had a fast clock.
  const oldTime = areRelated(oldId, olderId) ? parseInt(oldId.slice(TIME_AT, ORIGIN_AT), 16) : 0;
  const time = Math.min(Math.max(seconds, oldTime + 1), 2 ** 32 - 1);
  return randomId.slice(0, TIME_AT) + time.toString(16).padStart(8, '0') + oldId.slice(ORIGIN_AT);
}

/** True if both ids go back to one cluster, by restores that were not copies. */
export function areRelated(leftId: string, rightId: string): boolean {
  return leftId.slice(ORIGIN_AT) === rightId.slice(ORIGIN_AT);
}

export function isReplacedBy(id: string, state: MarkedState): boolean {
  const replaces = restoreOf(state)?.replaces ?? [];
  if (replaces.length === 0 || replaces.includes(id)) return replaces.length > 0;
  const { clusterId } = state;
  return areRelated(id, clusterId) && id.slice(TIME_AT) < clusterId.slice(TIME_AT);
}

/** Marks `state`, which has just been derived from the state of the cluster `sourceId`. */
export function markRestored(
  state: MachineState,
  sourceId: string,
  mark: RestoreMark,
  graceMs: number,
): void {
  const { access, clusterId, revision, now } = state;
  const { savedAt, estimateMs, tokenHash } = mark;
  const earlier = restorePrincipalOf(sourceId);
  for (const { hash } of access.get('principal', earlier)?.tokens ?? []) {
    access.put('use', hash.slice(0, TOKEN_ID_DIGITS), undefined);
  }
  const hadPrincipals = access.all('principal').size > 0;
  access.put('principal', earlier, undefined);
  const replaces = mark.replaces.slice(0, REPLACED_MAX);
  const record = { clusterId, replaces, savedAt, estimateMs, graceMs, revision, at: now };
  access.put('switch', Switch.Restored, record);
  if (!hadPrincipals) return;
  const number = access.cluster.lastPrincipal + 1;
  access.put('cluster', '', { ...access.cluster, lastPrincipal: number });
  access.put('principal', restorePrincipalOf(clusterId), {
    number,
    tenant: '',
    roles: [ADMIN_ROLE],
    tokens: [{ hash: tokenHash, expiresAt: 0 }],
    login: 'token',
  });
  assert(firstTrusted(state) === number, 'restore: a cluster with principals begins closed');
}

export function hasGrantedSinceRestore(state: MachineState): boolean {
  const { leases, ended } = state;
  if (leases.count > 0) return true;
  const newest = ended.count > 0 ? ended.revisionOf(ended.slotAt(ended.count - 1)) : 0;
  return newest > (restoreOf(state)?.revision ?? 0);
}

/** True while a call from an old node begins the grace period of a restored cluster again. */
export function isWaitingAfterRestore(state: MachineState): boolean {
  return firstTrusted(state) > 0 || !state.shards.isAttached || state.grantsFrom > state.now;
}

/** The lowest number of a principal that a closed cluster admits; 0 if it is not closed. */
export function firstTrusted(state: MachineState): number {
  // A cluster that has granted, as under an older version, stays open so its clients keep access.
  if (restoreOf(state) === undefined || hasGrantedSinceRestore(state)) return 0;
  return state.access.get('principal', restorePrincipalOf(state.clusterId))?.number ?? 0;
}
