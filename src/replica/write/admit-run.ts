/**
 * The fast path of admission. It copies consecutive ordinary acquires and releases of one frame
 * into the open batch, and checks the bounds once for all of them (quotas/run-room.ts).
 *
 * Invariants:
 * - It admits only what the general path (admission.ts) would admit, and counts the same as in
 *   flight. It refuses nothing: it stops at the first request that it is not sure of.
 * - The caller's rights are checked for every request.
 * - A run lies within one batch, and is counted before anything else is admitted.
 */
import { assert } from '../../collections/assert.js';
import { US_PER_MS } from '../../collections/units.js';
import { OPERATION_VERSION } from '../../core/locks/command.js';
import { PENDING_REQUESTS_MAX } from '../../limits.js';
import { CommandKind, Commands } from '../../schema/commands.js';
import { mayRunCommand } from '../access/authorize.js';
import { isServing } from '../base/context.js';
import { closeIfFull } from '../batches/batching.js';
import type { Connection } from '../connections/connection.js';
import { BATCH_BYTES_MAX, BATCH_OPERATIONS_MAX, CONNECTION_WAITS_MAX } from '../limits.js';
import { chargeRates } from '../quotas/node-quotas.js';
import { boundsWaits, countByName } from '../quotas/operation-quotas.js';
import { chargeRun, needsWaitCheck, roomInQuotas } from '../quotas/run-room.js';
import { isAfterRestore } from './after-restore.js';
import type { AdmissionContext } from './context.js';
import { isPaused } from './shard-admission.js';

/**
 * Admits the frame's current request, which is ordinary, and those after it for as long as it can.
 * Returns true if the frame is then at a request that is left to the general path.
 */
export function admitRun(state: AdmissionContext, connection: Connection, nowUs: number): boolean {
  const { frame, command, writer, open } = state;
  const { principal } = connection;
  const room = roomFor(state, connection);
  const countsWaits = boundsWaits(state, connection);
  let hasRequest = true;
  let count = 0;
  let acquires = 0;
  let nameBytes = 0;
  while (hasRequest && frame.isOrdinary && count < room && writer.length < BATCH_BYTES_MAX) {
    const isAcquire = command.kind === CommandKind.Acquire;
    if (isAcquire && countsWaits && needsWaitCheck(state)) break;
    if (!tryPass(state, connection, nowUs)) break;
    if (isAcquire && countsWaits) countByName(state);
    const { operationStart: start, operationEnd: end } = frame;
    writer.addOperation(principal, OPERATION_VERSION, command.bytes, start, end);
    open.add(connection, frame.correlation, nowUs + frame.deadlineMs * US_PER_MS);
    count += 1;
    if (isAcquire) acquires += 1;
    nameBytes += command.nameBytes;
    hasRequest = frame.next(command);
  }
  if (count === 0) return true;
  assert(open === state.open && open.count <= BATCH_OPERATIONS_MAX, 'a run lies within one batch');
  connection.unanswered += count;
  state.runs.admitted += count;
  chargeRun(state, connection, count, acquires, nameBytes);
  closeIfFull(state);
  return hasRequest;
}

/** The number of ordinary operations that no bound could refuse. It may be too low, or negative. */
function roomFor(state: AdmissionContext, connection: Connection): number {
  if (!connection.hasHandshake || !isServing(state)) return 0;
  if (state.throttle.lag > 0 || state.freeSpace.isShort || isAfterRestore(state)) return 0;
  if (connection.waiting >= CONNECTION_WAITS_MAX) return 0;
  const undecided = state.pending.operations + state.open.count;
  const unshed = Math.min(PENDING_REQUESTS_MAX, state.shedder.limit) - undecided;
  const room = Math.min(unshed, BATCH_OPERATIONS_MAX - state.writer.count);
  return room < 1 ? 0 : Math.floor(Math.min(room, roomInQuotas(state, connection)));
}

/** The checks of a single request. Only the last one has an effect, and only if it passes. */
function tryPass(state: AdmissionContext, connection: Connection, nowUs: number): boolean {
  const { command, frame } = state;
  const isAcquire = command.kind === CommandKind.Acquire;
  const row = isAcquire ? Commands.Acquire : Commands.Release;
  if (frame.deadlineMs === 0) return false;
  if (!mayRunCommand(state, connection, row, command)) return false;
  if (isAcquire && !mayAcquire(state, connection)) return false;
  if (connection.accounts.length === 0) return true;
  return chargeRates(state, connection, row.priority === 'high', nowUs) === null;
}

function mayAcquire(state: AdmissionContext, connection: Connection): boolean {
  const { machine, command, attachments } = state;
  const { shards } = machine;
  if (shards.isSharded && (!shards.isAttached || isPaused(state))) return false;
  const { session0, session1, session2, session3 } = command;
  const slot = machine.sessionSlot(session0, session1, session2, session3);
  if (slot < 0 || !machine.mayUseSession(slot, connection.principal)) return false;
  return attachments.isAttached(slot, machine.sessionNumberAt(slot), connection);
}
