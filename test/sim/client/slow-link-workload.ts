/** Callers that mix long TTLs with ones that are hardly longer than the round trip. */
import type { Caller } from './caller.js';
import { updateGuarded } from './guarded-work.js';
import { plainAttempt, release, take } from './lock-workload.js';
import { LONG_LEASE_MS } from './plan.js';

async function holdFor(caller: Caller, ttlMs: number, workMs: number): Promise<void> {
  const session = caller.world.chance(0.2) ? { session: null } : {};
  const attempt = plainAttempt(caller, undefined, { ttlMs, deadlineMs: 10_000, ...session });
  const lease = await take(caller, attempt);
  if (lease === undefined) return;
  await updateGuarded(caller, lease, workMs);
  caller.forecast(lease);
  await release(caller, attempt, lease);
}

/** The work lasts longer than the TTL, so the lease depends on its renewals. */
export function holdLongLease(caller: Caller): Promise<void> {
  return holdFor(caller, LONG_LEASE_MS, LONG_LEASE_MS + caller.world.between(0, 500));
}

/** A third of its TTL, which is the time between two renewals, is less than a round trip. */
export function holdShortLease(caller: Caller): Promise<void> {
  const { world, scene } = caller;
  const roundTripMs = scene.plan.slowLinkUs / 500;
  const ttlMs = Math.ceil((roundTripMs * world.between(23, 29)) / 10);
  return holdFor(caller, ttlMs, world.between(0, 200));
}
