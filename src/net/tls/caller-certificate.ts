/** Reads who the certificate of an accepted TLS connection names, and for how long. */

import type { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import { addressOf, type SocketOrigin } from '../socket-origin.js';
import { nodeIdIn } from './node-identity.js';
import { type ChainSummary, distrustOf, isOfClientCa, summarizePeer, type Trust } from './trust.js';

/** The caller chooses the name in its certificate. No principal's name is nearly this long. */
const NAME_LENGTH_MAX = 1_024;
const URIS_MAX = 4;
const ANONYMOUS = { isTls: true, certificateName: null, isMember: false, nodeId: 0 };

/** Node puts a name with a comma or a quote into JSON quotes. */
function urisIn(altNames = ''): string | undefined {
  const given = altNames
    .split(', ')
    .flatMap((name) => (name.startsWith('URI:') ? name.slice(4) : []));
  const uris = given.map((uri): string => (uri.startsWith('"') ? JSON.parse(uri) : uri));
  const usable = uris.filter((uri) => /^[!-~]+$/.test(uri) && uri.length <= NAME_LENGTH_MAX);
  return usable.slice(0, URIS_MAX).join(' ') || undefined;
}

/** `isMember` is false, because only the port knows the members. */
export function secureOriginOf(
  socket: TLSSocket,
  bundle: readonly X509Certificate[],
): SocketOrigin {
  const anonymous = { ...ANONYMOUS, address: addressOf(socket) };
  const peer = socket.getPeerCertificate(socket.authorized) as DetailedPeerCertificate | null;
  if (peer?.raw === undefined) return anonymous;
  // Several common names arrive as an array, and name nobody.
  const name: unknown = peer.subject?.CN;
  const unaccepted = (cause: unknown): SocketOrigin => {
    const certificateFault = `${cause}, ${JSON.stringify(name)}`.slice(0, NAME_LENGTH_MAX);
    return { ...anonymous, certificateFault };
  };
  if (!socket.authorized) return unaccepted(socket.authorizationError);
  let chain: ChainSummary;
  let certificateUris: string | undefined;
  try {
    chain = summarizePeer(peer, bundle);
    certificateUris = urisIn(peer.subjectaltname);
  } catch {
    // OpenSSL has not looked at a certificate that was sent but not needed.
    return unaccepted('a certificate of its chain is damaged');
  }
  // OpenSSL does not check the expiry of an intermediate that is trusted by itself.
  if (chain.expiryMs <= Date.now()) return unaccepted('CERT_HAS_EXPIRED');
  const nodeId = nodeIdIn(peer.subjectaltname);
  if (nodeId !== 0) return { ...anonymous, nodeId, chain };
  const certificateName = typeof name === 'string' ? name.slice(0, NAME_LENGTH_MAX) : null;
  if (certificateName === null && certificateUris === undefined) return { ...anonymous, chain };
  return { ...anonymous, certificateName, certificateUris, chain, expiryMs: chain.expiryMs };
}

/** `origin` itself, or one that names nobody if `trust` refuses its certificate. */
export function trustedOrigin(origin: SocketOrigin, trust: Trust | undefined): SocketOrigin {
  const { address, chain, nodeId, certificateName, certificateUris, follower } = origin;
  const cause = trust && chain && distrustOf(trust, chain, nodeId !== 0);
  if (!cause) return origin;
  const name = nodeId === 0 ? JSON.stringify(certificateName ?? certificateUris) : `node ${nodeId}`;
  const relay = follower && { follower, isRelayed: true };
  return { ...ANONYMOUS, ...relay, address, certificateFault: `${cause}, ${name}` };
}

/** As trustedOrigin, for a new connection. It also records which kind of CA gave the name. */
export function acceptedOrigin(verified: SocketOrigin, trust: Trust | undefined): SocketOrigin {
  const origin = trustedOrigin(verified, trust);
  const { chain, certificateName } = origin;
  const isForeign = certificateName !== null && trust && chain && isOfClientCa(trust, chain);
  return isForeign ? { ...origin, isOfClientCa: true } : origin;
}
