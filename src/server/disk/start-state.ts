/**
 * Restores the state that a node starts from, and checks that its log and snapshot fit together.
 */

import { setImmediate } from 'node:timers/promises';
import type { Logger } from '../../observe/logger.js';
import type { FetchedSnapshot } from '../../replica/ports.js';
import type { OptionalKeys } from '../../storage/encryption/cipher.js';
import { corruptLog } from '../../storage/log/log-error.js';
import { restoreSlices } from '../../storage/snapshots/restore.js';
import { snapshotPath } from '../../storage/snapshots/snapshot-directory.js';
import type { SnapshotManifest } from '../../wire/disk/snapshot-manifest.js';

export interface StartOptions {
  readonly dataDirectory: string;
  readonly keys?: OptionalKeys;
  /** The newest intact snapshot, null for none. */
  readonly snapshot: SnapshotManifest | null;
  /** First index that the log holds. */
  readonly firstIndex: number;
  /** Two u32 that only this node knows. */
  readonly hashSeeds: Uint32Array;
}

/** How long a restore runs before it lets the node answer probes. */
const SLICE_MS = 100;

/**
 * Null without a snapshot. Throws LogError if there is a gap between snapshot and log, or if the
 * snapshot does not match its manifest.
 * @param nowMs monotonic time, used only for logging
 */
export function restoreStart(
  options: StartOptions,
  logger: Pick<Logger, 'info'>,
  nowMs: () => number = () => performance.now(),
): FetchedSnapshot | null {
  const steps = restoreSteps(options, logger, nowMs);
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value;
  }
}

/** Like restoreStart, but the event loop runs meanwhile. */
export async function restoreStartInSlices(
  options: StartOptions,
  logger: Pick<Logger, 'info'>,
): Promise<FetchedSnapshot | null> {
  const steps = restoreSteps(options, logger, () => performance.now());
  for (let sinceMs = performance.now(); ; ) {
    const { done, value } = steps.next();
    if (done) return value;
    if (performance.now() - sinceMs < SLICE_MS) continue;
    await setImmediate();
    sinceMs = performance.now();
  }
}

function* restoreSteps(
  { dataDirectory, snapshot, firstIndex, hashSeeds, keys }: StartOptions,
  logger: Pick<Logger, 'info'>,
  nowMs: () => number,
): Generator<number, FetchedSnapshot | null> {
  const index = snapshot?.index ?? 0;
  if (firstIndex > index + 1) {
    const found = `the log begins at ${firstIndex}, the newest whole snapshot is ${index}`;
    throw corruptLog(dataDirectory, found);
  }
  if (snapshot === null) return null;
  const startedMs = nowMs();
  const machine = yield* restoreSlices(
    snapshotPath(dataDirectory, index),
    snapshot,
    hashSeeds,
    keys,
  );
  if (typeof machine === 'string') throw corruptLog(dataDirectory, `snapshot ${index} ${machine}`);
  const ms = Math.round(nowMs() - startedMs);
  logger.info({ index, ms, ...machine.counts }, 'restored a snapshot');
  const { grantsFrom, now } = machine;
  if (grantsFrom > now) {
    const text = 'this cluster was restored: nothing is granted before that cluster time';
    logger.info({ grants_from: grantsFrom, cluster_time: now }, text);
  }
  const bytes = snapshot.chunks.reduce((sum, chunk) => sum + chunk.bytes, 0);
  return { index, term: snapshot.term, bytes, machine };
}
