/**
 * Judges a chain that OpenSSL has verified by the node's current CAs and revocation lists. A
 * connection keeps a small summary of its chain, so that it can be judged again after a reload.
 */
import { createHash, X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate } from 'node:tls';
import { chainExpiryMs, type Issuers, issuersOf } from './chain.js';
import { expiryMsOf } from './pem-text.js';
import { revocationIdOf } from './revocation.js';

/** The other end chooses how many certificates it sends. */
const ISSUERS_MAX = 8;
const POSSIBLE_KEYS_MAX = 256;

/** Both types are plain data, because they cross threads. */
export interface Trust {
  /** The keys of --tls-ca and of --tls-client-ca, as keyIdOf gives them. */
  readonly nodeCas: readonly string[];
  readonly clientCas: readonly string[];
  readonly revoked: ReadonlySet<string>;
}

export interface ChainSummary {
  /** The keys of its CAs, the nearest first. Empty if no path to a trusted CA was found. */
  readonly caKeys: readonly string[];
  /** Without a path: the keys of all CAs that were trusted, since any may be the issuer. */
  readonly possibleKeys?: readonly string[];
  readonly revocationIds: readonly string[];
  readonly expiryMs: number;
}

const keyIds = new WeakMap<X509Certificate, string>();

/** A CA that is renewed with the same key keeps its id. */
export function keyIdOf(ca: X509Certificate): string {
  const id =
    keyIds.get(ca) ??
    createHash('sha256')
      .update(ca.publicKey.export({ type: 'spki', format: 'der' }))
      .digest('base64');
  keyIds.set(ca, id);
  return id;
}

export function summaryOf(leaf: X509Certificate, issuers: Issuers): ChainSummary {
  const cas = [...issuers.intermediates, ...issuers.authorities];
  return {
    caKeys: issuers.authorities.length === 0 ? [] : cas.map(keyIdOf),
    revocationIds: [leaf, ...cas].map(revocationIdOf),
    expiryMs: chainExpiryMs(leaf, issuers),
  };
}

/** Throws if a certificate that OpenSSL did not need is damaged. */
export function summarizePeer(
  peer: DetailedPeerCertificate,
  bundle: readonly X509Certificate[],
): ChainSummary {
  const sent: X509Certificate[] = [];
  for (let last = peer; sent.length < ISSUERS_MAX; last = last.issuerCertificate) {
    const issuer: DetailedPeerCertificate | undefined = last.issuerCertificate;
    if (issuer === undefined || issuer === last) break;
    if (bundle.some(({ raw }) => raw.equals(issuer.raw))) break;
    sent.push(new X509Certificate(issuer.raw));
  }
  const leaf = new X509Certificate(peer.raw);
  // Node may report certificates that OpenSSL did not use, and these must prove nothing.
  const usable = sent.filter((each) => each.ca && expiryMsOf(each) > Date.now());
  const chain = summaryOf(leaf, issuersOf(leaf, usable, bundle));
  if (chain.caKeys.length > 0) return chain;
  // The summary must stay small, and a bundle may hold every public CA.
  return { ...chain, possibleKeys: bundle.slice(0, POSSIBLE_KEYS_MAX).map(keyIdOf) };
}

/** Why a chain is not trusted, for the log; '' if it is. The nearest listed CA decides. */
export function distrustOf(
  { nodeCas, clientCas, revoked }: Trust,
  chain: ChainSummary,
  isNode: boolean,
): string {
  if (chain.revocationIds.some((id) => revoked.has(id))) return 'CERT_REVOKED';
  const isListed = (key: string): boolean => nodeCas.includes(key) || clientCas.includes(key);
  if (chain.possibleKeys?.every(isListed) === false) return 'its CA may no longer be trusted';
  if (chain.caKeys.length === 0) {
    const needsPath = revoked.size > 0 || (isNode && clientCas.length > 0);
    return needsPath ? 'its chain contains a certificate that is expired or unrelated' : '';
  }
  const nearest = chain.caKeys.find(isListed);
  if (nearest === undefined) return 'its CA is no longer trusted';
  return isNode && !nodeCas.includes(nearest)
    ? 'a CA of --tls-client-ca cannot vouch for a node'
    : '';
}

/** Whether the nearest listed CA may be one that only --tls-client-ca has. */
export function isOfClientCa({ nodeCas, clientCas }: Trust, { caKeys }: ChainSummary): boolean {
  const nearest = caKeys.find((key) => nodeCas.includes(key) || clientCas.includes(key));
  return clientCas.length > 0 && (nearest === undefined || !nodeCas.includes(nearest));
}
