/**
 * A connection whose route has broken counts against its quotas until TCP gives up. Its client's
 * next hello therefore names it, by the key that the node gave it.
 *
 * Invariant: a connection is closed only for a caller of the same principal, only under a quota or
 * at a full port, and only if it has sent nothing for REPLACED_SILENCE_MS, nor since it was named.
 * For example, a leader stalls, and a client dials again while it goes on pinging. The leader reads
 * those pings before the new hello, so it keeps the old connection. Closing one ends no lease and
 * no session.
 */
import { assert } from '../../collections/assert.js';
import { textBytes } from '../../collections/byte-text.js';
import { US_PER_MS } from '../../collections/units.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import type { Connection, PendingRead } from '../connections/connection.js';
import { REPLACED_SILENCE_MS } from '../limits.js';
import { fullOfConnections } from '../quotas/node-quotas.js';
import type { HandshakeContext } from './context.js';

const KEY_DIGITS = 32;

/** A connection's key must be unguessable, as unrelated callers can share one principal. */
export function keyOf(state: HandshakeContext, connection: Connection): string {
  if (connection.key !== '') return connection.key;
  const hash = state.access.port.hashToken(textBytes(`${state.keySecret}.${connection.number}`));
  connection.key = `${state.options.nodeId}.${hash.slice(0, KEY_DIGITS)}`;
  return connection.key;
}

/** Notes the connection that this hello names. The hello's own is counted already. */
export function noteReplaced(state: HandshakeContext, { connection, query }: PendingRead): void {
  assert(connection.identity.kind !== 'nobody', 'only a caller who has logged in replaces one');
  const key = decodeText(query.replaces);
  connection.isSuccessor = key !== '';
  const hasQuota = connection.accounts.some(
    ({ quota }) => (quota.connections ?? quota.watches) !== undefined,
  );
  if (!hasQuota && fullOfConnections(state, connection) === undefined) return;
  const old = named(state, connection, key);
  if (old !== undefined) state.replaced.set(old, old.heardAtUs);
}

/** On a full port, gives this hello the place of the silent connection that it replaces. */
export function inheritPlace(state: HandshakeContext, { connection, query }: PendingRead): boolean {
  const old = named(state, connection, decodeText(query.replaces));
  if (old === undefined || !isSilent(state, old)) return false;
  return connection.transport.inheritPlace?.(old.transport) === true;
}

function named(
  state: HandshakeContext,
  connection: Connection,
  key: string,
): Connection | undefined {
  if (!key.startsWith(`${state.options.nodeId}.`)) return undefined;
  for (const old of state.connections) {
    if (old.key !== key || old === connection) continue;
    const isSameKind = old.identity.kind === connection.identity.kind;
    if (isSameKind && old.principal === connection.principal) return old;
  }
  return undefined;
}

function isSilent({ options }: HandshakeContext, { heardAtUs }: Connection): boolean {
  return options.clock.nowUs() - heardAtUs >= REPLACED_SILENCE_MS * US_PER_MS;
}

/** The named connections that have now been silent for long enough. */
export function takeReplaced(state: HandshakeContext): Connection[] {
  const { replaced } = state;
  const dead: Connection[] = [];
  for (const [old, heardAtUs] of replaced) {
    const isOpenQuestion = !old.closed && old.heardAtUs === heardAtUs;
    if (isOpenQuestion && !isSilent(state, old)) continue;
    replaced.delete(old);
    if (isOpenQuestion) dead.push(old);
  }
  return dead;
}
