/** Reads who the certificate of an accepted TLS connection names, and for how long. */

import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import { addressOf, type SocketOrigin } from '../socket-origin.js';
import { chainExpiryMs, issuersOf } from './chain.js';
import { nodeIdIn } from './node-identity.js';
import { expiryMsOf } from './pem-text.js';

/** The caller chooses the name in its certificate. No principal's name is nearly this long. */
const NAME_LENGTH_MAX = 1_024;
/** The caller also chooses how many certificates it sends. */
const ISSUERS_MAX = 8;

function expiryOf(peer: DetailedPeerCertificate, bundle: readonly X509Certificate[]): number {
  const sent: X509Certificate[] = [];
  for (let last = peer; sent.length < ISSUERS_MAX; last = last.issuerCertificate) {
    const issuer: DetailedPeerCertificate | undefined = last.issuerCertificate;
    if (issuer === undefined || issuer === last) break;
    if (bundle.some(({ raw }) => raw.equals(issuer.raw))) break;
    sent.push(new X509Certificate(issuer.raw));
  }
  const leaf = new X509Certificate(peer.raw);
  const { intermediates, authorities } = issuersOf(leaf, sent, bundle);
  // If an expired intermediate was sent beside its renewal, Node may report the unused one.
  const used = intermediates.filter((each) => expiryMsOf(each) > Date.now());
  return chainExpiryMs(leaf, { intermediates: used, authorities });
}

/** `isMember` is false, because only the port knows the members. */
export function secureOriginOf(
  socket: TLSSocket,
  bundle: readonly X509Certificate[],
): SocketOrigin {
  const address = addressOf(socket);
  const anonymous = { address, isTls: true, certificateName: null, isMember: false, nodeId: 0 };
  const peer = socket.getPeerCertificate(socket.authorized) as DetailedPeerCertificate | null;
  if (peer?.raw === undefined) return anonymous;
  // Several common names arrive as an array, and name nobody.
  const name: unknown = peer.subject?.CN;
  const unaccepted = (cause: unknown): SocketOrigin => {
    const certificateFault = `${cause}, ${JSON.stringify(name)}`.slice(0, NAME_LENGTH_MAX);
    return { ...anonymous, certificateFault };
  };
  if (!socket.authorized) return unaccepted(socket.authorizationError);
  let expiryMs: number;
  try {
    expiryMs = expiryOf(peer, bundle);
  } catch {
    // OpenSSL has not looked at a certificate that was sent but not needed.
    return unaccepted('a certificate of its chain is damaged');
  }
  // OpenSSL does not check the expiry of an intermediate that is trusted by itself.
  if (expiryMs <= Date.now()) return unaccepted('CERT_HAS_EXPIRED');
  const nodeId = nodeIdIn(peer.subjectaltname);
  if (nodeId !== 0 || typeof name !== 'string') return { ...anonymous, nodeId };
  return { ...anonymous, certificateName: name.slice(0, NAME_LENGTH_MAX), expiryMs };
}
