/**
 * A connection whose route has broken counts against its quotas until TCP gives up. Its client's
 * next hello therefore names it, by the key that the node gave it.
 *
 * Invariant: a connection is closed only for a caller of the same principal, only if a quota needs
 * its place, and only if it has sent nothing for REPLACED_SILENCE_MS. For example, a leader stalls,
 * and a client dials again while it goes on pinging. The leader reads those pings before the new
 * hello, so it keeps the old connection. Closing a connection ends no lease and no session.
 */
import { assert } from '../../collections/assert.js';
import { US_PER_MS } from '../../collections/units.js';
import { FEATURE_LEVEL_REMOVALS } from '../../schema/shards/layout.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import type { Connection, PendingRead } from '../connections/connection.js';
import { REPLACED_SILENCE_MS } from '../limits.js';
import { fullOfConnections } from '../quotas/node-quotas.js';
import type { ReadContext } from './context.js';

/** There is none below feature level 12, where another node might refuse a hello that has one. */
export function keyOf(state: ReadContext, connection: Connection): string | undefined {
  if (state.machine.featureLevel < FEATURE_LEVEL_REMOVALS) return undefined;
  // A node that has restarted uses its numbers again, but as a leader only in a later term.
  connection.key ||= `${state.options.nodeId}.${state.raft.term}.${connection.number}`;
  return connection.key;
}

/** The connection that must make room for the one of this hello, which is counted already. */
export function replacedBy(
  state: ReadContext,
  { connection, query }: PendingRead,
): Connection | undefined {
  const key = decodeText(query.replaces);
  if (!key?.startsWith(`${state.options.nodeId}.`)) return undefined;
  const isFull = fullOfConnections(state, connection) !== undefined;
  const boundsWatches = connection.accounts.some(({ quota }) => quota.watches !== undefined);
  if (!isFull && !boundsWatches) return undefined;
  const heardByUs = state.options.clock.nowUs() - REPLACED_SILENCE_MS * US_PER_MS;
  for (const old of state.connections) {
    if (old.key !== key || old === connection) continue;
    assert(connection.identity.kind !== 'nobody', 'only a caller who has logged in replaces one');
    const isOwn =
      old.identity.kind === connection.identity.kind && old.principal === connection.principal;
    const isInTheWay = isFull || state.watches.countOf(old) > 0;
    return isOwn && isInTheWay && old.heardAtUs <= heardByUs ? old : undefined;
  }
  return undefined;
}
