/**
 * Unlocks a data directory, and plans what a start must change to put it under the current master
 * key. Nothing here writes, so a wrong or missing key leaves the directory as it is.
 */
import path from 'node:path';
import { LogError, LogErrorCode } from '../log/log-error.js';
import { readIdentity } from '../scrub/state-check.js';
import type { DataKeys } from './cipher.js';
import {
  KEYS_FILE,
  readKeysFile,
  type UnwrappedKeys,
  withNewDataKey,
  wrapKeys,
} from './keys-file.js';
import type { MasterKeys } from './master-key.js';

/** The contents that KEYS gets at a start, once the log has been verified. */
export interface KeyChange {
  /** While plain files are being encrypted; null if there are none. */
  readonly during: string | null;
  readonly after: string;
}

export interface KeyPlan {
  /** The keys that read the directory as it is now. */
  readonly keys: DataKeys;
  readonly change: KeyChange | null;
  /** The fingerprint of the master key that is replaced, null if none is. */
  readonly retired: string | null;
}

/**
 * The keys of a data directory, null for a plain one. Throws LogError KEY_MISSING, KEY_WRONG,
 * KEYS_DAMAGED or FORMAT_UNKNOWN.
 */
export function unlockDirectory(directory: string, given: MasterKeys | null): UnwrappedKeys | null {
  const found = readKeysFile(directory, given);
  if (found === null && readIdentity(directory).state?.isEncrypted !== true) return null;
  if (found !== null && typeof found !== 'string') return found;
  const text =
    `${path.join(directory, KEYS_FILE)} ${found ?? 'is missing'}, so the encrypted data cannot ` +
    'be ' +
    'read. Leave this node stopped: holdfast repair, given a key, fetches the state from another.';
  throw new LogError(LogErrorCode.KeysDamaged, text);
}

/** Null if the directory is plain and stays so. Throws as unlockDirectory does. */
export function planKeys(directory: string, given: MasterKeys | null): KeyPlan | null {
  const found = unlockDirectory(directory, given);
  if (given === null) return null;
  const { current } = given;
  const isCurrent = found?.fingerprint === current.fingerprint;
  // A rotation adds a data key, so that the old master key and a copy of the old KEYS cannot open
  // what is written later.
  const keys = isCurrent
    ? found.keys
    : withNewDataKey(found?.keys ?? { list: [], acceptsPlain: true });
  if (isCurrent && !keys.acceptsPlain) return { keys, change: null, retired: null };
  const during = keys.acceptsPlain ? wrapKeys(keys, current) : null;
  const after = wrapKeys({ ...keys, acceptsPlain: false }, current);
  const retired = isCurrent ? null : (found?.fingerprint ?? null);
  return { keys, change: { during, after }, retired };
}
