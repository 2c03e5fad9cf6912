/** Gives back a grant that the caller of an acquire will never see. */

import type { Grant } from '../connection/reply.js';
import { HoldfastError } from '../errors.js';
import type { LeaseRef } from '../lease/releases.js';
import type { Shard } from '../shards/shard.js';
import type { OwnedPlan } from './acquire-plan.js';

export function leaseRefOf(plan: OwnedPlan, { leaseId }: Grant): LeaseRef {
  const { requestId, ownerEntry, keptOptions } = plan;
  // Nobody has worked under this grant, unless an earlier call with the same requestId had it.
  const isReplayable = requestId !== null;
  const owedDelayMs = isReplayable ? keptOptions.lockDelayMs : 0;
  const waivesHold = !isReplayable && keptOptions.holdMsMin > 0;
  return { leaseId, isReplayable, ownerEntry, owedDelayMs, waivesHold };
}

/** Gives back a grant in the background, unless a retry under the same request id holds it. */
export function enqueueRelease({ releases }: Shard, lease: LeaseRef): void {
  if (!releases.isInUse(lease)) releases.enqueue(lease);
}

/** Releases the grant within `deadlineMs`, and rejects with `reason`, extended by the grant. */
export async function giveBack(
  { context, releases }: Shard,
  plan: OwnedPlan,
  grant: Grant,
  reason: HoldfastError,
  deadlineMs: number,
  reject: (error: HoldfastError) => void,
): Promise<void> {
  const { token, revision } = grant;
  context.counters.grantsReturned += 1;
  const lease = leaseRefOf(plan, grant);
  const isInUse = releases.isInUse(lease);
  const fate = isInUse ? 'an earlier call with this requestId holds it' : 'was given back';
  const error = new HoldfastError(reason.number, {
    message: `${reason.message}; it had been granted and ${fate}`,
    outcome: 'applied',
    details: { ...reason.details, granted: { token, revision } },
    cause: reason.cause,
  });
  try {
    if (!isInUse) await releases.release(lease, deadlineMs).promise;
  } catch (failure) {
    error.suppressed.push(failure);
  }
  reject(error);
}
