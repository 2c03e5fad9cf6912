/** The Dial of the client and the CLI. */
import { isIP, Socket } from 'node:net';
import { type DialTls, dialSocket, isLoopback, SocketTransport } from '../../net/dial.js';
import { learnName, withDnsFault } from '../../net/name-lookup.js';
import { TlsFault } from '../../wire/client/tls-faults.js';
import type { Dial, HostNames, Transport } from '../../wire/client/transport.js';
import type { Credentials } from './credential-options.js';
import { checkCredentials, type DialPlan } from './credentials.js';
import { LastGood } from './last-good.js';

const KEEPALIVE_MS = 10_000;
const NAMES: HostNames = { learn: learnName, explain: withDnsFault };

function dialOf(
  { isRenewable, allowsPlainTextToken }: DialPlan,
  token: LastGood<Uint8Array> | undefined,
  tls: DialTls | undefined,
): Dial {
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
        token.promptly().then(
          ({ value, isStandIn }) => {
            if (socket.destroyed) return;
            events.onCredential?.(token, isStandIn);
            events.onOpen(value, isRenewable ? () => token.read() : undefined);
          },
          (error: Error) => socket.destroy(error),
        );
      }
    };
    const socket = dialSocket(endpoint, onOpen, {
      keepAliveMs: KEEPALIVE_MS,
      tls,
      onAddress: (_ip, others) => events.onOtherAddresses?.(others),
    });
    return new SocketTransport(socket, events);
  };
}

/** Connects once `prepare` has resolved. Nobody writes to a transport before it is open. */
function deferred(prepare: () => Promise<Dial>): Dial {
  return (endpoint, events) => {
    let inner: Transport | undefined;
    let isEnded = false;
    const end = (error?: Error): void => {
      if (!isEnded) process.nextTick(() => events.onClose(error));
      isEnded = true;
    };
    prepare()
      .then((dial) => {
        if (!isEnded) inner = dial(endpoint, events);
      })
      .catch(end);
    return {
      get unsentBytes(): number {
        return inner?.unsentBytes ?? 0;
      },
      write: (bytes) => inner?.write(bytes) ?? false,
      close: () => (inner === undefined ? end() : inner.close()),
    };
  };
}

/** A Dial that uses these credentials on every connection. Throws BAD_REQUEST. */
export function dialWith(credentials: Credentials = {}): Dial {
  const plan = checkCredentials(credentials);
  const token = plan.token && new LastGood(plan.token);
  const tls = typeof plan.tls === 'function' ? new LastGood(plan.tls) : plan.tls;
  const dial =
    tls instanceof LastGood
      ? deferred(async () => {
          const { value, isStandIn } = await tls.promptly();
          return (endpoint, events) => {
            events.onCredential?.(tls, isStandIn);
            return dialOf(plan, token, value)(endpoint, events);
          };
        })
      : dialOf(plan, token, tls);
  return Object.assign(dial, { names: NAMES });
}

/** Plain text, without a token. */
export const dialTcp: Dial = dialWith();
