/**
 * Prepares PEM text for OpenSSL, which silently skips a block whose lines it does not expect.
 *
 * The client package includes this file, so it imports nothing else from the server.
 */
import { X509Certificate } from 'node:crypto';

const FROM_BEGIN_LINE = /(?=-----BEGIN )/;
const WHOLE_BLOCK = /^-----BEGIN ([A-Z\d ]+)-----([A-Za-z\d+/=\s]*)-----END \1-----/;
/** OpenSSL's X509_CERT_AUX in DER: trusted for serverAuth and clientAuth. */
const TRUSTED_FOR_TLS = Buffer.from('3016301406082b0601050507030106082b06010505070302', 'hex');

function blockOf(label: string, base64: string): string {
  const lines = base64.replace(/\s/g, '').replace(/.{1,64}/g, '$&\n');
  return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`;
}

/**
 * The blocks of `text`, also if they are indented, joined without a line end, or have a literal
 * `\n` for each. A damaged block is returned as it is, and one that is commented out is left out.
 */
export function pemBlocksIn(text: string): string[] {
  const lines = text.replace(/\\[rn]/g, '\n').replace(/^[ \t\ufeff]*#.*/gm, '');
  return lines.split(FROM_BEGIN_LINE).flatMap((part) => {
    const [, label, base64 = ''] = WHOLE_BLOCK.exec(part) ?? [];
    if (label !== undefined) return blockOf(label, base64);
    return part.startsWith('-----BEGIN ') ? `${part.trimEnd()}\n` : [];
  });
}

export function normalizePem(text: string): string {
  return pemBlocksIn(text).join('');
}

/** Null for a block of another kind, or a damaged one. */
export function certificateOf(block: string): X509Certificate | null {
  try {
    return new X509Certificate(block);
  } catch {
    return null;
  }
}

export function expiryMsOf(certificate: X509Certificate): number {
  return Date.parse(certificate.validTo);
}

/**
 * A CA bundle as the option `ca` of node:tls. OpenSSL trusts an intermediate CA without its root
 * only if it is marked as trusted. It then ignores its expiry, so an expired one gets no mark.
 */
export function trustedCas(bundle: string): string {
  const blocks = pemBlocksIn(bundle);
  const all = blocks.map(certificateOf);
  const isAnchor = (ca: X509Certificate): boolean =>
    ca.ca && expiryMsOf(ca) > Date.now() && !all.some((other) => other && ca.checkIssued(other));
  const marked = blocks.map((block, at) => {
    const ca = all[at];
    if (!ca || !block.startsWith('-----BEGIN CERTIFICATE') || !isAnchor(ca)) return block;
    const der = Buffer.concat([ca.raw, TRUSTED_FOR_TLS]);
    return blockOf('TRUSTED CERTIFICATE', der.toString('base64'));
  });
  return marked.join('');
}
