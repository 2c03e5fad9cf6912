/** Callers that follow the advice of the guide after a call has failed. */
import type { Caller } from './caller.js';
import { readGuarded, updateGuarded, writeGuarded } from './guarded-work.js';
import {
  type Attempt,
  acquireAndRelease,
  plainAttempt,
  release,
  take,
  useSession,
  withLock,
} from './lock-workload.js';
import { CONTENDED_LOCK, pick } from './plan.js';
import { convert } from './primitive-workload.js';

/**
 * Lets about `forMs` pass, at whose end an acquire that has waited is granted. Such a grant takes
 * its safe deadline from whichever request was answered last. `meanwhile` begins just before.
 */
async function beforeGrant(
  caller: Caller,
  forMs: number,
  meanwhile: () => Promise<unknown>,
): Promise<void> {
  const { world, process, scene } = caller;
  const first = plainAttempt(caller, undefined, { holdMsMin: forMs });
  const lease = await take(caller, first);
  const roundTripMs = Math.ceil(scene.plan.delayUs[1] / 500);
  await Promise.all([
    lease && release(caller, first, lease),
    withLock(caller, plainAttempt(caller, first.name), (next) => updateGuarded(caller, next, 0)),
    process.sleep(forMs - world.between(0, roundTripMs)).then(meanwhile),
  ]);
}

/** After UNKNOWN_OUTCOME of a conversion, calls either of the two again, often much later. */
export async function settleConversions(caller: Caller): Promise<void> {
  const { world, scene } = caller;
  const mode = world.chance(0.3) ? 'shared' : 'exclusive';
  const attempt = plainAttempt(caller, world.chance(0.5) ? caller.sharedLock() : undefined, {
    mode,
  });
  const lease = await take(caller, attempt);
  if (lease === undefined) return;
  // A reader that joins after a downgrade makes the next upgrade fail.
  const reader = plainAttempt(caller, attempt.name, { mode: 'shared' });
  const joined = world.chance(0.5) ? acquireAndRelease(caller, reader) : undefined;
  for (let rounds = world.between(1, 2); rounds > 0; rounds -= 1) {
    const hastyMs = world.between(1, Math.ceil(scene.plan.delayUs[1] / 1_000));
    const first = lease.mode === 'shared' ? 'upgrade' : 'downgrade';
    if ((await convert(caller, attempt, lease, first, hastyMs)) !== 'UNKNOWN_OUTCOME') continue;
    const settle = (): Promise<string> =>
      convert(caller, attempt, lease, world.chance(0.7) ? 'upgrade' : 'downgrade');
    await (world.chance(0.3) ? settle() : beforeGrant(caller, pick(world, [150, 400]), settle));
  }
  await updateGuarded(caller, lease, world.between(0, 50));
  await release(caller, attempt, lease);
  await joined;
}

/** Ends up exclusive, with a reader waiting, for as long as a late downgrade could take. */
export async function convertBackAndForth(caller: Caller): Promise<void> {
  const attempt = plainAttempt(caller);
  const lease = await take(caller, attempt);
  if (lease === undefined) return;
  await convert(caller, attempt, lease, 'downgrade');
  await convert(caller, attempt, lease, 'upgrade');
  const reader = plainAttempt(caller, attempt.name, { mode: 'shared' });
  const joined = acquireAndRelease(caller, reader);
  await updateGuarded(caller, lease, caller.world.between(500, 2_200));
  await release(caller, attempt, lease);
  await joined;
}

/** Reads, upgrades and writes. After LOCK_BUSY it releases, acquires exclusively and rereads. */
export async function readThenWrite(caller: Caller): Promise<void> {
  const { world, process } = caller;
  const attempt = plainAttempt(caller, CONTENDED_LOCK, { mode: 'shared' });
  const lease = await take(caller, attempt);
  if (lease === undefined) return;
  const reading = await readGuarded(caller, lease);
  await process.sleep(world.between(0, 200));
  const code = await convert(caller, attempt, lease, 'upgrade');
  if (code === 'OK') await writeGuarded(caller, lease, reading);
  await release(caller, attempt, lease);
  if (code !== 'LOCK_BUSY') return;
  await withLock(caller, plainAttempt(caller, attempt.name), (own) =>
    updateGuarded(caller, own, 5),
  );
}

/** An owner that is refused with DEADLOCK releases what it holds and starts again. */
export async function restartAfterDeadlock(caller: Caller): Promise<void> {
  const owner = caller.newTag();
  const [first, second] = [caller.sharedLock(), caller.sharedLock()];
  const attemptOn = (name: string): Attempt => ({
    ...plainAttempt(caller, name, { owner, waitMs: 600 }),
    codes: ['DEADLOCK'],
  });
  for (let rounds = 3, code = 'DEADLOCK'; rounds > 0 && code === 'DEADLOCK'; rounds -= 1) {
    code = '';
    await withLock(caller, attemptOn(first), async (outer) => {
      await updateGuarded(caller, outer, caller.world.between(0, 100));
      if (second === first) return;
      code = await withLock(caller, attemptOn(second), (lease) => updateGuarded(caller, lease, 5));
    });
  }
}

/** Leases with limits, whose deadline is that of their session. It may be closed under them. */
export function holdInShortSession(caller: Caller): Promise<void> {
  const { world } = caller;
  return useSession(caller, (own) => ({
    ...plainAttempt(caller, world.chance(0.3) ? caller.sharedLock() : undefined, {
      session: own.session,
      ...(world.chance(0.7) && { holdMsMax: pick(world, [400, 2_000, 2_400]) }),
      ...(world.chance(0.5) && { lockDelayMs: pick(world, [50, 400]) }),
    }),
    own,
  }));
}
