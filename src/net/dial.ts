/**
 * Opens every outgoing connection of the client protocol and the peer protocol.
 *
 * The client package includes this file, so it imports nothing else from the server.
 */
import { X509Certificate } from 'node:crypto';
import net from 'node:net';
import tls from 'node:tls';
import type { Endpoint, Transport, TransportEvents } from '../wire/client/transport.js';
import { lookUp, noteConnection } from './name-lookup.js';

export interface DialOptions {
  /** Idle time before the first TCP keep-alive probe. Absent: no probes. */
  readonly keepAliveMs?: number;
  /** Called when `ip`, an address of the host name, has accepted. `others` were not tried. */
  readonly onAddress?: (ip: string, others: readonly string[]) => void;
  /** Destroys the socket, also after it has connected. */
  readonly signal?: AbortSignal;
  /** Absent: plain text. */
  readonly tls?: DialTls | undefined;
}

export interface DialTls {
  readonly secureContext: tls.SecureContext;
  /** The name that the certificate must have. Default: the host that is dialled. */
  readonly servername?: string | undefined;
  /** Replaces the check of the name. The certificate's chain has been verified by then. */
  readonly checkIdentity?: (certificate: tls.PeerCertificate) => Error | undefined;
}

export const TLS_VERSION_MIN = 'TLSv1.2';

/** True for `localhost`, 127.0.0.0/8 and ::1. */
export function isLoopback(host: string): boolean {
  if (net.isIP(host) === 0) return host.toLowerCase() === 'localhost';
  return /^(::ffff:)?127\./i.test(host) || /^[0:]+:0*1$/.test(host);
}

/** The common name is ignored, because in a client certificate it names a principal. */
export function checkHostName(host: string, certificate: tls.PeerCertificate): Error | undefined {
  // In several releases of Node, checkServerIdentity matches no IPv6 address (nodejs/node#64144).
  const address = host.replace(/%.*/, '');
  if (net.isIPv6(address) && new X509Certificate(certificate.raw).checkIP(address))
    return undefined;
  const subject = { ...certificate.subject, CN: '' };
  return tls.checkServerIdentity(host, { ...certificate, subject });
}

/** The options of tls.connect. NODE_TLS_REJECT_UNAUTHORIZED does not switch the checks off. */
export function connectOptionsOf(host: string, dialTls: DialTls): tls.ConnectionOptions {
  const { secureContext, servername = host, checkIdentity } = dialTls;
  return {
    secureContext,
    rejectUnauthorized: true,
    // RFC 6066 §3 allows no address as a server name.
    servername: net.isIP(servername) === 0 ? servername : '',
    checkServerIdentity: (_host, certificate) =>
      checkIdentity === undefined
        ? checkHostName(servername, certificate)
        : checkIdentity(certificate),
  };
}

/**
 * Connects to `endpoint` and calls `onOpen` when the socket is ready for the protocol. Of a host
 * name's addresses it takes the first that accepts. If that one never sends a byte, the next
 * connection tries it last.
 */
export function dialSocket(
  { host, port, ip }: Endpoint,
  onOpen: () => void,
  { onAddress, ...options }: DialOptions = {},
): net.Socket {
  if (net.isIP(host) !== 0) return connect({ host, port }, onOpen, options);
  let known: readonly string[] = [];
  const lookup: net.LookupFunction = (_host, { all }, then) => {
    const give = (error: Error | null, ips: string[]): void => {
      const found = ips.map((address) => ({ address, family: net.isIP(address) }));
      known = ips;
      if (error !== null || all === true) then(error, found);
      else then(null, found[0]!.address, found[0]!.family);
    };
    if (ip === undefined) lookUp(host, port, give);
    else void Promise.resolve().then(() => give(null, [ip]));
  };
  const socket = connect({ host, port, lookup, autoSelectFamily: true }, onOpen, options);
  return socket.once('connect', () => {
    const { remoteAddress: reached = '', autoSelectFamilyAttemptedAddresses: tried = [] } = socket;
    const others = known.filter((each) => each !== reached && !tried.includes(`${each}:${port}`));
    socket.once('close', () => noteConnection(host, reached, port, socket.bytesRead === 0));
    onAddress?.(reached, others);
  });
}

/** Nagle's algorithm is off, because callers already batch their writes. */
function connect(
  target: net.TcpNetConnectOpts & Endpoint,
  onOpen: () => void,
  { keepAliveMs, tls: dialTls, ...options }: DialOptions,
): net.Socket {
  const keepAlive = { keepAlive: keepAliveMs !== undefined, keepAliveInitialDelay: keepAliveMs };
  const tcp = { ...target, noDelay: true, ...keepAlive, ...options };
  if (dialTls === undefined) return net.connect(tcp, onOpen);
  const socket = tls.connect({ ...tcp, ...connectOptionsOf(target.host, dialTls) }, onOpen);
  // tls.connect ignores these two options.
  return socket.once('connect', () => {
    socket.setNoDelay(true).setKeepAlive(keepAlive.keepAlive, keepAliveMs);
  });
}

/** Adapts a socket to Transport. It reports every event except onOpen. */
export class SocketTransport implements Transport {
  constructor(
    private readonly socket: net.Socket,
    events: TransportEvents,
  ) {
    let failure: Error | undefined;
    socket.on('data', (chunk: Buffer) => events.onBytes(chunk));
    socket.on('drain', () => events.onDrain());
    socket.on('error', (error) => {
      failure = error;
      // A TLS socket only reports a bad record, and would stay open.
      socket.destroy();
    });
    socket.on('close', () => events.onClose(failure));
  }

  get unsentBytes(): number {
    return this.socket.writableLength;
  }

  write(bytes: Uint8Array): boolean {
    return this.socket.write(bytes);
  }

  close(): void {
    this.socket.destroy();
  }
}
