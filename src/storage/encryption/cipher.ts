/**
 * AES-256-GCM for stored values. The format must never change: u32 data key id, u32 counter, 4
 * magic bytes, 16 bytes of salt, ciphertext, 16 bytes of tag. Each writer derives a subkey from a
 * new random salt and counts its nonces in memory, so no stored state can make a nonce repeat.
 */
import {
  createCipheriv,
  createDecipheriv,
  createSecretKey,
  hkdfSync,
  type KeyObject,
  randomBytes,
} from 'node:crypto';
import { u32At } from '../../wire/msgpack/reader.js';
import { putU32, putU64 } from '../../wire/msgpack/writer.js';

export const KEY_BYTES = 32;
const ALGORITHM = 'aes-256-gcm';
const COUNTER_AT = 4;
/** A plain log record has a zero here, the top byte of its term. */
const MAGIC_AT = 8;
const MAGIC = 0xc1_48_46_01;
const SALT_AT = 12;
export const ENVELOPE_HEADER_BYTES = 28;
const TAG_BYTES = 16;
/** Bytes that encryption adds to a value. */
export const ENVELOPE_BYTES = ENVELOPE_HEADER_BYTES + TAG_BYTES;
/** A writer draws a new salt after this many bytes, long before its counter could wrap. */
export const SUBKEY_BYTES_MAX = 1 << 28;

/** What a value is. It is authenticated with the value's position. */
export const Purpose = { Record: 1, Chunk: 2, Keys: 3 } as const;
export type Purpose = (typeof Purpose)[keyof typeof Purpose];

export interface DataKey {
  /** A random u32. */
  readonly id: number;
  readonly secret: Uint8Array;
}

/** The keys of a data directory or backup, as plain data that can be sent to a worker. */
export interface DataKeys {
  /** Oldest first, at least one. The last one encrypts. */
  readonly list: readonly DataKey[];
  /** True until every file of a formerly plain directory has been encrypted. */
  readonly acceptsPlain: boolean;
}

/** Null or undefined where the data is not encrypted. */
export type OptionalKeys = DataKeys | null | undefined;

interface Subkey {
  /** An envelope's header; its counter is not used. */
  readonly header: Uint8Array;
  readonly key: KeyObject;
}

interface Writer extends Subkey {
  counter: number;
  bytes: number;
}

/** Kept apart from the keys, so that a copy of them never takes a counter along. */
const writers = new WeakMap<DataKeys, Writer>();
/** The subkey that was read last. Consecutive values mostly share one. */
const readers = new WeakMap<DataKeys, Subkey>();

const nonce = new Uint8Array(12);
const associated = new Uint8Array(13);

function subkeyOf({ secret }: DataKey, header: Uint8Array): Subkey {
  const key = hkdfSync('sha256', secret, header.subarray(SALT_AT), 'holdfast subkey', KEY_BYTES);
  return { header, key: createSecretKey(new Uint8Array(key)) };
}

function writerOf(keys: DataKeys): Writer {
  const known = writers.get(keys);
  if (known !== undefined && known.bytes < SUBKEY_BYTES_MAX) return known;
  const dataKey = keys.list.at(-1)!;
  const header = new Uint8Array(ENVELOPE_HEADER_BYTES);
  putU32(header, 0, dataKey.id);
  putU32(header, MAGIC_AT, MAGIC);
  header.set(randomBytes(ENVELOPE_HEADER_BYTES - SALT_AT), SALT_AT);
  const writer = { ...subkeyOf(dataKey, header), counter: 0, bytes: 0 };
  writers.set(keys, writer);
  return writer;
}

function readerOf(keys: DataKeys, stored: Uint8Array): Subkey | null {
  const known = readers.get(keys);
  if (known !== undefined && isSameSubkey(known.header, stored)) return known;
  const dataKey = dataKeyOf(keys, stored);
  if (dataKey === undefined) return null;
  const reader = subkeyOf(dataKey, new Uint8Array(stored.subarray(0, ENVELOPE_HEADER_BYTES)));
  readers.set(keys, reader);
  return reader;
}

function isSameSubkey(header: Uint8Array, stored: Uint8Array): boolean {
  for (let at = SALT_AT; at < ENVELOPE_HEADER_BYTES; at += 1) {
    if (header[at] !== stored[at]) return false;
  }
  return u32At(header, 0) === u32At(stored, 0);
}

function dataKeyOf(keys: DataKeys, stored: Uint8Array): DataKey | undefined {
  return keys.list.find(({ id }) => id === u32At(stored, 0));
}

function positionOf(purpose: Purpose, index: number, part: number): Uint8Array {
  associated[0] = purpose;
  putU32(associated, putU64(associated, 1, index), part);
  return associated;
}

/** True if `stored` begins like an encrypted value. */
export function looksEncrypted(stored: Uint8Array): boolean {
  return stored.length >= ENVELOPE_HEADER_BYTES && u32At(stored, MAGIC_AT) === MAGIC;
}

/** Also checks the key id, which a client cannot know and so cannot imitate in its metadata. */
export function isEncryptedWith(keys: DataKeys, stored: Uint8Array): boolean {
  return looksEncrypted(stored) && dataKeyOf(keys, stored) !== undefined;
}

/** The value to store at a position: a log index, or a snapshot's index and a chunk's number. */
export function encrypt(
  keys: OptionalKeys,
  plain: Uint8Array,
  purpose: Purpose,
  index: number,
  part = 0,
): Uint8Array {
  if (!keys) return plain;
  const writer = writerOf(keys);
  const { counter } = writer;
  writer.counter += 1;
  writer.bytes += ENVELOPE_BYTES + plain.length;
  putU32(nonce, 8, counter);
  const cipher = createCipheriv(ALGORITHM, writer.key, nonce);
  cipher.setAAD(positionOf(purpose, index, part));
  const body = cipher.update(plain);
  cipher.final();
  const stored = Buffer.concat([writer.header, body, cipher.getAuthTag()]);
  stored.writeUInt32BE(counter, COUNTER_AT);
  return stored;
}

/** The value that was stored at a position, or a description of the damage. */
export function decrypt(
  keys: OptionalKeys,
  stored: Uint8Array,
  purpose: Purpose,
  index: number,
  part = 0,
): Uint8Array | string {
  if (!keys || (keys.acceptsPlain && !isEncryptedWith(keys, stored))) return stored;
  if (stored.length < ENVELOPE_BYTES || !looksEncrypted(stored)) return 'has no encryption header';
  const reader = readerOf(keys, stored);
  if (reader === null) return 'names a data key that KEYS does not hold';
  putU32(nonce, 8, u32At(stored, COUNTER_AT));
  const decipher = createDecipheriv(ALGORITHM, reader.key, nonce, { authTagLength: TAG_BYTES });
  decipher.setAAD(positionOf(purpose, index, part));
  decipher.setAuthTag(stored.subarray(-TAG_BYTES));
  const plain = decipher.update(stored.subarray(ENVELOPE_HEADER_BYTES, -TAG_BYTES));
  try {
    decipher.final();
  } catch {
    return 'has a wrong authentication tag';
  }
  // Callers rely on slice() making a copy, which that of a Buffer does not.
  return new Uint8Array(plain.buffer, plain.byteOffset, plain.length);
}
