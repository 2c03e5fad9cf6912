/**
 * Opens a connection for forwarded client requests on another member's peer port.
 *
 * The peer address is the one that nodes can reach; the client address may be a published port that
 * works only from outside. After the peer handshake the connection speaks the client protocol.
 */

import type net from 'node:net';
import {
  decodePeerHelloReply,
  encodePeerHello,
  type PeerHello,
  PeerKind,
  PeerVerdict,
} from '../../wire/peer/messages.js';
import { encodeRelayHello, type RelayedCaller } from '../../wire/peer/relay-hello.js';
import { PEER_HANDSHAKE_MS_MAX } from '../limits.js';
import { type NodeEndpoint, openNodeSocket, type PeerCredentials } from './node-socket.js';
import { checksum, PeerSocket } from './peer-socket.js';

/**
 * Resolves with null if the member is unreachable or refuses. `signal` aborts the attempt.
 * With `caller`, the connection is a relay for that caller alone.
 */
export async function dialForward(
  address: NodeEndpoint,
  hello: PeerHello,
  credentials: PeerCredentials,
  signal: AbortSignal,
  caller?: RelayedCaller,
): Promise<net.Socket | null> {
  const dialling = new AbortController();
  const giveUp = (): void => dialling.abort(new Error('no answer'));
  const timer = setTimeout(giveUp, PEER_HANDSHAKE_MS_MAX);
  signal.addEventListener('abort', giveUp);
  try {
    const socket = await openNodeSocket(address, credentials, dialling.signal);
    return await shakeHands(socket, hello, caller);
  } catch {
    return null;
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', giveUp);
  }
}

function shakeHands(
  socket: net.Socket,
  hello: PeerHello,
  caller: RelayedCaller | undefined,
): Promise<net.Socket | null> {
  return new Promise((resolve) => {
    const link: PeerSocket = new PeerSocket(socket, {
      onBody: (bytes, start, end) => {
        if (decodePeerHelloReply(bytes, start, end)?.verdict !== PeerVerdict.Welcome) return false;
        resolve(link.detach());
        return true;
      },
      onEnd: () => resolve(null),
    });
    if (caller === undefined) encodePeerHello(link.out, hello, checksum, PeerKind.ForwardHello);
    else encodeRelayHello(link.out, { hello, caller }, checksum);
    link.flush();
  });
}
