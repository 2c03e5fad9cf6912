/** The fields of a replica's state that admission, apply and the disk checks use. */

import type { Outcome } from '../../core/locks/outcome.js';
import type { AccessContext } from '../access/context.js';
import type { ApplyProgress } from '../base/apply-progress.js';
import type { BaseContext } from '../base/context.js';
import type { FreeSpace } from '../base/free-space.js';
import type { PendingBatch, PendingBatches } from '../batches/pending.js';
import type { Attachments } from '../connections/attachments.js';
import type { WaitWatchers } from '../connections/wait-watchers.js';
import type { EventRing } from '../events/event-ring.js';
import type { MembersContext } from '../members/context.js';
import type { FloorContext } from '../members/leader-floor.js';
import type { Predecessor } from '../members/predecessor.js';
import type { ReplicaMetrics } from '../metrics.js';
import type { ChargeContext } from '../quotas/context.js';
import type { WorkMeter } from '../quotas/operation-work.js';
import type { Compaction } from '../snapshot/compaction-state.js';

export interface AdmissionContext extends AccessContext, MembersContext, FloorContext {
  open: PendingBatch;
  readonly predecessor: Predecessor;
  readonly attachments: Attachments;
}

export interface ApplyContext extends ChargeContext {
  readonly work: WorkMeter;
  readonly applying: ApplyProgress;
  readonly outcome: Outcome;
  readonly pending: PendingBatches;
  readonly attachments: Attachments;
  readonly waitWatchers: WaitWatchers;
  readonly compaction: Compaction;
  readonly events: EventRing;
  readonly watches: { readonly count: number };
  readonly meters: ReplicaMetrics;
  readonly logReads: Map<number, number>;
  lastReadId: number;
  appliedIndex: number;
  isApplyReading: boolean;
}

export interface DiskContext extends BaseContext {
  readonly freeSpace: FreeSpace;
  readonly compaction: Compaction;
}
