/** A reentrant acquire that enters a lease: its handle, and its turn among concurrent calls. */
import { Handle } from '../lease/handle.js';
import type { Enclosing } from '../lease/reentrancy.js';
import type { Turn } from '../lease/turns.js';
import type { AcquirePlan } from '../options.js';
import { checkReentry } from './reentry-checks.js';
import { awaitTurn } from './turn-wait.js';

/** The handle keeps the lease while it waits, even if the enclosing withLock ends meanwhile. */
export interface Entry {
  readonly handle: Handle;
  readonly turn: Turn;
}

/** Throws the reason why `plan` cannot enter. */
export function enter({ block, parent }: Enclosing, plan: AcquirePlan): Entry {
  const { ownedLease } = block;
  checkReentry(ownedLease.shard.context, ownedLease, plan);
  // Readers can upgrade without a turn, so in a shared lease only a withLock counts as the parent.
  const awaiting = ownedLease.keptOptions.mode === 'shared' ? block : parent;
  const handle = new Handle(ownedLease, plan.keptOptions.mode === 'exclusive', awaiting);
  return { handle, turn: handle.takeTurn(plan.keptOptions, parent) };
}

/** Calls `use` in the caller's async context, and at once if no other call is in the way. */
export function inTurn(
  { handle, turn }: Entry,
  plan: AcquirePlan,
  use: (handle: Handle) => void,
  reject: (error: unknown) => void,
): void {
  if (!turn.isWaiting) {
    use(handle);
    return;
  }
  const { ownedLease } = handle;
  const giveUp = (error: unknown): void => {
    ownedLease.releaseHandle(handle, plan.deadlineMs);
    reject(error);
  };
  const useIfAllowed = (): void => {
    checkReentry(ownedLease.shard.context, ownedLease, plan);
    use(handle);
  };
  awaitTurn(ownedLease, turn, plan).then(useIfAllowed).catch(giveUp);
}
