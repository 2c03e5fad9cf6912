/**
 * Who the leader takes to be at the other end of a relay.
 *
 * Invariant: a relay has the origin of its caller, which is never a member or a node. It is fixed
 * before the caller's first byte is read. For example, node 2 relays a caller who sends hello with
 * `as_node`, or with the `certificate` of an administrator. The socket has node 2's certificate,
 * but the leader ignores both fields, as it would on the caller's own connection.
 */
import type { RelayedCaller } from '../../wire/peer/relay-hello.js';
import type { SocketOrigin } from '../socket-origin.js';

/** Null if the caller uses TLS and the follower's link does not, which would expose its token. */
export function relayedOrigin(
  caller: RelayedCaller,
  follower: SocketOrigin,
  followerId: number,
): SocketOrigin | null {
  if (caller.isTls && !follower.isTls) return null;
  return { ...caller, isMember: false, nodeId: 0, isRelayed: true, follower, followerId };
}
