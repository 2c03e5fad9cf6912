/**
 * The node's SnapshotPort: runs the steps of snapshot jobs on the log and the worker pool. A failed
 * write, or any failure after the rename, ends the node.
 */

import { setImmediate as rest } from 'node:timers/promises';
import type { LockMachine } from '../../core/locks/lock-machine.js';
import { SNAPSHOT_CHUNK_BYTES } from '../../limits.js';
import type { PeerCredentials } from '../../net/peers/node-socket.js';
import type { FetchResult } from '../../net/peers/snapshot-fetch.js';
import type { SnapshotEvents, SnapshotPort } from '../../replica/ports.js';
import type { Settings } from '../../schema/settings.js';
import type { LmdbLog } from '../../storage/log/log.js';
import type { Endpoint } from '../../wire/client/transport.js';
import type { PeerHello } from '../../wire/peer/messages.js';
import type { WorkerPool } from '../../workers/pool.js';
import { ImageMemory } from '../../workers/state-image.js';
import type { NodeHistory } from './history.js';
import {
  discardDraft,
  fetchNewest,
  type Job,
  type JobOptions,
  keepDraft,
  makeDraft,
  type Step,
} from './snapshot-jobs.js';

export interface NodeSnapshotsOptions extends Omit<JobOptions, 'events' | 'onInstalled'> {
  readonly clusterId: Uint8Array;
  /** Settings of the bootstrap record. */
  readonly settings: Settings;
  readonly log: LmdbLog;
  readonly pool: WorkerPool;
  /** Takes over the segments and snapshots that are dropped. */
  readonly history: Pick<NodeHistory, 'beforeDrop' | 'afterDrop' | 'beforeInstall' | 'onInstalled'>;
  readonly hello: PeerHello;
  /** Asked at every fetch. Default: plain text. */
  readonly credentials?: () => PeerCredentials;
  /** Null for a node that is not a member. */
  readonly addressOf: (nodeId: number) => Endpoint | null;
}

export class NodeSnapshots implements SnapshotPort {
  private isClosed = false;
  private jobsUnderWay = 0;
  private readonly jobs: JobOptions;
  private readonly images = new ImageMemory();
  private isCopyPlanned = false;

  constructor(
    private readonly options: NodeSnapshotsOptions,
    events: SnapshotEvents,
  ) {
    this.jobs = { ...options, events, onInstalled: () => options.history.onInstalled() };
  }

  get isPinned(): boolean {
    return this.options.snapshotSender.isPinned;
  }

  /** True while a snapshot is made, kept or fetched. */
  get isBusy(): boolean {
    return this.jobsUnderWay > 0;
  }

  prepareCopy(live: LockMachine): void {
    if (this.isCopyPlanned) this.images.prepare();
    else if (this.images.plan(live)) this.options.pool.startAhead();
    this.isCopyPlanned = true;
  }

  make(index: number, live: LockMachine | null, isUrgent = false): void {
    this.isCopyPlanned = false;
    this.begin(makeDraft(this.jobs, index, live && this.images.tryTake(live), isUrgent));
  }

  keep(index: number, logFrom: number): void {
    this.begin(keepDraft(this.jobs, index, logFrom));
  }

  discard(index: number, digest: string): void {
    this.begin(discardDraft(this.jobs, index, digest));
  }

  fetch(nodeId: number, index: number): void {
    this.isCopyPlanned = false;
    this.begin(fetchNewest(this.jobs, nodeId, index));
  }

  /** Does not wait for jobs, because an incomplete snapshot is never used. */
  async close(): Promise<void> {
    this.isClosed = true;
    await this.options.pool.close();
  }

  /** Errors after close() are ignored, because closing causes them. */
  private begin(job: Job): void {
    this.jobsUnderWay += 1;
    this.drive(job)
      .catch((error: unknown) => {
        if (!this.isClosed) throw error;
      })
      .finally(() => {
        this.jobsUnderWay -= 1;
      });
  }

  /** Runs the steps in order, and abandons the job if the node closes. */
  private async drive(job: Job): Promise<void> {
    let next = job.next();
    while (next.done !== true) {
      const result = await this.carryOut(next.value).then(
        (value) => () => job.next(value),
        (error: unknown) => () => job.throw(error),
      );
      if (this.isClosed) return;
      next = result();
    }
  }

  private async carryOut(step: Step): Promise<unknown> {
    const { dataDirectory, clusterId, settings, log, pool, history, keys } = this.options;
    switch (step.kind) {
      case 'seal':
        return log.seal();
      case 'compact': {
        const chunkBytes = SNAPSHOT_CHUNK_BYTES;
        return pool.compact({ ...step, dataDirectory, clusterId, settings, chunkBytes, keys });
      }
      case 'directory':
        if (step.job === 'publishFetched') await history.beforeInstall(step.index);
        return pool.run(step.job, { dataDirectory, index: step.index, keys });
      case 'drop':
        await history.beforeDrop(step.before);
        return log.dropBefore(step.before);
      case 'retire':
        return history.afterDrop(step.index);
      case 'fetch':
        return this.download(step.nodeId, step.leastIndex);
      case 'rest':
        return rest();
    }
  }

  private async download(nodeId: number, leastIndex: number): Promise<FetchResult> {
    const { dataDirectory, hello, pool, addressOf, logger, keys } = this.options;
    const address = addressOf(nodeId);
    if (address === null) throw new Error(`node ${nodeId} is not a member`);
    logger.info({ from: nodeId, leastIndex }, 'fetching a snapshot');
    const credentials = this.options.credentials?.();
    return pool.fetch({
      dataDirectory,
      address: { ...address, nodeId },
      credentials,
      hello,
      leastIndex,
      keys,
    });
  }
}
