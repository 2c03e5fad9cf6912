/** Reports a node's encryption at rest in its log and its metrics. */
import fs from 'node:fs';
import type { Family } from '../../observe/families.js';
import { gauge, labelled } from '../../observe/families.js';
import type { Logger } from '../../observe/logger.js';
import { findPlainFiles } from '../../storage/encryption/plain-files.js';
import type { LogEncryption } from '../../storage/log/log.js';

export interface EncryptionStatus {
  /** The fingerprint of the master key. */
  readonly fingerprint: string;
  /** What was still plain after the start, which is what repair had put aside earlier. */
  readonly plainFiles: readonly string[];
}

/** Logs the key in use, and what is left to the operator. Null for a plain node. */
export function reportEncryption(
  dataDirectory: string,
  encryption: LogEncryption | null,
  logger: Pick<Logger, 'info' | 'warn'>,
): EncryptionStatus | null {
  if (encryption === null) return null;
  const { fingerprint, retired } = encryption;
  const fields = { key_fingerprint: fingerprint };
  if (retired !== null) logger.info({ ...fields, retired }, 'the master key was rotated');
  logger.info(fields, 'the data directory is encrypted');
  const plainFiles = findPlainFiles(dataDirectory);
  if (plainFiles.length > 0) {
    const text = 'files are not encrypted: delete the damaged-N directories that repair left';
    logger.warn({ files: plainFiles.length, first: plainFiles[0] }, text);
  }
  return { fingerprint, plainFiles };
}

export const ENCRYPTION_METRICS: readonly Family<EncryptionStatus | null>[] = [
  gauge(
    'holdfast_encrypted',
    '1 if the node encrypts its data directory; the label identifies the master key.',
    (status) => labelled('key_fingerprint', [[status?.fingerprint ?? '', status ? 1 : 0]]),
  ),
  gauge(
    'holdfast_unencrypted_files',
    'Plain segments and chunks left in an encrypted data directory.',
    (status) => status?.plainFiles.filter((file) => fs.existsSync(file)).length ?? 0,
  ),
];
