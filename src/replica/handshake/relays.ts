/**
 * Serves `relay`, with which a client that cannot reach the leader asks a follower to pass its
 * connection on. The follower then only copies bytes, and the leader authenticates the caller.
 *
 * A refusal is NO_QUORUM without a leader, NOT_LEADER if the leader is out of reach, and OVERLOADED
 * or LIMIT `connections` if the node or the caller has too many relays. It is BAD_REQUEST if
 * another request is open, or for a relayed connection, a member or a WebSocket.
 */
import { assert } from '../../collections/assert.js';
import { ErrorCode } from '../../schema/errors.js';
import { encodePong } from '../../wire/client/query-reply.js';
import type { Connection, PendingRead } from '../connections/connection.js';
import type { Relay } from '../connections/relay-table.js';
import { finishReply, replyNotLeader, replyRefusal } from '../connections/replies.js';
import { RELAYS_MAX } from '../limits.js';
import { RETRY_LIMIT_MS, replyLimit } from '../quotas/node-quotas.js';
import { reserveOf } from '../quotas/operator-reserve.js';
import { isBeyondShare } from '../quotas/share.js';
import type { HandshakeContext } from './context.js';

/** Why this connection cannot be relayed, whoever leads; null if it can. */
function obstacleOf({ watches }: HandshakeContext, connection: Connection): string | null {
  const { origin, transport, unanswered, waiting } = connection;
  if (origin.isRelayed === true) return 'this connection is relayed already';
  if (origin.isMember || transport.relay === undefined) {
    return 'only a client’s connection to the client port can be relayed';
  }
  const isAlone = unanswered === 1 && waiting === 0 && watches.countOf(connection) === 0;
  return isAlone && connection.hasHandshake ? null : 'send relay while no other request is open';
}

/** The account with too many relays. The leader cannot count a caller that sends no hello. */
function fullAccountOf(
  { relays, options }: HandshakeContext,
  connection: Connection,
): string | undefined {
  return connection.accounts.find((account) => {
    const { key, quota, hasShare } = account;
    const own = relays.countOf(key) - reserveOf(connection, account);
    // Allow a reconnecting caller twice its quota: its old relay stays until the leader ends it.
    const factor = connection.isSuccessor ? 2 : 1;
    if (quota.connections !== undefined && own >= factor * quota.connections) return true;
    return hasShare && isBeyondShare(own, relays.all.size, options.relaysMax ?? RELAYS_MAX);
  })?.key;
}

export function admitRelay(state: HandshakeContext, request: PendingRead): void {
  const { connection, correlation } = request;
  const { raft, relays, options } = state;
  followLeader(state);
  const obstacle = obstacleOf(state, connection);
  const key = fullAccountOf(state, connection);
  if (raft.leaderId === options.nodeId && connection.origin.isRelayed !== true) {
    accept(state, request);
  } else if (obstacle !== null) {
    replyRefusal(state, connection, correlation, ErrorCode.BadRequest, obstacle);
  } else if (raft.leaderId === 0 || state.isShuttingDown) {
    redirect(state, request);
  } else if (relays.all.size === (options.relaysMax ?? RELAYS_MAX)) {
    const message = `this node relays ${relays.all.size} connections already`;
    replyRefusal(state, connection, correlation, ErrorCode.Overloaded, message, RETRY_LIMIT_MS);
  } else if (key !== undefined) {
    replyLimit(state, connection, correlation, { field: 'connections', key });
  } else if (!connection.closed) {
    relays.add(request);
  }
}

/** Runs in each turn. */
export function advanceRelays(state: HandshakeContext): void {
  const { relays } = state;
  if (relays.all.size === 0) return;
  followLeader(state);
  for (let relay = relays.takeQueued(); relay; relay = relays.takeQueued()) dial(state, relay);
}

export function expireRelays(state: HandshakeContext, nowUs: number): void {
  const { queued, dialling } = state.relays;
  if (queued.size + dialling.size === 0) return;
  for (const relay of [...queued, ...dialling]) {
    if (relay.request.deadlineUs <= nowUs) end(state, relay);
  }
}

/** Ends all relays when the leader or term changes, but not while the leader is only silent. */
function followLeader(state: HandshakeContext): void {
  const { raft, relays } = state;
  const isSameLeader = raft.leaderId === relays.leaderId || raft.leaderId === 0;
  if (isSameLeader && raft.term === relays.term) return;
  relays.leaderId = raft.leaderId;
  relays.term = raft.term;
  for (const relay of [...relays.all.values()]) end(state, relay);
}

function dial(state: HandshakeContext, relay: Relay): void {
  const { relays, options } = state;
  const { transport } = relay.request.connection;
  assert(transport.relay !== undefined, 'relays: the transport was checked at admission');
  relay.link = transport.relay(relays.leaderId, {
    onAccepted: () => {
      open(state, relay);
      options.turn.soon();
    },
    onEnd: () => {
      end(state, relay);
      options.turn.soon();
    },
  });
}

/** The caller may have sent more while the leader was dialled, and those replies would be lost. */
function open(state: HandshakeContext, relay: Relay): void {
  const { connection, correlation } = relay.request;
  const obstacle = obstacleOf(state, connection);
  if (obstacle !== null) {
    state.relays.end(relay);
    replyRefusal(state, connection, correlation, ErrorCode.BadRequest, obstacle);
    return;
  }
  state.relays.onOpen(relay);
  accept(state, relay.request);
  relay.link?.start();
  assert(connection.closed, 'relays: this node writes nothing more to a relayed connection');
}

function end(state: HandshakeContext, relay: Relay): void {
  state.relays.end(relay);
  if (!relay.isOpen) redirect(state, relay.request);
}

function accept(state: HandshakeContext, { connection, correlation }: PendingRead): void {
  encodePong(connection.beginItem(), correlation, -1);
  finishReply(state, connection);
}

function redirect(state: HandshakeContext, { connection, correlation }: PendingRead): void {
  if (state.raft.leaderId !== 0) replyNotLeader(state, connection, correlation);
  else replyRefusal(state, connection, correlation, ErrorCode.NoQuorum);
}
