/**
 * The file KEYS of a data directory or backup: its data keys (each a u32 id and 32 bytes), wrapped
 * by a master key, in JSON. A checksum and the master key's fingerprint tell damage from a wrong
 * key.
 */
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { crc32 } from 'node:zlib';
import { u32At } from '../../wire/msgpack/reader.js';
import { LogError, LogErrorCode } from '../log/log-error.js';
import { replaceFile } from '../replace-file.js';
import { type DataKey, type DataKeys, decrypt, encrypt, KEY_BYTES, Purpose } from './cipher.js';
import type { MasterKey, MasterKeys } from './master-key.js';

export const KEYS_FILE = 'KEYS';
const FORMAT = 1;
const ID_BYTES = 4;
const ROW_BYTES = ID_BYTES + KEY_BYTES;
const OWNER_ONLY = 0o600;

interface Fields {
  readonly format: number;
  readonly fingerprint: string;
  readonly accepts_plain: boolean;
  readonly wrapped: string;
}

export interface UnwrappedKeys {
  readonly keys: DataKeys;
  /** The fingerprint of the master key that wraps them. */
  readonly fingerprint: string;
}

function dataKeyAt(rows: Uint8Array, at: number): DataKey {
  return {
    id: u32At(rows, at),
    secret: new Uint8Array(rows.subarray(at + ID_BYTES, at + ROW_BYTES)),
  };
}

/** `keys` and a new data key, which encrypts from now on. */
export function withNewDataKey(keys: DataKeys = { list: [], acceptsPlain: false }): DataKeys {
  for (;;) {
    const added = dataKeyAt(randomBytes(ROW_BYTES), 0);
    if (keys.list.every(({ id }) => id !== added.id))
      return { ...keys, list: [...keys.list, added] };
  }
}

function wrapping({ secret }: MasterKey): DataKeys {
  return { list: [{ id: 0, secret }], acceptsPlain: false };
}

/** The contents of KEYS. */
export function wrapKeys({ list, acceptsPlain }: DataKeys, master: MasterKey): string {
  const rows = Buffer.alloc(list.length * ROW_BYTES);
  for (const [at, { id, secret }] of list.entries()) {
    rows.set(secret, rows.writeUInt32BE(id, at * ROW_BYTES));
  }
  const wrapped = encrypt(wrapping(master), rows, Purpose.Keys, Number(acceptsPlain));
  const fields: Fields = {
    format: FORMAT,
    fingerprint: master.fingerprint,
    accepts_plain: acceptsPlain,
    wrapped: Buffer.from(wrapped).toString('base64'),
  };
  return `${JSON.stringify({ ...fields, crc32: crc32(JSON.stringify(fields)) }, null, 2)}\n`;
}

/** Replaces KEYS atomically and durably. */
export function writeKeysFile(directory: string, text: string): void {
  replaceFile(path.join(directory, KEYS_FILE), text, { mode: OWNER_ONLY });
}

/** Gives a new directory its KEYS, and returns the data key; null without a master key. */
export function createKeysFile(
  directory: string,
  given: MasterKeys | null | undefined,
): DataKeys | null {
  if (!given) return null;
  const keys = withNewDataKey();
  writeKeysFile(directory, wrapKeys(keys, given.current));
  return keys;
}

/** Null if the file is missing, and '' if the disk cannot read it. */
function readText(file: string): string | null {
  try {
    return fs.readFileSync(file, 'utf8');
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return null;
    if (code === 'EIO') return '';
    throw new LogError(LogErrorCode.DirectoryUnusable, `${file} cannot be read (${code}).`);
  }
}

/** Null unless `text` is JSON with the right checksum. */
function parse(text: string): Fields | null {
  try {
    const { crc32: crc, ...fields } = JSON.parse(text) as Fields & { crc32: number };
    return crc32(JSON.stringify(fields)) === crc ? fields : null;
  } catch {
    return null; // the caller reports it, with the file name
  }
}

/** Describes the damage to KEYS that shows without a master key; null if there is none. */
export function findKeysDamage(directory: string): string | null {
  const text = readText(path.join(directory, KEYS_FILE));
  if (text === null) return 'is missing';
  return parse(text) === null ? 'has a wrong checksum' : null;
}

/** The master key of this fingerprint. Throws LogError KEY_MISSING or KEY_WRONG. */
function masterKeyFor(directory: string, fingerprint: string, given: MasterKeys | null): MasterKey {
  const found = `${directory} is encrypted with the key of fingerprint ${fingerprint}`;
  if (given === null) {
    const advice = 'Give it with --encryption-key-file or --encryption-key-command.';
    throw new LogError(LogErrorCode.KeyMissing, `${found}, and no key was given. ${advice}`);
  }
  const all = [given.current, ...given.previous];
  const master = all.find((key) => key.fingerprint === fingerprint);
  if (master !== undefined) return master;
  const text =
    `Wrong encryption key: ${found}, not ${all.map((key) => key.fingerprint).join(' or ')}. ` +
    'Give that key; beside a new one, give it with --previous-encryption-key-file.';
  throw new LogError(LogErrorCode.KeyWrong, [text, ...given.problems].join(' '));
}

/**
 * The data keys in `directory`, null if it has no KEYS, or a description of the damage. It only
 * reads. Throws LogError KEY_MISSING, KEY_WRONG, FORMAT_UNKNOWN or FOLDER_UNUSABLE.
 */
export function readKeysFile(
  directory: string,
  given: MasterKeys | null,
): UnwrappedKeys | null | string {
  const file = path.join(directory, KEYS_FILE);
  const text = readText(file);
  if (text === null) return null;
  const fields = parse(text);
  if (fields === null) return 'has a wrong checksum';
  const { format, fingerprint, accepts_plain: acceptsPlain, wrapped } = fields;
  if (format !== FORMAT) {
    const found = `${file} has format ${format}; this version knows ${FORMAT}. Use a newer one.`;
    throw new LogError(LogErrorCode.FormatUnknown, found);
  }
  const master = wrapping(masterKeyFor(directory, fingerprint, given));
  const rows = decrypt(master, Buffer.from(wrapped, 'base64'), Purpose.Keys, Number(acceptsPlain));
  if (typeof rows === 'string') return rows;
  const list: DataKey[] = [];
  for (let at = 0; at < rows.length; at += ROW_BYTES) list.push(dataKeyAt(rows, at));
  return { keys: { list, acceptsPlain }, fingerprint };
}
