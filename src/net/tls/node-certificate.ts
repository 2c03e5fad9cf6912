/**
 * Reads and checks a node's certificate, key and CA bundle. The last check is a TLS handshake of
 * the node with itself, so that what passes here is also accepted by peers with the same bundle.
 */

import { constants, type X509Certificate } from 'node:crypto';
import { Duplex, PassThrough } from 'node:stream';
import tls from 'node:tls';
import { readSmallFileAsync } from '../../storage/small-file.js';
import { TlsFault, tlsFaultOf } from '../../wire/client/tls-faults.js';
import { TLS_VERSION_MIN } from '../dial.js';
import { chainExpiryMs, firstToExpire, type Issuers, issuersOf } from './chain.js';
import { nodeIdsIn, nodeUri } from './node-identity.js';
import {
  allowsUsage,
  BadCertificate,
  certificatesIn,
  checkKeyPair,
  type PemFile,
  pemOf,
  unreadable,
  wholePemOf,
} from './pem.js';
import { expiryMsOf, trustedCas } from './pem-text.js';
import { readRevocations, revocationPem } from './revocation.js';
import { distrustOf, keyIdOf, summaryOf, type Trust } from './trust.js';

/** A certificate, its key and the trusted CAs. */
export interface TlsParts<Part> {
  readonly cert: Part;
  readonly key: Part;
  readonly ca: Part;
  /** CAs for client certificates only. */
  readonly clientCas?: readonly Part[];
  /** Revocation lists. */
  readonly crls?: readonly Part[];
}

export interface NodeCertificate extends Issuers {
  readonly pem: Omit<TlsParts<string>, 'crls'>;
  readonly trust: Trust;
  /** The wall-clock time by which a revocation list should have been replaced. */
  readonly crlDueMs: number;
  readonly crlWarnings: readonly string[];
  readonly isRevoked: boolean;
  readonly leaf: X509Certificate;
  /** The wall-clock time at which the first certificate of the chain expires. */
  readonly expiryMs: number;
}

/** The first certificate to expire in each part of the chain: `node`, `intermediate` and `ca`. */
export function chainParts(chain: NodeCertificate): [string, X509Certificate][] {
  const parts = { node: [chain.leaf], intermediate: chain.intermediates, ca: chain.authorities };
  return Object.entries(parts).flatMap(([part, all]): [string, X509Certificate][] => {
    const first = firstToExpire(all);
    return first === undefined ? [] : [[part, first]];
  });
}

/** Client certificates are requested, and whoever accepts the connection checks the result. */
export function serverOptionsOf(pem: TlsParts<string>): tls.TlsOptions {
  return {
    ...pem,
    ca: trustedCas(pem.ca) + trustedCas(pem.clientCas?.join('') ?? ''),
    minVersion: TLS_VERSION_MIN,
    requestCert: true,
    rejectUnauthorized: false,
    // A resumed session would skip the check of a certificate that has expired since.
    secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
  };
}

const lastRead = new Map<string, { readonly bytes: Buffer; readonly text: string }>();

/** Rejects with BadCertificate. */
export async function readTlsFiles(paths: TlsParts<string>): Promise<TlsParts<PemFile>> {
  const read = async (flag: string, file: string, toPem = pemOf): Promise<PemFile> => {
    const label = `--tls-${flag} ${file}`;
    try {
      const bytes = await readSmallFileAsync(file);
      // The files are read every second, and a revocation list can have megabytes.
      const known = lastRead.get(label);
      const text = known?.bytes.equals(bytes) ? known.text : toPem(bytes);
      lastRead.set(label, { bytes, text });
      return { label, text };
    } catch (error) {
      throw unreadable(label, error);
    }
  };
  const readAll = (flag: string, toPem: typeof pemOf, files: readonly string[] = []) =>
    Promise.all(files.map((file) => read(flag, file, toPem)));
  return {
    cert: await read('cert', paths.cert),
    key: await read('key', paths.key),
    ca: await read('ca', paths.ca),
    clientCas: await readAll('client-ca', wholePemOf, paths.clientCas),
    crls: await readAll('crl', revocationPem, paths.crls),
  };
}

/** Resolves with the error of a mutual handshake in memory, or with null. */
function shakeHandsWithSelf(pem: TlsParts<string>): Promise<NodeJS.ErrnoException | null> {
  const [up, down] = [new PassThrough(), new PassThrough()];
  return new Promise<Error | null>((resolve) => {
    const server = tls.createServer(serverOptionsOf(pem), (socket) => {
      socket.on('error', resolve);
      const code = String(socket.authorizationError);
      resolve(socket.authorized ? null : Object.assign(new Error(code), { code }));
    });
    server.on('tlsClientError', resolve);
    server.emit('connection', Duplex.from({ readable: up, writable: down }).on('error', resolve));
    const socket = Duplex.from({ readable: down, writable: up }).on('error', resolve);
    const checks = { rejectUnauthorized: true, checkServerIdentity: () => undefined };
    tls.connect({ ...pem, ca: trustedCas(pem.ca), socket, ...checks }).on('error', resolve);
  })
    .catch((error: Error) => error)
    .finally(() => {
      up.destroy();
      down.destroy();
    });
}

