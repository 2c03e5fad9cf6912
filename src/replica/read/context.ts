/** The fields of a replica's state that queries use. */

import type { AccessContext } from '../access/context.js';
import type { DiskDelay } from '../base/disk-delay.js';
import type { PendingBatch } from '../batches/pending.js';
import type { Attachments } from '../connections/attachments.js';
import type { MembersContext } from '../members/context.js';
import type { FloorContext } from '../members/leader-floor.js';
import type { Predecessor } from '../members/predecessor.js';
import type { ReplicaMetrics } from '../metrics.js';
import type { Shrinker } from '../quotas/shrinker.js';
import type { Compaction } from '../snapshot/compaction-state.js';
import type { DigestWork } from '../snapshot/digest-work.js';
import type { AuditReads } from './audit-reads.js';
import type { Freshness } from './freshness.js';
import type { HistoryQueries } from './history-queries.js';
import type { PendingReads } from './pending-reads.js';
import type { SharedConfigCache } from './shared-config-cache.js';

export interface ReadContext extends AccessContext, MembersContext, FloorContext {
  open: PendingBatch;
  readonly reads: PendingReads;
  readonly sharedConfig: SharedConfigCache;
  readonly predecessor: Predecessor;
  readonly audits: AuditReads;
  readonly histories: HistoryQueries;
  readonly freshness: Freshness;
  readonly attachments: Attachments;
  readonly shrinker: Shrinker;
  readonly compaction: Compaction;
  readonly digestWork: DigestWork;
  readonly diskDelay: DiskDelay;
  readonly meters: ReplicaMetrics;
  readonly lastCommitUs: number;
  readonly lastTickUs: number;
  lastBusyBeatUs: number;
  readonly ledTerm: number;
}
