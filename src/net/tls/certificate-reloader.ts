/**
 * Keeps a node's certificate current. It compares the contents of the files, so it notices every
 * way of replacing them, including a swapped symbolic link. Unusable files never replace good ones.
 */

import type { X509Certificate } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { Logger } from '../../observe/logger.js';
import {
  chainParts,
  checkNodeCertificate,
  type NodeCertificate,
  readTlsFiles,
  type TlsParts,
} from './node-certificate.js';
import { BadCertificate, type PemFile } from './pem.js';
import { expiryMsOf } from './pem-text.js';

const EXPIRY_WARNING_MS = 30 * 86_400_000;
/** A short-lived certificate is reported only in this last part of its life. */
const EXPIRY_WARNING_SHARE = 0.2;

export function lifetimeMsOf(certificate: X509Certificate): number {
  return expiryMsOf(certificate) - Date.parse(certificate.validFrom);
}

function expiryWarning([part, certificate]: [string, X509Certificate]): string[] {
  const what = `the ${part === 'ca' ? 'CA' : part} certificate`;
  const endMs = expiryMsOf(certificate);
  const lifeMs = lifetimeMsOf(certificate);
  const leftMs = endMs - Date.now();
  if (leftMs > Math.min(EXPIRY_WARNING_MS, lifeMs * EXPIRY_WARNING_SHARE)) return [];
  return [`${what} ${leftMs < 0 ? 'expired' : 'expires'} at ${new Date(endMs).toISOString()}`];
}

function revocationWarnings({ isRevoked, crlDueMs, crlWarnings }: NodeCertificate): string[] {
  const warnings = [
    ...(isRevoked ? ['the certificate of this node is revoked'] : []),
    ...crlWarnings,
  ];
  if (!(crlDueMs < Date.now())) return warnings;
  const due = new Date(crlDueMs).toISOString();
  return [...warnings, `a revocation list was due for an update at ${due}; it stays in use`];
}

export class CertificateReloader {
  readonly reloads = { loaded: 0, failed: 0 };
  /** Why the last check failed; '' if it did not. */
  private fault = '';
  private isFaultReported = false;
  private isChecking = false;

  private constructor(
    public current: NodeCertificate,
    private files: TlsParts<PemFile>,
    private readonly paths: TlsParts<string>,
    private readonly nodeId: number,
    private readonly logger: Pick<Logger, 'info'>,
  ) {}

  /** Rejects with BadCertificate. */
  static async open(
    paths: TlsParts<string>,
    nodeId: number,
    logger: Pick<Logger, 'info'>,
  ): Promise<CertificateReloader> {
    const files = await readTlsFiles(paths);
    const first = await checkNodeCertificate(files, nodeId);
    return new CertificateReloader(first, files, paths, nodeId, logger);
  }

  /** Sentences for the operator, about expiry and about files that were not loaded. */
  get warnings(): string[] {
    return [
      ...chainParts(this.current).flatMap(expiryWarning),
      ...revocationWarnings(this.current),
      ...(this.isFaultReported ? [`the previous certificates stay in use: ${this.fault}`] : []),
    ];
  }

  /** Loads the files if they have changed. */
  async check(): Promise<void> {
    if (this.isChecking) return;
    this.isChecking = true;
    try {
      await this.reload();
      this.setFault('');
    } catch (error) {
      if (!(error instanceof BadCertificate)) throw error;
      this.setFault(error.message);
    } finally {
      this.isChecking = false;
    }
  }

  private async reload(): Promise<void> {
    const files = await readTlsFiles(this.paths);
    if (isDeepStrictEqual(files, this.files)) return;
    this.current = await checkNodeCertificate(files, this.nodeId);
    this.files = files;
    this.reloads.loaded += 1;
    const { serialNumber: serial, validTo: expires } = this.current.leaf;
    this.logger.info({ serial, expires }, 'certificates reloaded');
  }

  /** A fault counts when it is seen twice, because the files are replaced one after the other. */
  private setFault(fault: string): void {
    const isRepeated = fault !== '' && fault === this.fault;
    if (isRepeated && !this.isFaultReported) this.reloads.failed += 1;
    this.isFaultReported = isRepeated;
    this.fault = fault;
  }
}