function describeCa({ subject = '' }: X509Certificate, cert: PemFile): string {
  return `the CA ${JSON.stringify(subject.replaceAll('\n', ', '))} in the chain of ${cert.label}`;
}

function explain(
  error: Error,
  { cert, ca }: TlsParts<PemFile>,
  chain: readonly X509Certificate[],
): string {
  const fault = tlsFaultOf(error);
  if (fault === TlsFault.UnknownCa) {
    return `${cert.label} is not signed by a CA in ${ca.label}, or its chain is incomplete`;
  }
  if (fault !== TlsFault.NotServer) return `${cert.label} cannot be used for TLS: ${error.message}`;
  const narrow = chain.find(
    (each) => !allowsUsage(each, 'serverAuth') || !allowsUsage(each, 'clientAuth'),
  );
  if (narrow === undefined) {
    return `${cert.label} needs the key usage digitalSignature, and each CA in its chain CA:TRUE`;
  }
  const which = narrow === chain[0] ? cert.label : describeCa(narrow, cert);
  return `${which} must allow both serverAuth and clientAuth as extended key usages`;
}

function checkNodeName({ label }: PemFile, leaf: X509Certificate, nodeId: number): void {
  const ids = nodeIdsIn(leaf.subjectAltName);
  if (ids.length > 1) {
    const advice = 'each node needs a certificate that names only itself';
    throw new BadCertificate(`${label} names several nodes (${ids.join(', ')}); ${advice}`);
  }
  if (ids[0] === nodeId) return;
  const found = ids.length === 0 ? 'is not a node certificate' : `is that of node ${ids[0]}`;
  const wanted = `node ${nodeId} needs the subject alternative name URI:${nodeUri(nodeId)}`;
  throw new BadCertificate(`${label} ${found}; ${wanted}`);
}

function checkValidity(ca: X509Certificate, cert: PemFile): void {
  const [from, to] = [new Date(ca.validFrom), new Date(expiryMsOf(ca))];
  if (to.getTime() <= Date.now()) {
    throw new BadCertificate(`${describeCa(ca, cert)} expired at ${to.toISOString()}`);
  }
  if (from.getTime() > Date.now()) {
    throw new BadCertificate(`${describeCa(ca, cert)} is not valid before ${from.toISOString()}`);
  }
}

/** Rejects with BadCertificate unless node `nodeId` can use these files. */
export async function checkNodeCertificate(
  files: TlsParts<PemFile>,
  nodeId: number,
): Promise<NodeCertificate> {
  const leaf = checkKeyPair(files.cert, files.key);
  const issuers = issuersOf(leaf, certificatesIn(files.cert).slice(1), certificatesIn(files.ca));
  checkNodeName(files.cert, leaf, nodeId);
  const pem = { cert: files.cert.text, key: files.key.text, ca: files.ca.text };
  const expiryMs = chainExpiryMs(leaf, issuers);
  const error = await shakeHandsWithSelf(pem);
  const cas = [...issuers.intermediates, ...issuers.authorities];
  if (error !== null || expiryMs <= Date.now()) for (const ca of cas) checkValidity(ca, files.cert);
  if (error !== null) throw new BadCertificate(explain(error, files, [leaf, ...cas]));
  const nodeCas = certificatesIn(files.ca);
  const clientCas = (files.clientCas ?? []).flatMap(certificatesIn);
  const lists = await readRevocations(files.crls ?? [], [...nodeCas, ...clientCas, ...cas]);
  const trust = {
    nodeCas: nodeCas.map(keyIdOf),
    clientCas: clientCas.map(keyIdOf),
    revoked: lists.ids,
  };
  const chain = summaryOf(leaf, issuers);
  const cause = distrustOf({ ...trust, revoked: new Set() }, chain, true);
  if (cause !== '') throw new BadCertificate(`${files.cert.label} cannot be used: ${cause}`);
  return {
    pem: { ...pem, clientCas: (files.clientCas ?? []).map(({ text }) => text) },
    leaf,
    ...issuers,
    expiryMs,
    trust,
    crlDueMs: lists.nextUpdateMs,
    crlWarnings: lists.warnings,
    isRevoked: chain.revocationIds.some((id) => lists.ids.has(id)),
  };
}
