/** A master key: its accepted spellings, its fingerprint, and the creation of a key file. */

import { hkdfSync, randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { hexOf } from '../../collections/bytes.js';
import { decodeText, IN_UTF16 } from '../../collections/text-file.js';
import { counted } from '../../views/format.js';
import { createBeside } from '../ownership.js';
import { syncDirectory } from '../sync-directory.js';
import { KEY_BYTES } from './cipher.js';

export interface MasterKey {
  readonly secret: Uint8Array;
  /** 16 hexadecimal digits that identify the key and reveal nothing of it. */
  readonly fingerprint: string;
}

/** The keys that an operator gave. */
export interface MasterKeys {
  /** Wraps the data keys of everything that is written. */
  readonly current: MasterKey;
  /** These only open what was written earlier. */
  readonly previous: readonly MasterKey[];
  /** Why other previous keys could not be read. It matters only if one of them is needed. */
  readonly problems: readonly string[];
}

const FINGERPRINT_BYTES = 8;
/** A random key has fewer different bytes, or steps between bytes, once in 10^14 draws. */
const DISTINCT_MIN = 15;
const OWNER_ONLY = 0o600;

function isPrintable(byte: number): boolean {
  return (byte >= 0x20 && byte < 0x7f) || byte === 0x09 || byte === 0x0a || byte === 0x0d;
}

function decode(saved: Buffer): Buffer | string {
  let text: string;
  try {
    text = decodeText(saved).replace(/\s/g, '');
  } catch (error) {
    if ((error as Error).message === IN_UTF16) return IN_UTF16;
    return saved.length === KEY_BYTES ? saved : `has ${saved.length} bytes that are not text`;
  }
  if (text === '') return 'is empty';
  const hex = /^(?:0x)?([0-9a-f]+)$/i.exec(text)?.[1];
  if (hex !== undefined) {
    if (hex.length === 2 * KEY_BYTES) return Buffer.from(hex, 'hex');
    return `has ${hex.length} hexadecimal digits`;
  }
  if (/^[\w+/-]+={0,2}$/.test(text)) {
    const bytes = Buffer.from(text, 'base64');
    return bytes.length === KEY_BYTES ? bytes : `has ${counted(bytes.length, 'byte')} in base64`;
  }
  return saved.length === KEY_BYTES ? saved : 'is neither hexadecimal nor base64';
}

function weaknessOf(secret: Uint8Array): string | null {
  if (secret.every(isPrintable)) return 'is weak: it is text, not random bytes';
  const steps = secret.subarray(1).map((byte, at) => byte - secret[at]!);
  const distinct = Math.min(new Set(secret).size, new Set(steps).size);
  return distinct < DISTINCT_MIN ? 'is weak: its bytes repeat or follow a pattern' : null;
}

/** The key in hexadecimal, base64 or raw bytes, or what is wrong. No message quotes the input. */
export function parseMasterKey(saved: Buffer): MasterKey | string {
  const bytes = decode(saved);
  if (typeof bytes === 'string') return bytes;
  const secret = new Uint8Array(bytes);
  const print = hkdfSync('sha256', secret, '', 'holdfast fingerprint', FINGERPRINT_BYTES);
  return weaknessOf(secret) ?? { secret, fingerprint: hexOf(new Uint8Array(print)) };
}

/** Durably writes a new key that only the owner can read. Throws EEXIST if `file` exists. */
export function generateKeyFile(file: string): MasterKey {
  const saved = Buffer.from(`${randomBytes(KEY_BYTES).toString('hex')}\n`);
  const key = parseMasterKey(saved);
  if (typeof key === 'string') throw new Error(`the system's random key ${key}`);
  const handle = createBeside(file, () => fs.openSync(file, 'wx', OWNER_ONLY));
  try {
    fs.writeFileSync(handle, saved);
    fs.fsyncSync(handle);
  } catch (error) {
    fs.rmSync(file);
    throw error;
  } finally {
    fs.closeSync(handle);
  }
  syncDirectory(path.dirname(file));
  return key;
}
