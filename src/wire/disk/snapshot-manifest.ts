/**
 * The snapshot manifest, whose format must never change. It is a MessagePack array: [format,
 * cluster id, index, term, stamp, revision, digest, membership, row format, [bytes, CRC-32] of each
 * chunk].
 */

import {
  ID_BYTES,
  SAFE_INTEGER_MAX,
  SNAPSHOT_CHUNK_BYTES_MAX,
  SNAPSHOT_CHUNKS_MAX,
} from '../../limits.js';
import { OutBuffer } from '../msgpack/out-buffer.js';
import { unpackValue } from '../msgpack/values.js';
import { type PackValue, writeValue } from '../msgpack/writer.js';
import { isWhole } from './membership-record.js';

/** Version of the manifest, and of the rows in the chunks. */
const MANIFEST_FORMAT = 1;
const ROW_FORMAT = 1;
const MANIFEST_FIELDS = 10;
const U32_MAX = 0xffff_ffff;
/** More than a manifest with every chunk takes. */
export const MANIFEST_BYTES_MAX = 1_024 + 16 * SNAPSHOT_CHUNKS_MAX;

export interface SnapshotChunk {
  /** 1 … SNAPSHOT_CHUNK_BYTES_MAX. */
  readonly bytes: number;
  readonly crc: number;
}

export interface SnapshotManifest {
  /** ID_BYTES: chunks of another cluster's state are never taken. */
  readonly clusterId: Uint8Array;
  /** The last entry that the state has applied, its term and its stamp in cluster time. */
  readonly index: number;
  readonly term: number;
  readonly stampMs: number;
  /** The last revision handed out. */
  readonly revision: number;
  /** State digest, 32 hexadecimal digits. */
  readonly digest: string;
  /** At least one. */
  readonly chunks: readonly SnapshotChunk[];
}

export function bytesOfChunks({ chunks }: SnapshotManifest): number {
  return chunks.reduce((sum, { bytes }) => sum + bytes, 0);
}

export function encodeManifest(manifest: SnapshotManifest): Uint8Array {
  const { clusterId, index, term, stampMs, revision, digest } = manifest;
  const chunks = manifest.chunks.map(({ bytes, crc }): PackValue => [bytes, crc]);
  const out = new OutBuffer();
  const head: PackValue[] = [MANIFEST_FORMAT, clusterId, index, term, stampMs, revision, digest];
  // The membership field is reserved and always nil.
  writeValue(out, [...head, null, ROW_FORMAT, chunks]);
  return out.take().slice();
}

/** The manifest in `bytes`, or an error message. */
export function decodeManifest(bytes: Uint8Array): SnapshotManifest | string {
  if (bytes.length > MANIFEST_BYTES_MAX) return `is larger than ${MANIFEST_BYTES_MAX} bytes`;
  const value = unpackValue(bytes, 0, bytes.length);
  if (!Array.isArray(value) || value.length !== MANIFEST_FIELDS) return 'is not a manifest';
  const [format, clusterId, index, term, stampMs, revision, digest, membership, rows, list] =
    value as readonly unknown[];
  if (format !== MANIFEST_FORMAT) return `has format ${format}, wanted ${MANIFEST_FORMAT}`;
  if (rows !== ROW_FORMAT) return `has rows of format ${rows}, wanted ${ROW_FORMAT}`;
  if (membership !== null) return 'has a membership record, which this build does not know';
  if (!(clusterId instanceof Uint8Array) || clusterId.length !== ID_BYTES) return 'has no cluster';
  if (!isWhole(index, 1, SAFE_INTEGER_MAX)) return 'has no index';
  if (!isWhole(term, 1, SAFE_INTEGER_MAX)) return 'has no term';
  if (!isWhole(stampMs, 0, SAFE_INTEGER_MAX)) return 'has no stamp';
  if (!isWhole(revision, 0, SAFE_INTEGER_MAX)) return 'has no revision';
  if (typeof digest !== 'string' || !/^[0-9a-f]{32}$/.test(digest)) return 'has no digest';
  const chunks = chunksOf(list);
  if (chunks === null) return 'has no valid list of chunks';
  return { clusterId, index, term, stampMs, revision, digest, chunks };
}

function chunksOf(list: unknown): SnapshotChunk[] | null {
  if (!Array.isArray(list) || list.length === 0 || list.length > SNAPSHOT_CHUNKS_MAX) return null;
  const chunks: SnapshotChunk[] = [];
  for (const row of list as readonly unknown[]) {
    if (!Array.isArray(row) || row.length !== 2) return null;
    const [bytes, crc]: readonly unknown[] = row;
    if (!isWhole(bytes, 1, SNAPSHOT_CHUNK_BYTES_MAX) || !isWhole(crc, 0, U32_MAX)) return null;
    chunks.push({ bytes, crc });
  }
  return chunks;
}
