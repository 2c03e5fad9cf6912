/**
 * Reads and checks a node's certificate, key and CA bundle. The last check is a TLS handshake of
 * the node with itself, so that what passes here is also accepted by peers with the same bundle.
 */
import { constants, type X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { Duplex, PassThrough } from 'node:stream';
import tls from 'node:tls';
import { TlsFault, tlsFaultOf } from '../../wire/client/tls-faults.js';
import { TLS_VERSION_MIN } from '../dial.js';
import { nodeIdIn, nodeUri } from './node-identity.js';
import { BadCertificate, certificatesIn, checkKeyPair, type PemFile, unreadable } from './pem.js';

/** A certificate, its key and the trusted CAs. */
export interface TlsParts<Part> {
  readonly cert: Part;
  readonly key: Part;
  readonly ca: Part;
}

export interface NodeCertificate {
  readonly pem: TlsParts<string>;
  readonly leaf: X509Certificate;
  /** The certificate of the bundle that the chain of `leaf` ends at. */
  readonly issuer: X509Certificate;
}

/** Client certificates are requested, and whoever accepts the connection checks the result. */
export function serverOptionsOf(pem: TlsParts<string>): tls.TlsOptions {
  return {
    ...pem,
    minVersion: TLS_VERSION_MIN,
    requestCert: true,
    rejectUnauthorized: false,
    // A resumed session would skip the check of a certificate that has expired since.
    secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
  };
}

/** Rejects with BadCertificate. */
export async function readTlsFiles(paths: TlsParts<string>): Promise<TlsParts<PemFile>> {
  const read = async (part: keyof typeof paths): Promise<PemFile> => {
    const label = `--tls-${part} ${paths[part]}`;
    try {
      return { label, text: await readFile(paths[part], 'utf8') };
    } catch (error) {
      throw unreadable(label, error);
    }
  };
  return { cert: await read('cert'), key: await read('key'), ca: await read('ca') };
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
    tls.connect({ ...pem, socket, ...checks }).on('error', resolve);
  })
    .catch((error: Error) => error)
    .finally(() => {
      up.destroy();
      down.destroy();
    });
}

function explain(error: Error, { cert, ca }: TlsParts<PemFile>): string {
  switch (tlsFaultOf(error)) {
    case TlsFault.UnknownCa:
      return `${cert.label} is not signed by a CA in ${ca.label}, or its chain is incomplete`;
    case TlsFault.Expired:
      return `the CA that signed ${cert.label} has expired`;
    case TlsFault.NotServer:
      return `${cert.label} must allow both serverAuth and clientAuth as extended key usages`;
    default:
      return `${cert.label} cannot be used for TLS: ${error.message}`;
  }
}

/** Rejects with BadCertificate unless node `nodeId` can use these files. */
export async function checkNodeCertificate(
  files: TlsParts<PemFile>,
  nodeId: number,
): Promise<NodeCertificate> {
  const leaf = checkKeyPair(files.cert, files.key);
  const authorities = certificatesIn(files.ca);
  const named = nodeIdIn(leaf.subjectAltName);
  if (named !== nodeId) {
    const found = named === 0 ? 'is not a node certificate' : `is that of node ${named}`;
    const wanted = `node ${nodeId} needs the subject alternative name URI:${nodeUri(nodeId)}`;
    throw new BadCertificate(`${files.cert.label} ${found}; ${wanted}`);
  }
  const pem = { cert: files.cert.text, key: files.key.text, ca: files.ca.text };
  const error = await shakeHandsWithSelf(pem);
  if (error !== null) throw new BadCertificate(explain(error, files));
  const chain = certificatesIn(files.cert);
  const issuer = authorities.find((ca) => chain.some((link) => link.checkIssued(ca)));
  return { pem, leaf, issuer: issuer ?? authorities[0] };
}
