/** Creates keys (ECDSA P-256) and signs X.509 certificates. It touches no file. */
import 'reflect-metadata';
import { createPrivateKey, KeyObject, randomBytes, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import * as x509 from '@peculiar/x509';
import { nodeUri } from '../../net/tls/node-identity.js';

/** A certificate and its private key, in PEM. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

export interface Validity {
  readonly notBefore: Date;
  readonly notAfter: Date;
}

/** A node with the host names and addresses at which clients reach it, or a principal. */
export type Subject =
  | { readonly nodeId: number; readonly hosts: readonly string[] }
  | { readonly principal: string };

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const DAY_MS = 86_400_000;
/** A new certificate is also accepted by a machine whose clock is this far behind. */
const BACKDATE_MS = 3_600_000;
const SERIAL_BYTES = 15;

x509.cryptoProvider.set(webcrypto as Parameters<typeof x509.cryptoProvider.set>[1]);

export function validFor(days: number): Validity {
  const nowMs = Date.now();
  return { notBefore: new Date(nowMs - BACKDATE_MS), notAfter: new Date(nowMs + days * DAY_MS) };
}

/** A fixed first byte keeps the number positive and its encoding minimal (RFC 5280 §4.1.2.2). */
function drawSerial(): string {
  return `40${randomBytes(SERIAL_BYTES).toString('hex')}`;
}

function drawKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
}

function nameOf(commonName: string): x509.Name {
  return new x509.Name([{ CN: [{ utf8String: commonName }] }]);
}

function pairOf(certificate: x509.X509Certificate, keys: webcrypto.CryptoKeyPair): KeyPair {
  const key = KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' });
  return { cert: `${certificate.toString('pem')}\n`, key: String(key) };
}

/** Each CA has a name of its own, so that an old and a new one can share a bundle. */
export async function createAuthority(validity: Validity): Promise<KeyPair> {
  const keys = await drawKeys();
  const { keyCertSign, cRLSign } = x509.KeyUsageFlags;
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    ...validity,
    serialNumber: drawSerial(),
    name: nameOf(`Holdfast CA ${randomBytes(4).toString('hex')}`),
    signingAlgorithm: ALGORITHM,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(keyCertSign | cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return pairOf(certificate, keys);
}

/** Only a node's certificate may identify a server. */
function roleExtensions(subject: Subject): x509.Extension[] {
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  if ('principal' in subject) return [new x509.ExtendedKeyUsageExtension([clientAuth])];
  const hosts = subject.hosts.map(
    (value) => ({ type: isIP(value) ? 'ip' : 'dns', value }) as const,
  );
  const node = { type: 'url', value: nodeUri(subject.nodeId) } as const;
  return [
    new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
    new x509.SubjectAlternativeNameExtension([...hosts, node]),
  ];
}

/** `authority` must have a P-256 key, as createAuthority makes. */
export async function issue(
  authority: KeyPair,
  subject: Subject,
  validity: Validity,
): Promise<KeyPair> {
  const issuer = new x509.X509Certificate(authority.cert);
  const der = createPrivateKey(authority.key).export({ type: 'pkcs8', format: 'der' });
  const keys = await drawKeys();
  const keyId = issuer.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  const certificate = await x509.X509CertificateGenerator.create({
    ...validity,
    serialNumber: drawSerial(),
    subject: nameOf('principal' in subject ? subject.principal : `Holdfast node ${subject.nodeId}`),
    issuer: issuer.subjectName,
    signingAlgorithm: ALGORITHM,
    publicKey: keys.publicKey,
    signingKey: await webcrypto.subtle.importKey('pkcs8', der, ALGORITHM, false, ['sign']),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      ...roleExtensions(subject),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      ...(keyId === undefined ? [] : [new x509.AuthorityKeyIdentifierExtension(keyId)]),
    ],
  });
  return pairOf(certificate, keys);
}
