/** Callers whose leases end before their work does. */
import type { Caller } from './caller.js';
import { readGuarded, updateGuarded } from './guarded-work.js';
import { plainAttempt, release, take, withLock } from './lock-workload.js';
import { CONTENDED_LOCK, pick } from './plan.js';
import { forceRelease } from './read-workload.js';

/** Writes after its maximum hold, when the next holders may have read. */
export async function overstay(caller: Caller): Promise<void> {
  const attempt = plainAttempt(caller, CONTENDED_LOCK, { holdMsMax: 150 });
  const lease = await take(caller, attempt);
  if (lease === undefined) return;
  await updateGuarded(caller, lease, caller.world.between(100, 350));
  await release(caller, attempt, lease);
}

/** An operator ends the lease, often so late that only its release learns of it. */
export function forceDuringWork(caller: Caller): Promise<unknown> {
  const { world } = caller;
  const attempt = plainAttempt(caller, undefined, world.chance(0.3) ? { lockDelayMs: 400 } : {});
  return withLock(caller, attempt, async (lease) => {
    const workMs = world.between(0, 100);
    await Promise.all([updateGuarded(caller, lease, workMs), forceRelease(caller, attempt.name)]);
  });
}

/** Holds a lock with a lock delay, long enough for a fault to end it, and may give up its work. */
export async function abandonWork(caller: Caller): Promise<void> {
  const { world, process } = caller;
  const attempt = plainAttempt(caller, undefined, {
    ttlMs: pick(world, [600, 1_000]),
    lockDelayMs: pick(world, [50, 400, 3_000]),
    ...(world.chance(0.3) && { session: null }),
  });
  const lease = await take(caller, attempt);
  if (lease === undefined) return;
  await readGuarded(caller, lease);
  await process.sleep(pick(world, [10, 300, 1_500]));
  await release(caller, attempt, lease, world.chance(0.5));
}
