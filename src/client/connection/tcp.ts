/** The Dial of the client and the CLI. */
import { isIP, Socket } from 'node:net';
import { dialSocket, isLoopback, SocketTransport } from '../../net/dial.js';
import { lookupHost } from '../../net/name-lookup.js';
import { TlsFault } from '../../wire/client/tls-faults.js';
import type { Dial } from '../../wire/client/transport.js';
import type { Credentials } from './credential-options.js';
import { checkCredentials } from './credentials.js';

const OPTIONS = { keepAliveMs: 10_000, lookup: lookupHost };

/** A Dial that uses these credentials on every connection. Throws BAD_REQUEST. */
export function dialWith(credentials: Credentials = {}): Dial {
  const { tls, token, allowsPlainTextToken } = checkCredentials(credentials);
  const needsLoopback = token !== undefined && tls === undefined && !allowsPlainTextToken;
  const refuse = (socket: Socket): Socket => socket.destroy(new Error(TlsFault.PlainTextToken));
  return (endpoint, events) => {
    if (needsLoopback && isIP(endpoint.host) !== 0 && !isLoopback(endpoint.host)) {
      return new SocketTransport(refuse(new Socket()), events);
    }
    const onOpen = (): void => {
      if (token === undefined) events.onOpen();
      // A host name is judged by the address that it has led to.
      else if (needsLoopback && !isLoopback(socket.remoteAddress ?? '')) refuse(socket);
      else {
        token().then(
          (credential) => socket.destroyed || events.onOpen(credential),
          (error: Error) => socket.destroy(error),
        );
      }
    };
    const socket = dialSocket(endpoint, onOpen, { ...OPTIONS, tls });
    return new SocketTransport(socket, events);
  };
}

/** Plain text, without a token. */
export const dialTcp: Dial = dialWith();
