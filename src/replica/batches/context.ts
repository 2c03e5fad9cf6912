/** The fields of a replica's state that batching uses. */

import type { EntryWriter } from '../../wire/disk/entry.js';
import type { ReplyContext } from '../connections/context.js';
import type { ClusterClock } from './cluster-clock.js';
import type { Pacer } from './pacer.js';
import type { PendingBatch, PendingBatches } from './pending.js';
import type { Shedder } from './shedder.js';
import type { Throttle } from './throttle.js';

export interface BatchContext extends ReplyContext {
  readonly writer: EntryWriter;
  open: PendingBatch;
  readonly pending: PendingBatches;
  readonly pacer: Pacer;
  readonly shedder: Shedder;
  readonly throttle: Throttle;
  readonly clusterClock: ClusterClock;
  readonly entropy: Uint8Array;
  readonly durableAppendId: number;
  readonly lastAppendId: number;
  lastProposedUs: number;
  loggedLevel: number;
}
