/** Describes the other end of an accepted socket. */
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type Origin, UNKNOWN_ORIGIN } from '../replica/base/origin.js';

export interface SocketOrigin extends Origin {
  /** The node that a verified node certificate names; 0 without one. It need not be a member. */
  readonly nodeId: number;
}

const origins = new WeakMap<Duplex, SocketOrigin>();

/** A dual-stack listener reports an IPv4 peer as `::ffff:a.b.c.d`. */
export function addressOf(socket: Duplex): string {
  return ((socket as Socket).remoteAddress ?? '').replace(/^::ffff:(?=\d+\.)/, '');
}

export function setOrigin(socket: Duplex, origin: SocketOrigin): void {
  origins.set(socket, origin);
}

/** A socket for which nothing was set is plain text. */
export function originOf(socket: Duplex): SocketOrigin {
  let origin = origins.get(socket);
  if (origin === undefined) {
    origin = { ...UNKNOWN_ORIGIN, address: addressOf(socket), nodeId: 0 };
    origins.set(socket, origin);
  }
  return origin;
}
