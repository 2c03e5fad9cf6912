/**
 * The security settings that a node saw last, in its data directory. They protect its ports after a
 * restart, before it has replayed the log. A cluster that never used them has no such file.
 */
import fs from 'node:fs';
import path from 'node:path';
import { replaceFile } from '../../storage/replace-file.js';

export interface SecurityRecord {
  readonly isTlsRequired: boolean;
  readonly isAuthEnabled: boolean;
  readonly isEncryptionRequired: boolean;
  /** The applied index of these settings. A replay up to this index may show older ones. */
  readonly index: number;
  /** True if the node was last started so that it admits nobody without authentication. */
  readonly wasAuthRequired?: boolean;
  /** The term with which a restore wrote the directory, until a node starts on it. */
  readonly restoredTerm?: number | undefined;
}

/** A refusal to start that needs an operator's action, which the message names. */
export class SecurityRefused extends Error {
  override readonly name = 'SecurityRefused';
}

const FILE_NAME = 'security.json';
const NEVER_SECURED: SecurityRecord = {
  isTlsRequired: false,
  isAuthEnabled: false,
  isEncryptionRequired: false,
  index: -1,
};

/** Throws SecurityRefused if the file is damaged. */
export function readSecurityRecord(dataDirectory: string): SecurityRecord {
  const file = path.join(dataDirectory, FILE_NAME);
  if (!fs.existsSync(file)) return NEVER_SECURED;
  try {
    const {
      tls_required: tls,
      auth_enabled: auth,
      encryption_required: encryption,
      index,
      auth_required: wasAuthRequired,
      restored_term: restoredTerm,
    } = JSON.parse(fs.readFileSync(file, 'utf8'));
    if (typeof tls === 'boolean' && typeof auth === 'boolean' && Number.isSafeInteger(index)) {
      return {
        isTlsRequired: tls,
        isAuthEnabled: auth,
        isEncryptionRequired: encryption === true,
        index,
        ...(wasAuthRequired === true && { wasAuthRequired }),
        ...(Number.isSafeInteger(restoredTerm) && { restoredTerm }),
      };
    }
  } catch {
    // The message below covers this case too.
  }
  throw new SecurityRefused(
    `${file} is damaged or unreadable. Delete it, and if the cluster requires TLS, start the ` +
      'node with --tls-required, and with --auth-required if it has authentication. The node ' +
      'then writes the file again.',
  );
}

/** Replaces the file atomically and durably. */
export function writeSecurityRecord(dataDirectory: string, record: SecurityRecord): void {
  const file = path.join(dataDirectory, FILE_NAME);
  const { isTlsRequired, isAuthEnabled, index } = record;
  const json = {
    tls_required: isTlsRequired,
    auth_enabled: isAuthEnabled,
    index,
    ...(record.isEncryptionRequired && { encryption_required: true }),
    ...(record.wasAuthRequired && { auth_required: true }),
    restored_term: record.restoredTerm,
  };
  replaceFile(file, `${JSON.stringify(json)}\n`);
}

/** Tells a restored directory apart from one that has served callers without credentials. */
export function writeRestoredRecord(dataDirectory: string, restoredTerm: number): void {
  writeSecurityRecord(dataDirectory, { ...NEVER_SECURED, restoredTerm });
}
