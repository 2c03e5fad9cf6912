/**
 * What a restore leaves in the access state: a record of itself, and an administrator for its
 * operator. Until that administrator is removed, the cluster is *closed*: nodes admit no older
 * principal, and no acquire.
 *
 * Invariants:
 * - Applying an entry never depends on either record, so they need no feature level.
 * - Both name the cluster. A copy of them closes no other shard and no later restore.
 * - Closing changes no record of the backup, so nothing is revoked.
 */
import { assert } from '../../../collections/assert.js';
import { ADMIN_ROLE } from '../../../schema/verbs.js';
import type { MachineState } from '../machine-state.js';
import { type RestoreRecord, Switch, TOKEN_ID_DIGITS } from './records.js';

/** A record names this many of the clusters that came before. */
const REPLACED_MAX = 8;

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

/** Marks `state`, which has just been derived from the state of the cluster `sourceId`. */
export function markRestored(state: MachineState, sourceId: string, mark: RestoreMark): void {
  const { access, clusterId, revision, now, grantsFrom } = state;
  const { savedAt, estimateMs, tokenHash } = mark;
  const earlier = restorePrincipalOf(sourceId);
  for (const { hash } of access.get('principal', earlier)?.tokens ?? []) {
    access.put('use', hash.slice(0, TOKEN_ID_DIGITS), undefined);
  }
  const hadPrincipals = access.all('principal').size > 0;
  access.put('principal', earlier, undefined);
  const replaces = mark.replaces.slice(0, REPLACED_MAX);
  const record = { clusterId, replaces, savedAt, estimateMs, revision, at: now, grantsFrom };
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

/** Nodes that do not know the mark may have granted. An upgrade must not shut their clients out. */
function hasGrantedSince({ leases, ended }: MachineState, revision: number): boolean {
  if (leases.count > 0) return true;
  return ended.count > 0 && ended.revisionOf(ended.slotAt(ended.count - 1)) > revision;
}

/** The lowest number of a principal that a closed cluster admits; 0 if it is not closed. */
export function firstTrusted(state: MachineState): number {
  const record = restoreOf(state);
  if (record === undefined || hasGrantedSince(state, record.revision)) return 0;
  return state.access.get('principal', restorePrincipalOf(state.clusterId))?.number ?? 0;
}
