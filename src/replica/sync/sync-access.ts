/**
 * Decides what a caller of `shard_exchange` may do.
 *
 * A shard's leader derives one token for each other shard from a secret. The hash of a token is its
 * *key*. A shard learns the key to expect by asking the other one, at the addresses in the layout.
 *
 * Invariant: nothing in a log, snapshot or backup gives a token. The secret
 * is only in the leader's memory, and only the keys are replicated. For example:
 *   1. s1 elects a leader, which draws a secret and logs the keys.
 *   2. It asks main with its new token. Main expects the old one, so it answers with no content.
 *   3. Main asks any node of s1, as it does twice a second, and stores the new key.
 *   4. The new token now works, and the old one no longer does.
 */

import { assert } from '../../collections/assert.js';
import { textBytes } from '../../collections/byte-text.js';
import { peerOf } from '../../core/locks/sync/sync-state.js';
import { FEATURE_LEVEL_FLOOR } from '../../schema/commands.js';
import type { ShardRecord } from '../../schema/shards/layout.js';
import type { Connection } from '../connections/connection.js';
import type { ReadContext } from '../read/context.js';

export function keyOf({ access }: ReadContext, token: string): string {
  return access.port.hashToken(textBytes(token));
}

/** The token with which this shard asks that cluster. No other cluster accepts it. */
export function tokenFor({ access }: ReadContext, secret: string, clusterId: string): string {
  assert(secret !== '', 'exchange: no token is derived from an empty secret');
  return access.port.hashToken(textBytes(`${secret} ${clusterId}`));
}

/** The key that this shard tells that cluster to expect. */
export function ownKeyFor(state: ReadContext, clusterId: string): string {
  // No token matches '', so returning it revokes the old token even before a new one exists.
  return state.machine.access.get('keys', '')?.[clusterId] ?? '';
}

/**
 * True for a caller that needs no token: any while authentication is off, and any node of the
 * shared CA. That matters when step 3 is impossible, because the asker has moved. A node's
 * connection that has sent a hello does not count, because it may carry a client's requests.
 */
export function isTrusted({ access }: ReadContext, { origin, hasHandshake }: Connection): boolean {
  return access.identities.isOpen || ((origin.nodeId ?? 0) > 0 && !hasHandshake);
}

/** Checks a shard's token. A key stored at level 10 never counts: its token is in backups. */
export function isOwnToken(state: ReadContext, asker: ShardRecord, token: string): boolean {
  const peer = peerOf(state.machine, asker);
  return peer?.key === keyOf(state, token) && (peer.level ?? 0) >= FEATURE_LEVEL_FLOOR;
}
