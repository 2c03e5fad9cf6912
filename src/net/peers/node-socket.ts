/**
 * Opens a socket to another node. With TLS, the other end must have the certificate of the node
 * that is wanted; its host name does not matter, because members are known by their ids.
 */

import type { Socket } from 'node:net';
import tls from 'node:tls';
import { TlsFault, tlsFaultOf } from '../../wire/client/tls-faults.js';
import type { Endpoint } from '../../wire/client/transport.js';
import { type DialTls, dialSocket, TLS_VERSION_MIN } from '../dial.js';
import { KEEPALIVE_MS } from '../limits.js';
import { withDnsFault } from '../name-lookup.js';
import { nodeIdIn } from '../tls/node-identity.js';
import { certificatesIn } from '../tls/pem.js';
import { trustedCas } from '../tls/pem-text.js';
import { type ChainSummary, distrustOf, summarizePeer, type Trust } from '../tls/trust.js';

/** How a caller identifies itself to nodes. It is plain data, so a worker thread can have it. */
export interface PeerCredentials {
  /** PEM texts. Null: plain text only. */
  readonly tls: Readonly<Partial<Record<'ca' | 'cert' | 'key', string>>> | null;
  /** A node's own judgement of other nodes' chains, beyond that of OpenSSL. */
  readonly trust?: Trust | undefined;
  /** False: a node that has no TLS is reached in plain text. */
  readonly isTlsRequired: boolean;
  /** The bearer token of a backup client. */
  readonly token?: Uint8Array | undefined;
  /** True: the token may go in plain text to other addresses than loopback. */
  readonly allowsPlainTextToken?: boolean | undefined;
}

export const NO_CREDENTIALS: PeerCredentials = { tls: null, isTlsRequired: false };

/** A node's address. Without `nodeId`, the certificate of any node will do. */
export interface NodeEndpoint extends Endpoint {
  readonly nodeId?: number;
}

/** One end does not accept the other's credentials, so trying again will not help. */
export class CredentialsRefused extends Error {
  override readonly name = 'CredentialsRefused';
}

/** A node without TLS just closes. So may one with TLS that is busy or stopping, but not twice. */
const TLS_ATTEMPTS = 2;
const CLOSED_CODES: ReadonlySet<unknown> = new Set(['ECONNRESET', 'EPIPE']);

/** The error of several addresses that all failed has no message. */
const NOT_CONNECTED = 'no address accepts a connection';

const contexts = new WeakMap<object, tls.SecureContext>();

function dialTlsOf(pem: NonNullable<PeerCredentials['tls']>, wanted: number | undefined): DialTls {
  const secureContext =
    contexts.get(pem) ??
    tls.createSecureContext({
      ...pem,
      ca: pem.ca && trustedCas(pem.ca),
      minVersion: TLS_VERSION_MIN,
    });
  contexts.set(pem, secureContext);
  const checkIdentity = ({ subjectaltname }: tls.PeerCertificate): Error | undefined => {
    const found = nodeIdIn(subjectaltname);
    if (found === 0) return new CredentialsRefused('its certificate is not a node certificate');
    if (found === (wanted ?? found)) return undefined;
    return new CredentialsRefused(`its certificate is that of node ${found}, not ${wanted}`);
  };
  return { secureContext, checkIdentity };
}

/** The open connections that this node has made to other nodes. */
const chains = new Map<Socket, ChainSummary>();
/** Set at a reload, for the handshakes that began before it. */
let newestTrust: Trust | undefined;

function notAccepted(cause: string): CredentialsRefused {
  return new CredentialsRefused(`its certificate is not accepted: ${cause}`);
}

function checkChain(socket: tls.TLSSocket, ca: string, trust: Trust): void {
  try {
    const bundle = certificatesIn({ label: '--tls-ca', text: ca });
    const chain = summarizePeer(socket.getPeerCertificate(true), bundle);
    const cause = distrustOf(newestTrust ?? trust, chain, true);
    if (cause !== '') throw notAccepted(cause);
    chains.set(socket, chain);
    socket.once('close', () => chains.delete(socket));
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** Closes the connections to nodes whose certificate was revoked, or whose CA was removed. */
export function closeDistrustedNodes(trust: Trust): void {
  newestTrust = trust;
  for (const [socket, chain] of chains) {
    const cause = distrustOf(trust, chain, true);
    if (cause !== '') socket.destroy(notAccepted(cause));
  }
}

function open(
  address: Endpoint,
  dialTls: DialTls | undefined,
  signal: AbortSignal,
  onAddress: (ip: string) => void,
): Promise<Socket> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const options = { keepAliveMs: KEEPALIVE_MS, onAddress, tls: dialTls };
    const socket = dialSocket(address, () => resolve(socket), options);
    let isConnected = false;
    socket.once('connect', () => {
      isConnected = true;
    });
    const abort = (): void => void socket.destroy(signal.reason);
    signal.addEventListener('abort', abort);
    socket.on('error', (error) => {
      const message = withDnsFault(address.host, error.message || NOT_CONNECTED);
      const isExplained = !isConnected && message !== (error.message || NOT_CONNECTED);
      reject(isExplained ? new Error(message, { cause: error }) : error);
      socket.destroy();
    });
    socket.on('close', () => {
      signal.removeEventListener('abort', abort);
      reject(new Error('the other end closed'));
    });
  });
}

/**
 * Rejects with CredentialsRefused or the socket's error. `signal` destroys the socket with its
 * reason, also after it has connected.
 */
export async function openNodeSocket(
  address: NodeEndpoint,
  { tls: pem, trust, isTlsRequired }: PeerCredentials,
  signal: AbortSignal,
): Promise<Socket> {
  // What an attempt shows about TLS holds only for the address that it has reached.
  let target = address;
  const stay = (ip: string): void => {
    target = { ...address, ip };
  };
  for (let attempt = 0; pem !== null && attempt < TLS_ATTEMPTS; attempt += 1) {
    try {
      const socket = await open(target, dialTlsOf(pem, address.nodeId), signal, stay);
      if (trust !== undefined) checkChain(socket as tls.TLSSocket, pem.ca ?? '', trust);
      return socket;
    } catch (error) {
      const fault = tlsFaultOf(error as Error);
      if (fault === TlsFault.NoTls) break;
      if (fault !== undefined) throw new CredentialsRefused(fault);
      if (!CLOSED_CODES.has((error as NodeJS.ErrnoException).code)) throw error;
    }
  }
  if (!isTlsRequired) return open(target, undefined, signal, stay);
  throw new CredentialsRefused(`TLS is required, and ${pem ? 'it' : 'this node'} has none`);
}
