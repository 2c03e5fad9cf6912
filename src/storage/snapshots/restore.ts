/** Builds a lock machine from a snapshot on disk, and checks its digest against the manifest. */

import { wordsOf } from '../../collections/bytes.js';
import type { LockMachine } from '../../core/locks/lock-machine.js';
import { MachineRestorer } from '../../core/locks/snapshot/restorer.js';
import type { DigestMode } from '../../core/locks/tables/digest-column.js';
import { SNAPSHOT_CHUNK_BYTES_MAX } from '../../limits.js';
import { bytesOfChunks, type SnapshotManifest } from '../../wire/disk/snapshot-manifest.js';
import { ENVELOPE_BYTES, type OptionalKeys } from '../encryption/cipher.js';
import { SNAPSHOT_ROWS_AT_ONCE } from '../limits.js';
import type { OnProgress } from '../progress.js';
import { readChunk } from './snapshot-files.js';

/** The machine, or an error message. */
export type Restored = LockMachine | string;

/**
 * Builds the machine in slices, so that a serving node stays responsive. After each it yields the
 * bytes of the chunks that it has completed.
 */
export function* restoreSlices(
  directory: string,
  manifest: SnapshotManifest,
  hashSeeds: Uint32Array,
  keys?: OptionalKeys,
  digestMode?: DigestMode,
): Generator<number, Restored> {
  const restorer = new MachineRestorer(wordsOf(manifest.clusterId), hashSeeds, digestMode);
  const largest = manifest.chunks.reduce((most, { bytes }) => Math.max(most, bytes), 0);
  // One buffer for all chunks: V8 would let 64 MiB of them pile up before it frees any.
  const buffer = new Uint8Array(Math.min(largest, SNAPSHOT_CHUNK_BYTES_MAX) + ENVELOPE_BYTES);
  let loaded = 0;
  for (let position = 0; position < manifest.chunks.length; position += 1) {
    const chunk = readChunk(directory, manifest, position, keys, buffer);
    if (typeof chunk === 'string') return chunk;
    restorer.add(chunk);
    while (!restorer.step(SNAPSHOT_ROWS_AT_ONCE)) yield loaded;
    loaded += chunk.length;
    yield loaded;
  }
  const machine = restorer.finish();
  if (machine === null) return restorer.fault;
  return differenceFrom(manifest, machine) || machine;
}

/** Describes how `machine` differs from the manifest; '' if it does not. */
export function differenceFrom(
  manifest: Pick<SnapshotManifest, 'index' | 'stampMs' | 'digest'>,
  machine: LockMachine,
): string {
  if (machine.appliedIndex !== manifest.index) return `is of index ${machine.appliedIndex}`;
  if (machine.now !== manifest.stampMs) return `is of cluster time ${machine.now}`;
  const digest = machine.digest();
  return digest === manifest.digest ? '' : `has digest ${digest}, wanted ${manifest.digest}`;
}

/** Like restoreSlices, without yielding. */
export function restoreNow(
  directory: string,
  manifest: SnapshotManifest,
  hashSeeds: Uint32Array,
  keys?: OptionalKeys,
  digestMode?: DigestMode,
): Restored {
  const slices = restoreSlices(directory, manifest, hashSeeds, keys, digestMode);
  for (;;) {
    const { done, value } = slices.next();
    if (done) return value;
  }
}

/** Like restoreNow, for a tool that reports its progress. */
export function loadSnapshot(
  directory: string,
  manifest: SnapshotManifest,
  keys: OptionalKeys,
  onProgress: OnProgress,
): Restored {
  const slices = restoreSlices(directory, manifest, new Uint32Array(2), keys);
  const total = bytesOfChunks(manifest);
  for (;;) {
    const { done, value } = slices.next();
    if (done) return value;
    onProgress?.({ step: 'loading the state', unit: 'bytes', done: value, total });
  }
}
