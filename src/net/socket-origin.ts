/** Describes the other end of an accepted socket. */

import { type Origin, UNKNOWN_ORIGIN } from '../replica/base/origin.js';
import type { ByteSocket } from './byte-socket.js';
import type { ChainSummary } from './tls/trust.js';

export interface SocketOrigin extends Origin {
  /** The node that a verified node certificate names; 0 without one. It need not be a member. */
  readonly nodeId: number;
  /** The wall-clock time at which the chain of the certificate with `certificateName` expires. */
  readonly expiryMs?: number;
  /** Present if a certificate was accepted. */
  readonly chain?: ChainSummary;
  /** Of a relay: the member that vouches for all of the above. */
  readonly follower?: SocketOrigin;
  /** That member's id, which in plain text no certificate names. */
  readonly followerId?: number;
}

const origins = new WeakMap<ByteSocket, SocketOrigin>();

/** The caller's address. A dual-stack listener reports an IPv4 peer as `::ffff:a.b.c.d`. */
export function addressOf(socket: ByteSocket): string {
  return (
    origins.get(socket)?.address ?? (socket.remoteAddress ?? '').replace(/^::ffff:(?=\d+\.)/, '')
  );
}

export function setOrigin(socket: ByteSocket, origin: SocketOrigin): void {
  origins.set(socket, origin);
}

/** A socket for which nothing was set is plain text. */
export function originOf(socket: ByteSocket): SocketOrigin {
  let origin = origins.get(socket);
  if (origin === undefined) {
    origin = { ...UNKNOWN_ORIGIN, address: addressOf(socket), nodeId: 0 };
    origins.set(socket, origin);
  }
  return origin;
}
