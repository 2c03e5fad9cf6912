/**
 * Finds the CAs that a certificate depends on, because it stops working when any of them expires.
 * OpenSSL verifies the chain, but Node does not report which path it took.
 */
import type { X509Certificate } from 'node:crypto';
import { expiryMsOf } from './pem-text.js';

export interface Issuers {
  /** Those that were sent with the certificate. */
  readonly intermediates: readonly X509Certificate[];
  /** Those of the CA bundle. */
  readonly authorities: readonly X509Certificate[];
}

/** A CA that was renewed with the same key may be listed twice. The later one counts. */
function issuerAmong(
  certificate: X509Certificate,
  candidates: readonly X509Certificate[],
): X509Certificate | undefined {
  return candidates
    .filter((each) => certificate.checkIssued(each) && certificate.verify(each.publicKey))
    .sort((left, right) => expiryMsOf(right) - expiryMsOf(left))[0];
}

/** Like OpenSSL, it prefers the bundle, and does not leave the bundle once it has reached it. */
export function issuersOf(
  leaf: X509Certificate,
  sent: readonly X509Certificate[],
  bundle: readonly X509Certificate[],
): Issuers {
  const intermediates: X509Certificate[] = [];
  const authorities: X509Certificate[] = [];
  for (let last = leaf; ; ) {
    const trusted = issuerAmong(last, bundle);
    const next = trusted ?? (authorities.length === 0 ? issuerAmong(last, sent) : undefined);
    const found = trusted === undefined ? intermediates : authorities;
    if (next === undefined || found.includes(next)) break;
    found.push(next);
    if (next.checkIssued(next)) break;
    last = next;
  }
  return { intermediates, authorities };
}

export function firstToExpire(all: readonly X509Certificate[]): X509Certificate | undefined {
  return [...all].sort((left, right) => expiryMsOf(left) - expiryMsOf(right))[0];
}

/** The wall-clock time from which the chain is no longer valid. */
export function chainExpiryMs(leaf: X509Certificate, issuers: Issuers): number {
  return Math.min(...[leaf, ...issuers.intermediates, ...issuers.authorities].map(expiryMsOf));
}
