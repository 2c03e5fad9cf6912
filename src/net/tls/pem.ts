/** Reads certificates and keys from PEM files. Each error names the file and the cause. */

import { createPrivateKey, type KeyObject, type X509Certificate } from 'node:crypto';
import { decodeText, NotUtf8 } from '../../collections/text-file.js';
import { whyUnreadable } from '../../storage/small-file.js';
import { certificateOf, normalizePem, pemBlocksIn } from './pem-text.js';

/** A certificate, key or CA that cannot be used. */
export class BadCertificate extends Error {
  override readonly name = 'BadCertificate';
}

/** The contents of a PEM file. */
export interface PemFile {
  /** How messages name it, such as `--tls-cert node-1.crt`. */
  readonly label: string;
  readonly text: string;
}

const CERTIFICATE = /^-----BEGIN (TRUSTED )?CERTIFICATE-----/;
const USAGE_IDS = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' } as const;

/** A certificate without extended key usages allows all of them. */
export function allowsUsage(certificate: X509Certificate, usage: keyof typeof USAGE_IDS): boolean {
  return certificate.keyUsage?.includes(USAGE_IDS[usage]) ?? true;
}

export function unreadable(label: string, error: unknown): BadCertificate {
  return error instanceof NotUtf8
    ? new BadCertificate(`${label} must be PEM, but ${error.message}`)
    : new BadCertificate(`${label} cannot be read (${whyUnreadable(error)})`);
}

/** Throws NotUtf8, also for a part in DER or UTF-16, which OpenSSL would skip. */
export function pemOf(bytes: Buffer): string {
  return normalizePem(decodeText(bytes));
}

/** As pemOf, for a file in which no block may be lost, such as one that has become zero bytes. */
export function wholePemOf(bytes: Buffer): string {
  const text = decodeText(bytes);
  if (/[^\P{Cc}\t\n\r]/u.test(text)) throw new NotUtf8('has a control character; is it damaged?');
  return normalizePem(text);
}

/** Every certificate in the file, at least one. Throws BadCertificate. */
export function certificatesIn({ label, text }: PemFile): [X509Certificate, ...X509Certificate[]] {
  const blocks = pemBlocksIn(text).filter((block) => CERTIFICATE.test(block));
  const [first, ...others] = blocks.map((block, at) => {
    const certificate = certificateOf(block);
    if (certificate !== null) return certificate;
    throw new BadCertificate(`${label}: certificate ${at + 1} is damaged or incomplete`);
  });
  if (first === undefined) throw new BadCertificate(`${label} contains no PEM certificate`);
  return [first, ...others];
}

/** Throws BadCertificate. */
export function privateKeyIn({ label, text }: PemFile): KeyObject {
  if (text.includes('ENCRYPTED')) {
    throw new BadCertificate(`${label} is protected by a passphrase; give an unencrypted key`);
  }
  try {
    return createPrivateKey(normalizePem(text));
  } catch {
    throw new BadCertificate(`${label} contains no PEM private key`);
  }
}

/** The first certificate of `cert`. Throws BadCertificate unless it has this key. */
export function matchKeyPair(cert: PemFile, key: PemFile): X509Certificate {
  const [leaf] = certificatesIn(cert);
  if (!leaf.checkPrivateKey(privateKeyIn(key))) {
    throw new BadCertificate(`${key.label} does not match the certificate in ${cert.label}`);
  }
  return leaf;
}

/** As matchKeyPair, and the certificate must be valid now. */
export function checkKeyPair(cert: PemFile, key: PemFile): X509Certificate {
  const leaf = matchKeyPair(cert, key);
  const [from, to] = [new Date(leaf.validFrom), new Date(leaf.validTo)];
  if (to.getTime() < Date.now()) {
    throw new BadCertificate(`${cert.label} expired at ${to.toISOString()}`);
  }
  if (from.getTime() > Date.now()) {
    throw new BadCertificate(`${cert.label} is not valid before ${from.toISOString()}`);
  }
  return leaf;
}
