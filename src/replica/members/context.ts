/** The fields of a replica's state that the checks of the membership use. */

import type { Conditions } from '../base/conditions.js';
import type { FreeSpace } from '../base/free-space.js';
import type { BatchContext } from '../batches/context.js';
import type { PendingRead } from '../connections/connection.js';

/** A request for a change that waits until the remaining voters have stored an entry. */
export interface WaitingChange {
  readonly caller: PendingRead;
  readonly term: number;
  readonly index: number;
  /** The voters whose disks are known to be slow since then. */
  readonly slowIds: readonly number[];
  /** When the first such entry was proposed. */
  readonly sinceUs: number;
  /** When this attempt must have its answer. */
  readonly answerUs: number;
}

export interface MembersContext extends BatchContext {
  readonly conditions: Conditions;
  readonly freeSpace: FreeSpace;
  waitingChange: WaitingChange | null;
  /** The last one whose deadline came first. A prompt retry goes on where it has stopped. */
  overdueChange: WaitingChange | null;
}
