/**
 * Decides what a caller of `shard_exchange` may do.
 *
 * A shard's leader derives one token for each other shard from a secret. The hash of a token is its
 * *key*. A shard learns the key to expect by asking the other one, at the addresses in the layout.
 *
 * Invariant: from feature level 11, nothing in a log, snapshot or backup gives a token. The secret
 * is only in the leader's memory, and only the keys are replicated. For example:
 *   1. s1 elects a leader, which draws a secret and logs the keys.
 *   2. It asks main with its new token. Main expects the old one, so it answers with no content.
 *   3. Main asks any node of s1, as it does twice a second, and stores the new key.
 *   4. The new token now works, and the old one no longer does.
 */
import { assert } from '../../collections/assert.js';
import { textBytes } from '../../collections/byte-text.js';
import { isSyncV2, peerOf, syncOf } from '../../core/locks/sync/sync-state.js';
import { FEATURE_LEVEL_SYNC_V2, type ShardRecord } from '../../schema/shards/layout.js';
import type { Connection } from '../connections/connection.js';
import type { ReadContext } from './context.js';

/** `read` gives the configuration and the journal. `announce` also stores the asker's addresses. */
export type ExchangeRight = 'none' | 'read' | 'announce';

export function keyOf({ access }: ReadContext, token: string): string {
  return access.port.hashToken(textBytes(token));
}

/** The token with which this shard asks that cluster. No other cluster accepts it. */
export function tokenFor({ access }: ReadContext, secret: string, clusterId: string): string {
  assert(secret !== '', 'exchange: no token is derived from an empty secret');
  return access.port.hashToken(textBytes(`${secret} ${clusterId}`));
}

/** The key that this shard tells that cluster to expect. Null until the leader has logged it. */
export function ownKeyFor(state: ReadContext, clusterId: string): string | null {
  const { machine } = state;
  // No token has the key '', so it ends the earlier one even before there is a new one.
  if (isSyncV2(machine)) return machine.access.get('keys', '')?.[clusterId] ?? '';
  const { secret } = syncOf(machine.access);
  return secret === '' ? null : keyOf(state, tokenFor(state, secret, clusterId));
}

/**
 * True for a caller that needs no token: any while authentication is off, and any node of the
 * shared CA. That matters when step 3 is impossible, because the asker has moved. A node's
 * connection that has sent a hello does not count, because it may carry a client's requests.
 */
export function isTrusted({ access }: ReadContext, { origin, hasHandshake }: Connection): boolean {
  return access.identities.isOpen || ((origin.nodeId ?? 0) > 0 && !hasHandshake);
}

export function rightOf(state: ReadContext, asker: ShardRecord, token: string): ExchangeRight {
  const peer = peerOf(state.machine, asker);
  if (peer?.key !== keyOf(state, token)) return 'none';
  if ((peer.level ?? 0) >= FEATURE_LEVEL_SYNC_V2) return 'announce';
  // The token of a shard at level 10 is in its backups. It must not outlive that shard's upgrade
  // merely because this one has not been able to ask for the new key.
  return isSyncV2(state.machine) && peer.contact !== 'ok' ? 'none' : 'read';
}
