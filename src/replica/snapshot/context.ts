/** The fields of a replica's state that compaction and the install of a snapshot use. */

import type { Command } from '../../core/locks/command.js';
import type { LockMachine } from '../../core/locks/lock-machine.js';
import type { Outcome } from '../../core/locks/outcome.js';
import type { EntryReader } from '../../wire/disk/entry.js';
import type { ApplyProgress } from '../base/apply-progress.js';
import type { FreeSpace } from '../base/free-space.js';
import type { PendingBatches } from '../batches/pending.js';
import type { Attachments } from '../connections/attachments.js';
import type { Connection } from '../connections/connection.js';
import type { ReplyContext } from '../connections/context.js';
import type { EventRing } from '../events/event-ring.js';
import type { Compaction } from './compaction-state.js';
import type { DigestWork } from './digest-work.js';

export interface SnapshotContext extends ReplyContext {
  readonly compaction: Compaction;
  readonly digestWork: DigestWork;
  readonly freeSpace: FreeSpace;
  readonly attachments: Attachments;
  readonly connections: ReadonlySet<Connection>;
  readonly pending: PendingBatches;
  readonly events: EventRing;
  readonly command: Command;
  readonly outcome: Outcome;
  readonly entryReader: EntryReader;
  machine: LockMachine;
  appliedIndex: number;
  applying: ApplyProgress;
  isApplyReading: boolean;
}
