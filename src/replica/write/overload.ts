/**
 * Decides which operations an overloaded leader refuses. Commands of high priority have a reserve,
 * and so has a tenant that asks for little, because it is not the cause.
 */
import { PENDING_REQUESTS_MAX, PENDING_RESERVE } from '../../limits.js';
import { CommandKind } from '../../schema/commands.js';
import type { CommandRow } from '../../schema/define.js';
import { isLogBehind } from '../batches/batching.js';
import type { Account } from '../connections/account.js';
import type { Connection } from '../connections/connection.js';
import { Tally } from '../connections/in-flight.js';
import { BATCH_BYTES_MAX, BATCH_OPERATIONS_MAX, LIGHT_TENANT_SHARE } from '../limits.js';
import { settledIndex } from '../quotas/context.js';
import type { AdmissionContext } from './context.js';

/**
 * While the log is behind, renewals and releases may grow a batch to this multiple of its limits.
 */
const BATCH_RESERVE_SHARE = 1.5;

function tenantOf({ accounts }: Connection): Account | undefined {
  return accounts.find(({ hasShare }) => hasShare);
}

function isLight(state: AdmissionContext, connection: Connection): boolean {
  const inFlight = tenantOf(connection)?.inFlight;
  if (inFlight === undefined) return false;
  inFlight.settle(settledIndex(state));
  return inFlight.count(Tally.Operations) < state.shedder.limit * LIGHT_TENANT_SHARE;
}

/** True if the operation must be refused because commits are behind. */
export function isShed(state: AdmissionContext, connection: Connection, isHigh: boolean): boolean {
  const { writer, open, pending } = state;
  const undecided = pending.operations + open.count;
  if (undecided >= PENDING_REQUESTS_MAX + (isHigh ? PENDING_RESERVE : 0)) return true;
  if (undecided >= state.shedder.limit && !isHigh && !isLight(state, connection)) return true;
  const share = isHigh ? BATCH_RESERVE_SHARE : 1;
  const isBatchFull =
    writer.count >= BATCH_OPERATIONS_MAX * share || writer.length >= BATCH_BYTES_MAX * share;
  return isBatchFull && isLogBehind(state);
}

function isNewWork({ priority, isAdmin }: CommandRow): boolean {
  return priority !== 'high' && !isAdmin;
}

/** While compaction lags: true if the operation must be refused. */
export function isOverThrottle(
  { throttle, counters }: AdmissionContext,
  connection: Connection,
  row: CommandRow,
  nowUs: number,
): boolean {
  if (!isNewWork(row)) return false;
  counters.throttled_operations += 1;
  return !throttle.admits(tenantOf(connection)?.key, nowUs);
}

/** While compaction lags: accounts for an operation that is going into the log. */
export function chargeThrottle(
  { throttle, frame, command }: AdmissionContext,
  connection: Connection,
  row: CommandRow,
  nowUs: number,
): void {
  const bytes = frame.operationEnd - frame.operationStart;
  if (isNewWork(row)) throttle.charge(tenantOf(connection)?.key, bytes, nowUs);
  if (command.kind === CommandKind.Renew || command.kind === CommandKind.SessionRenew) {
    throttle.hasRenewal = true;
  }
}
