/** The fields of a replica's state that quotas use. */

import type { Command } from '../../core/locks/command.js';
import type { Outcome } from '../../core/locks/outcome.js';
import type { PendingBatch, PendingBatches } from '../batches/pending.js';
import type { ReplyContext } from '../connections/context.js';
import type { Accounts } from './accounts.js';

/** A limit that an operation would exceed. `key` names its account, and is '' for the cluster. */
export interface Excess {
  /** True if a share is exceeded, although the field may have a quota as well. */
  readonly isShare?: boolean;
  /** True if the limit is not reached yet. */
  readonly isNear?: boolean;
  /** What the message ends with. */
  readonly advice?: string;
  readonly field: string;
  readonly key: string;
  readonly retryAfterMs?: number;
  /** The value of the limit, unless it is in the account's quota. */
  readonly limit?: number | undefined;
}

export interface ChargeContext extends ReplyContext {
  readonly accounts: Accounts;
}

export interface QuotaContext extends ChargeContext {
  readonly command: Command;
  readonly outcome: Outcome;
  readonly open: PendingBatch;
  readonly pending: PendingBatches;
  readonly watches: { readonly count: number };
}

/** Returns the log index up to which no admitted operation is in flight. */
export function settledIndex({ pending, open, appliedIndex }: QuotaContext): number {
  // Operations that were refused after their admission are in no entry.
  return pending.operations + open.count === 0 ? Number.POSITIVE_INFINITY : appliedIndex;
}
