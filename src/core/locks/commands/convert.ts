/**
 * Upgrade and downgrade. A late duplicate of one would undo the other. The request id prevents that
 * while its result is kept, and the token for ever, because every upgrade replaces it. An upgrade
 * never waits, so two readers that both upgrade cannot deadlock.
 */
import { OutcomeCode } from '../../../schema/errors.js';
import { Mode } from '../../../schema/primitives.js';
import type { Command } from '../command.js';
import { answerKnown } from '../dedup/requests.js';
import { storeResult } from '../dedup/storing.js';
import { expireLockIfDue, handOver } from '../grants/hand-over.js';
import { delaysOf, holdersOf } from '../grants/holders.js';
import { downgrade, upgrade } from '../grants/lease-rules.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { NONE } from '../tables/table.js';
import { refuseBusy, showHolder } from './busy.js';
import type { Handler } from './handler.js';
import { answerEnded, findLive } from './lease.js';
import { enterSession } from './sessions.js';

type Conversion = (state: MachineState, lease: number, outcome: Outcome) => void;

function convertTo(mode: Mode, convert: Conversion): Handler {
  return (state: MachineState, command: Command, outcome: Outcome): void => {
    enterSession(state, command);
    if (answerKnown(state, command, outcome, expireLockIfDue)) return;
    const { leases } = state;
    const lease = findLive(state, command);
    if (lease === NONE) answerEnded(state, command, outcome);
    else if (leases.mode[lease] === Mode.Semaphore) {
      outcome.code = OutcomeCode.ModeMismatch;
      outcome.capacity = leases.capacity[lease] as number;
    } else if (leases.mode[lease] !== mode && isOutdated(state, command, lease)) {
      outcome.code = OutcomeCode.Conflict;
      showHolder(state, lease, outcome);
    } else {
      if (leases.mode[lease] !== mode) convert(state, lease, outcome);
      if (outcome.code === OutcomeCode.Ok) outcome.token = leases.token[lease] as number;
    }
    storeResult(state, command, outcome);
  };
}

function isOutdated({ leases }: MachineState, { token }: Command, lease: number): boolean {
  return token !== -1 && token !== leases.token[lease];
}

/** The oldest holder of the lock other than `lease`, else its oldest delay, else NONE. */
function otherClaim(state: MachineState, lock: number, lease: number): number {
  for (const holder of holdersOf(state, lock)) if (holder !== lease) return holder;
  return delaysOf(state, lock).next().value ?? NONE;
}

export const applyUpgrade = convertTo(Mode.Exclusive, (state, lease, outcome) => {
  const locks = state.leases.locksOf(lease);
  for (const lock of locks) expireLockIfDue(state, lock);
  const others = locks.map((lock) => otherClaim(state, lock, lease));
  const busyAt = others.findIndex((claim) => claim !== NONE);
  if (busyAt >= 0) refuseBusy(state, others[busyAt] as number, busyAt, outcome);
  else {
    outcome.revision = state.revision + 1;
    upgrade(state, lease);
  }
});

export const applyDowngrade = convertTo(Mode.Shared, (state, lease, outcome) => {
  outcome.revision = state.revision + 1;
  downgrade(state, lease);
  handOver(state);
});
