/** Callers that enter a lock again: in concurrent branches, too late, or with further options. */
import type { Lease } from '../../../src/client/lease/lease.js';
import type { AcquireOptions } from '../../../src/client/options.js';
import type { Caller } from './caller.js';
import { readGuarded, updateGuarded, writeGuarded } from './guarded-work.js';
import { type Attempt, plainAttempt, withLock } from './lock-workload.js';
import { pick } from './plan.js';
import { convert } from './primitive-workload.js';

function drawOuter(caller: Caller, options: AcquireOptions): Attempt {
  return plainAttempt(caller, caller.world.chance(0.3) ? caller.sharedLock() : undefined, options);
}

function innerOf(caller: Caller, outer: Attempt, options: AcquireOptions): Attempt {
  return { ...plainAttempt(caller, outer.name, { ...options, reentrant: true }), outer };
}

/** Concurrent readers inside one withLock. Each writes if its own upgrade succeeds. */
export async function branchAndUpgrade(caller: Caller): Promise<void> {
  const { world, process } = caller;
  const outer = drawOuter(caller, { mode: 'shared' });
  const branch = async (): Promise<void> => {
    if (world.chance(0.3)) await process.sleep(world.between(0, 30));
    const inner = innerOf(caller, outer, { mode: 'shared' });
    await withLock(caller, inner, async (lease) => {
      const reading = await readGuarded(caller, lease);
      await process.sleep(pick(world, [0, 1, 20]));
      if (world.chance(0.75) && (await convert(caller, inner, lease, 'upgrade')) === 'OK') {
        await writeGuarded(caller, lease, reading);
      }
      if (world.chance(0.6)) await convert(caller, inner, lease, 'downgrade');
    });
  };
  await withLock(caller, outer, async () => {
    await Promise.all(Array.from({ length: world.between(2, 3) }, branch));
  });
}

/** Starts a timer inside withLock, whose overlapping ticks go on after the work has ended. */
export async function outliveContext(caller: Caller): Promise<void> {
  const { world, process } = caller;
  const outer = drawOuter(caller, {});
  const ticks: Promise<unknown>[] = [];
  let hasEnded = false;
  const tick = async (held: Lease, afterMs: number): Promise<void> => {
    await process.sleep(afterMs);
    const isLate = hasEnded;
    await withLock(caller, innerOf(caller, outer, {}), async (lease) => {
      if (lease.leaseId === held.leaseId) caller.claim(lease, { kind: 'reentry', isLate });
      await updateGuarded(caller, lease, 60);
    });
  };
  await withLock(caller, outer, async (lease) => {
    for (let count = 0; count < 4; count += 1) ticks.push(tick(lease, 25 * count));
    await process.sleep(world.between(0, 40));
  });
  hasEnded = true;
  await Promise.all(ticks);
}

function drawOptions({ world }: Caller): AcquireOptions {
  return {
    ...(world.chance(0.3) && { holdMsMin: pick(world, [30, 100]) }),
    ...(world.chance(0.3) && { holdMsMax: pick(world, [900, 2_000]) }),
    ...(world.chance(0.3) && { lockDelayMs: pick(world, [50, 400]) }),
  };
}

/** A reentrant acquire with options, a condition or a signal of its own. */
export async function enterWithOptions(caller: Caller): Promise<void> {
  const { world } = caller;
  const outer = drawOuter(caller, drawOptions(caller));
  await withLock(caller, outer, async (held) => {
    const isAborted = world.chance(0.2);
    const expectedRevision = world.chance(0.3) ? held.revision - world.between(0, 1) : undefined;
    const inner = innerOf(caller, outer, {
      ...drawOptions(caller),
      ...(isAborted && { signal: AbortSignal.abort() }),
      ...(expectedRevision !== undefined && { expectedRevision, waitMs: 0 }),
    });
    await withLock(caller, { ...inner, codes: ['CONFLICT'] }, (lease) => {
      caller.claim(lease, { kind: 'reentry', isAborted, expectedRevision });
      return updateGuarded(caller, lease, 5);
    });
  });
}
