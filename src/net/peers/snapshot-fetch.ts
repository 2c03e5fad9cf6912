/**
 * The steps of fetching a member's snapshot, as a generator of requests, so that the simulator can
 * run them without a network. It downloads into `incoming-…` and does not install the snapshot.
 *
 * Each chunk is verified against the manifest and made durable before the next is requested, so an
 * interrupted fetch can resume.
 */

import fs from 'node:fs';
import path from 'node:path';
import type { OptionalKeys } from '../../storage/encryption/cipher.js';
import { writing } from '../../storage/failed-write.js';
import type { OnProgress } from '../../storage/progress.js';
import { incomingPath, removeOtherIncoming } from '../../storage/snapshots/snapshot-directory.js';
import {
  chunkFault,
  chunkFile,
  readChunk,
  writeChunk,
  writeManifest,
} from '../../storage/snapshots/snapshot-files.js';
import { isSameBytes } from '../../wire/disk/membership-record.js';
import {
  bytesOfChunks,
  decodeManifest,
  type SnapshotManifest,
} from '../../wire/disk/snapshot-manifest.js';
import { copyOf } from '../../wire/msgpack/copy.js';
import type { OutBuffer } from '../../wire/msgpack/out-buffer.js';
import {
  decodeChunkResponse,
  decodeSnapshotResponse,
  encodeChunkRequest,
  encodeSnapshotRequest,
} from '../../wire/peer/snapshot-transfer.js';
import { checksum } from './peer-socket.js';

export interface FetchGoal {
  readonly dataDirectory: string;
  /** Encrypts the chunks as they are written. */
  readonly keys?: OptionalKeys;
  /** ID_BYTES long. A snapshot of another cluster is rejected. */
  readonly clusterId: Uint8Array;
  readonly leastIndex: number;
  readonly onProgress?: OnProgress;
}

export interface FetchResult {
  readonly manifest: SnapshotManifest;
  /** Chunks that an earlier attempt had already fetched. */
  readonly resumed: number;
  readonly bytes: number;
}

/** The member has no snapshot that is new enough. */
export class NoSnapshotYet extends Error {
  constructor(leastIndex: number) {
    super(`it has no snapshot of index ${leastIndex} or later`);
  }
}

/** One request. `decode` returns the reply's payload, or null if the frame is not its reply. */
export interface FetchRequest {
  encode(out: OutBuffer): void;
  decode(bytes: Uint8Array, start: number, end: number): Uint8Array | null;
}

/** Yields requests, and receives each reply's payload, which is valid only until the next yield. */
export type Fetch<T> = Generator<FetchRequest, T, Uint8Array>;

/**
 * Returns when the whole snapshot and its manifest are durable in `incoming-…`. After an error the
 * fetched chunks stay for the next attempt. A FailedWrite must not be retried.
 */
export function* fetchSteps(goal: FetchGoal): Fetch<FetchResult> {
  const manifest = yield* askManifest(goal.clusterId, goal.leastIndex);
  const directory = incomingPath(goal.dataDirectory, manifest.index);
  removeOtherIncoming(goal.dataDirectory, manifest.index);
  writing(() => fs.mkdirSync(directory, { recursive: true }));
  let resumed = 0;
  let bytes = 0;
  const total = bytesOfChunks(manifest);
  for (let position = 0; position < manifest.chunks.length; position += 1) {
    if (yield* fetchChunk(directory, manifest, position, goal.keys)) resumed += 1;
    bytes += manifest.chunks[position]!.bytes;
    goal.onProgress?.({ step: 'fetching the snapshot', unit: 'bytes', done: bytes, total });
  }
  writeManifest(directory, manifest);
  return { manifest, resumed, bytes };
}

/** Fetches only the manifest. Throws NoSnapshotYet, or an error if the manifest is invalid. */
export function* askManifest(clusterId: Uint8Array, leastIndex: number): Fetch<SnapshotManifest> {
  const bytes = yield {
    encode: (out) => encodeSnapshotRequest(out, leastIndex, checksum),
    decode: decodeSnapshotResponse,
  };
  if (bytes.length === 0) throw new NoSnapshotYet(leastIndex);
  const manifest = decodeManifest(copyOf(bytes, 0, bytes.length));
  if (typeof manifest === 'string') throw new Error(`its manifest ${manifest}`);
  if (!isSameBytes(manifest.clusterId, clusterId)) throw new Error('of another cluster');
  if (manifest.index < leastIndex) throw new Error(`it offers index ${manifest.index}`);
  return manifest;
}

/** Makes one chunk durable. Returns true if it did not have to be fetched. */
function* fetchChunk(
  directory: string,
  manifest: SnapshotManifest,
  position: number,
  keys: OptionalKeys,
): Fetch<boolean> {
  const name = { index: manifest.index, position };
  const kept = readChunk(directory, manifest, position, keys);
  if (typeof kept !== 'string') {
    // The earlier attempt may have crashed before its fsync, or the fsync may have failed. A
    // readable chunk is therefore not necessarily durable, and nothing checks it again later.
    writeChunk(directory, name, kept, keys);
    return true;
  }
  const chunk = yield {
    encode: (out) => encodeChunkRequest(out, name, checksum),
    decode: (body, start, end) => decodeChunkResponse(body, start, end, name),
  };
  // `chunk` points into the socket's buffer, so it must be written before the next read.
  if (chunk.length === 0) throw new Error(`its snapshot of index ${manifest.index} is gone`);
  const fault = chunkFault(chunk, manifest.chunks[position]!);
  if (fault !== null)
    throw new Error(`its ${path.basename(chunkFile(directory, position))} ${fault}`);
  writeChunk(directory, name, chunk, keys);
  return false;
}
