/** Callers that take overlapping groups of locks, some one after the other and some as a set. */
import type { Caller } from './caller.js';
import { updateGuarded } from './guarded-work.js';
import { acquireInOrder, plainAttempt, release, take } from './lock-workload.js';
import { ORDERED_PREFIX, pick } from './plan.js';

const LOCKS = ['a', 'b', 'c'].map((name) => `${ORDERED_PREFIX}${name}`);

function drawNames({ world }: Caller): string[] {
  const omitted = world.chance(0.85) ? pick(world, LOCKS) : undefined;
  return LOCKS.filter((name) => name !== omitted);
}

/** With a maximum hold, the first lock is often lost during the wait for the next. */
export function takeInOrder(caller: Caller): Promise<void> {
  const mayEnd = caller.world.chance(0.2);
  const names = drawNames(caller);
  const attempt = plainAttempt(caller, names[0] as string, mayEnd ? { holdMsMax: 250 } : {});
  return acquireInOrder(caller, attempt, names, 4_000);
}

export async function holdSet(caller: Caller): Promise<void> {
  const { world } = caller;
  const names = drawNames(caller).slice(world.chance(0.2) ? 1 : 0);
  const attempt = { ...plainAttempt(caller, names[0] as string), names };
  const lease = await take(caller, attempt);
  if (lease === undefined) return;
  await updateGuarded(caller, lease, pick(world, [5, 5, 5, 30, 30, 30, 30, 300]));
  await release(caller, attempt, lease);
}
