/** The wait of a reentrant acquire for its turn. It ends as a wait in the cluster's queue does. */
import { printableJson } from '../../views/shell-quote.js';
import { TURN_WARNING_MS } from '../bounds.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import type { OwnedLease } from '../lease/owned-lease.js';
import type { Turn } from '../lease/turns.js';
import type { AcquirePlan } from '../options.js';
import { Alarm } from '../time/alarm.js';
import { cancelled } from './acquire-plan.js';

const CAUSE = 'another reentrant call has not ended; to nest calls, use withLock or await using';

/** The leases whose long waits were reported. */
const warned = new WeakSet<OwnedLease>();

function busy({ name, waitMs }: AcquirePlan): HoldfastError {
  const code = waitMs === 0 ? ErrorCode.LockBusy : ErrorCode.WaitTimeout;
  const message = `${printableJson(name)} is still taken after ${waitMs} ms: ${CAUSE}`;
  return new HoldfastError(code, { message, outcome: 'none', details: { name } });
}

/** Warns once of a long wait. The cluster cannot see a deadlock between calls in one lease. */
function warn(lease: OwnedLease, { name }: AcquirePlan): void {
  if (warned.has(lease)) return;
  warned.add(lease);
  const what = `a reentrant acquire of ${printableJson(name)}`;
  const message = `${what} has waited ${TURN_WARNING_MS / 1_000} s: ${CAUSE}`;
  lease.shard.context.warn?.(message, 'HOLDFAST_KEPT_LOCK');
}

/** Rejects LOCK_BUSY, WAIT_TIMEOUT, CANCELLED, or with the reason why the lease has ended. */
export function awaitTurn(lease: OwnedLease, turn: Turn, plan: AcquirePlan): Promise<void> {
  if (plan.waitMs === 0) return Promise.reject(busy(plan));
  const { clock, alarms, aborts } = lease.shard.context;
  const { signal: ended } = lease.hold;
  const beganMs = clock.nowMs();
  return new Promise((resolve, reject) => {
    const end = (error?: unknown): void => {
      turn.onCome = undefined;
      alarm.cancel();
      for (const stop of watches) stop();
      if (error === undefined) resolve();
      else reject(error);
    };
    const alarm = new Alarm(alarms, () => {
      const waitedMs = clock.nowMs() - beganMs;
      if (waitedMs >= plan.waitMs) {
        end(busy(plan));
        return Number.POSITIVE_INFINITY;
      }
      if (waitedMs < TURN_WARNING_MS) return Math.min(plan.waitMs, TURN_WARNING_MS) - waitedMs;
      warn(lease, plan);
      return plan.waitMs - waitedMs;
    });
    const watches = [
      aborts.watch(plan.signal, () => end(cancelled(plan, 'none'))),
      aborts.watch(ended, () => end(ended.reason)),
    ];
    turn.onCome = end;
    alarm.wakeWithin(Math.min(plan.waitMs, TURN_WARNING_MS), beganMs);
    if (ended.aborted) end(ended.reason);
  });
}
