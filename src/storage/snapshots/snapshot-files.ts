/**
 * The files of one snapshot: MANIFEST and one file per chunk. Chunks are synced first, then the
 * manifest, then the directory. A directory without a valid manifest is not a snapshot. Chunks may
 * be encrypted; the manifest is the same either way, and describes the plain chunks.
 */
import fs from 'node:fs';
import path from 'node:path';
import { crc32 } from 'node:zlib';
import { assert } from '../../collections/assert.js';
import {
  decodeManifest,
  encodeManifest,
  MANIFEST_BYTES_MAX,
  type SnapshotChunk,
  type SnapshotManifest,
} from '../../wire/disk/snapshot-manifest.js';
import type { ChunkName } from '../../wire/peer/snapshot-transfer.js';
import { decrypt, encrypt, type OptionalKeys, Purpose } from '../encryption/cipher.js';
import { writing } from '../failed-write.js';
import { ifThere } from '../if-exists.js';
import { syncDirectory, writeSynced } from '../sync-directory.js';

export const MANIFEST_FILE = 'MANIFEST';
const CRC_BYTES = 4;

/** The file of a chunk, 0 for the first. */
export function chunkFile(directory: string, position: number): string {
  return path.join(directory, `chunk-${String(position).padStart(6, '0')}`);
}

/** Writes and syncs a new file, but not its directory. Throws FailedWrite. */
export function writeDurably(file: string, bytes: Uint8Array): void {
  writing(() => writeSynced(file, bytes));
}

/** Writes and syncs a chunk of the snapshot at `index`. Throws FailedWrite. */
export function writeChunk(
  directory: string,
  { index, position }: ChunkName,
  chunk: Uint8Array,
  keys: OptionalKeys,
): void {
  writeDurably(
    chunkFile(directory, position),
    encrypt(keys, chunk, Purpose.Chunk, index, position),
  );
}

/** Adds chunks to `directory`, which is empty, and at the end its manifest. */
export class SnapshotFiles {
  readonly chunks: SnapshotChunk[] = [];
  /** Bytes of the chunks so far. */
  bytes = 0;

  /** Empties and makes `directory`. Encrypted chunks are bound to the snapshot's index. */
  constructor(
    readonly directory: string,
    private readonly encryption: { index: number; keys: OptionalKeys } = { index: 0, keys: null },
  ) {
    writing(() => {
      fs.rmSync(directory, { recursive: true, force: true });
      fs.mkdirSync(directory, { recursive: true });
    });
  }

  /** Returns when the chunk's bytes are on disk. */
  add(chunk: Uint8Array): void {
    const { index, keys } = this.encryption;
    writeChunk(this.directory, { index, position: this.chunks.length }, chunk, keys);
    this.chunks.push({ bytes: chunk.length, crc: crc32(chunk) });
    this.bytes += chunk.length;
  }

  /** Returns when the whole snapshot is on disk, under the name that its directory has now. */
  finish(state: Omit<SnapshotManifest, 'chunks'>): SnapshotManifest {
    const { index, keys } = this.encryption;
    assert(!keys || index === state.index, 'snapshot: its chunks are encrypted for its index');
    const manifest = { ...state, chunks: this.chunks };
    writeManifest(this.directory, manifest);
    return manifest;
  }
}

/** Makes the manifest and every name in `directory` durable. Throws FailedWrite. */
export function writeManifest(directory: string, manifest: SnapshotManifest): void {
  const body = encodeManifest(manifest);
  const bytes = new Uint8Array(CRC_BYTES + body.length);
  new DataView(bytes.buffer).setUint32(0, crc32(body));
  bytes.set(body, CRC_BYTES);
  writeDurably(path.join(directory, MANIFEST_FILE), bytes);
  writing(() => syncDirectory(directory));
}

/** The manifest in `directory`, or an error message. */
export function readManifest(directory: string): SnapshotManifest | string {
  const file = path.join(directory, MANIFEST_FILE);
  const size = ifThere(() => fs.statSync(file).size, 0);
  if (size > CRC_BYTES + MANIFEST_BYTES_MAX) return 'the manifest is too long';
  const bytes = ifThere(() => fs.readFileSync(file), null);
  if (bytes === null) return 'the manifest is missing';
  if (bytes.length < CRC_BYTES) return 'the manifest is cut short';
  const body = bytes.subarray(CRC_BYTES);
  if (bytes.readUInt32BE(0) !== crc32(body)) return 'the manifest has a wrong checksum';
  const manifest = decodeManifest(body);
  return typeof manifest === 'string' ? `the manifest ${manifest}` : manifest;
}

/** The manifest without its checksum, as it is sent to another node. */
export async function manifestBody(directory: string): Promise<Uint8Array> {
  return (await fs.promises.readFile(path.join(directory, MANIFEST_FILE))).subarray(CRC_BYTES);
}

/** Null when `bytes` is the chunk that the manifest names, else what is wrong. */
export function chunkFault(bytes: Uint8Array, chunk: SnapshotChunk): string | null {
  if (bytes.length !== chunk.bytes) return `has ${bytes.length} bytes, wanted ${chunk.bytes}`;
  return crc32(bytes) === chunk.crc ? null : 'has a wrong checksum';
}

/** The bytes of a file, in `buffer` if they fit. */
function readWhole(file: string, buffer: Uint8Array | undefined): Uint8Array {
  if (buffer === undefined || fs.statSync(file).size > buffer.length) return fs.readFileSync(file);
  const handle = fs.openSync(file, 'r');
  try {
    for (let length = 0; ; ) {
      const read = fs.readSync(handle, buffer, length, buffer.length - length, length);
      length += read;
      if (read === 0 || length === buffer.length) return buffer.subarray(0, length);
    }
  } finally {
    fs.closeSync(handle);
  }
}

/** The chunk at `position`, or an error message. It may be a view of `buffer`. */
export function readChunk(
  directory: string,
  manifest: SnapshotManifest,
  position: number,
  keys?: OptionalKeys,
  buffer?: Uint8Array,
): Uint8Array | string {
  const file = chunkFile(directory, position);
  const name = path.basename(file);
  const stored = ifThere(() => readWhole(file, buffer), null);
  if (stored === null) return `${name} is missing`;
  const bytes = decrypt(keys, stored, Purpose.Chunk, manifest.index, position);
  if (typeof bytes === 'string') return `${name} ${bytes}`;
  const fault = chunkFault(bytes, manifest.chunks[position]!);
  return fault === null ? bytes : `${name} ${fault}`;
}

/** Describes the first damaged chunk; null if all are intact. */
export function findChunkDamage(
  directory: string,
  manifest: SnapshotManifest,
  keys?: OptionalKeys,
): string | null {
  for (let position = 0; position < manifest.chunks.length; position += 1) {
    const chunk = readChunk(directory, manifest, position, keys);
    if (typeof chunk === 'string') return chunk;
  }
  return null;
}
