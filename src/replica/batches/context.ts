/** The fields of a replica's state that batching uses. */

import type { EntryWriter } from '../../wire/disk/entry.js';
import type { ReplyContext } from '../connections/context.js';
import type { ClusterClock } from './cluster-clock.js';
import type { Pacer } from './pacer.js';
import type { PendingBatch, PendingBatches } from './pending.js';

export interface BatchContext extends ReplyContext {
  readonly writer: EntryWriter;
  open: PendingBatch;
  readonly pending: PendingBatches;
  readonly pacer: Pacer;
  readonly clusterClock: ClusterClock;
  readonly entropy: Uint8Array;
  readonly durableAppendId: number;
  readonly lastAppendId: number;
  lastProposedUs: number;
  loggedLevel: number;
}
