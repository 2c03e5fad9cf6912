/** What an acquire is given, and how it reports its end. */

import type { OwnRequest } from '../connection/time-sample.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import type { OwnedLease } from '../lease/owned-lease.js';
import type { OwnerEntry } from '../lease/owners.js';
import type { AcquirePlan } from '../options.js';
import type { Resolver } from '../results.js';
import type { OwnSessions } from '../session/own-session.js';
import type { SessionParts } from '../shards/session-parts.js';
import type { Shard } from '../shards/shard.js';

/** A session that the caller opened, one for this lease alone, the client's shared one, or none. */
export type AskedSession = SessionParts | OwnSessions | 'shared' | 'none';

/** The client moves a wait from its shared session to one of its ShortSessions if it contends. */
export type SessionChoice = AskedSession | 'short';

/** A plan as it is sent. With an owner entry, its fields have that owner. */
export interface OwnedPlan extends AcquirePlan {
  readonly ownerEntry?: OwnerEntry;
  /** The previous hop of a free-form id. */
  readonly earlier?: Refused | undefined;
}

/** An attempt that ended in WRONG_SHARD or SHARD_MOVING, and may be followed by another. */
export interface Refused {
  readonly shard: Shard;
  readonly error: unknown;
  readonly ownRequest: OwnRequest | undefined;
  readonly waitMs: number;
  readonly hasWaited: boolean;
  /** A lost attempt may still be granted. Whoever gives the request up must cancel it. */
  readonly mayHaveEffect: boolean;
  cancel(): Promise<void>;
}

export interface AcquireResult extends Resolver<OwnedLease> {
  reject(error: unknown, refused?: Refused): void;
}

export function cancelled(plan: AcquirePlan, outcome: 'none' | 'unknown'): HoldfastError {
  const message = `the acquire of ${plan.name} was cancelled by its signal`;
  return new HoldfastError(ErrorCode.Cancelled, { message, outcome, cause: plan.signal?.reason });
}
