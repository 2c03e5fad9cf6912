/**
 * The snapshot jobs, as generators of steps, so that the node and the simulator run the same
 * sequence. A draft is written, checked and renamed before any log or older snapshot is dropped. A
 * fetched snapshot is restored and its digest checked before it is renamed.
 */

import { messageOf } from '../../collections/error-message.js';
import type { FetchResult } from '../../net/peers/snapshot-fetch.js';
import type { Logger } from '../../observe/logger.js';
import type { SnapshotEvents } from '../../replica/ports.js';
import type { OptionalKeys } from '../../storage/encryption/cipher.js';
import { FailedWrite } from '../../storage/failed-write.js';
import { restoreSlices } from '../../storage/snapshots/restore.js';
import { incomingPath } from '../../storage/snapshots/snapshot-directory.js';
import type { SnapshotSender } from '../../storage/snapshots/snapshot-sender.js';
import type { CompactionResult, CompactionTask } from '../../workers/compaction.js';
import type { DirectoryJob } from '../../workers/pool.js';
import type { StateImage } from '../../workers/state-image.js';

/** An asynchronous step. The driver sends its result, or throws its error, into the job. */
export type Step =
  /** Makes all appends so far durable in sealed segments. */
  | { readonly kind: 'seal' }
  /** Returns a CompactionResult. */
  | ({ readonly kind: 'compact' } & Pick<
      CompactionTask,
      'index' | 'baseIndex' | 'image' | 'isUrgent'
    >)
  | { readonly kind: 'directory'; readonly job: DirectoryJob; readonly index: number }
  /** Returns the first index that is left. */
  | { readonly kind: 'drop'; readonly before: number }
  /** The snapshots before `index` are no longer needed for a start. */
  | { readonly kind: 'retire'; readonly index: number }
  /** Returns a FetchResult. */
  | { readonly kind: 'fetch'; readonly nodeId: number; readonly leastIndex: number }
  /** Yields to the event loop. */
  | { readonly kind: 'rest' };

export type Job = Generator<Step, void, unknown>;

export interface JobOptions {
  readonly dataDirectory: string;
  readonly keys?: OptionalKeys;
  /** Two u32 that only this node knows. */
  readonly hashSeeds: Uint32Array;
  readonly snapshotSender: SnapshotSender;
  readonly events: SnapshotEvents;
  readonly logger: Pick<Logger, 'info' | 'warn' | 'error'>;
  /** Called when a fetched snapshot has been published. */
  readonly onInstalled: () => void;
}

/**
 * Writes a draft of the state at `index`, from its image or else from the log. A failed write ends
 * the node (I10); other failures are logged and retried later.
 */
export function* makeDraft(
  options: JobOptions,
  index: number,
  image: StateImage | null,
  isUrgent = false,
): Job {
  const { snapshotSender, events, logger } = options;
  yield { kind: 'seal' };
  let made: CompactionResult;
  try {
    made = (yield {
      kind: 'compact',
      index,
      baseIndex: snapshotSender.index,
      image,
      isUrgent,
    }) as CompactionResult;
  } catch (error) {
    if (error instanceof FailedWrite) throw error;
    logger.error({ index, reason: messageOf(error) }, 'a snapshot could not be made');
    events.onDraft(null);
    return;
  }
  const { bytes, entries, manifest } = made;
  const replayMs = Math.round(made.replayMs);
  const writeMs = Math.round(made.writeMs);
  const from = image === null ? 'log' : 'memory';
  logger.info({ index, from, bytes, entries, replayMs, writeMs }, 'made a snapshot');
  events.onDraft({ index, digest: manifest.digest, bytes });
}

/** Publishes the draft, and only then drops what it replaces. */
export function* keepDraft(options: JobOptions, index: number, logFrom: number): Job {
  const { snapshotSender, events } = options;
  yield { kind: 'directory', job: 'publishDraft', index };
  snapshotSender.index = index;
  const firstIndex = (yield { kind: 'drop', before: logFrom }) as number;
  yield { kind: 'retire', index };
  events.onKept(index, firstIndex);
}

export function* discardDraft(options: JobOptions, index: number, digest: string): Job {
  const text = 'a snapshot does not agree with the live state: it is discarded, the log is kept';
  options.logger.error({ index, digest }, text);
  yield { kind: 'directory', job: 'discardDraft', index };
  options.events.onDiscarded();
}

/** Fetches, restores and publishes the snapshot of `nodeId`. Fails as makeDraft does. */
export function* fetchNewest(options: JobOptions, nodeId: number, leastIndex: number): Job {
  const { events, logger } = options;
  let fetched: FetchResult;
  try {
    fetched = (yield { kind: 'fetch', nodeId, leastIndex }) as FetchResult;
  } catch (error) {
    if (error instanceof FailedWrite) throw error;
    logger.warn({ from: nodeId, reason: messageOf(error) }, 'a snapshot could not be fetched');
    events.onFetched(null);
    return;
  }
  yield* restoreFetched(options, fetched);
}

function* restoreFetched(options: JobOptions, { manifest, resumed, bytes }: FetchResult): Job {
  const { dataDirectory, snapshotSender, hashSeeds, logger, events, onInstalled } = options;
  const { index, term } = manifest;
  const slices = restoreSlices(
    incomingPath(dataDirectory, index),
    manifest,
    hashSeeds,
    options.keys,
  );
  let slice = slices.next();
  for (; slice.done !== true; slice = slices.next()) yield { kind: 'rest' };
  const machine = slice.value;
  if (typeof machine === 'string') {
    logger.error({ index, reason: machine }, 'a snapshot that was fetched is not sound');
    yield { kind: 'directory', job: 'discardFetched', index };
    events.onFetched(null);
    return;
  }
  yield { kind: 'directory', job: 'publishFetched', index };
  snapshotSender.index = index;
  onInstalled();
  const chunks = manifest.chunks.length;
  logger.info({ index, bytes, chunks, resumed }, 'fetched a snapshot');
  events.onFetched({ index, term, bytes, machine });
}
