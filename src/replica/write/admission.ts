/**
 * Admits an operation to the open batch, or rejects it. Its bytes are validated in place and copied
 * once; that copy is both the log value and the replication payload.
 * This is the general path, and admit-run.ts is the fast one.
 */

import { US_PER_MS } from '../../collections/units.js';
import { type Command, OPERATION_VERSION } from '../../core/locks/command.js';
import { fieldAbove } from '../../core/locks/feature-levels.js';
import { Role } from '../../core/raft/effects.js';
import { CommandKind, commandRow } from '../../schema/commands.js';
import type { CommandRow } from '../../schema/define.js';
import { ErrorCode, OutcomeCode } from '../../schema/errors.js';
import { ErrorReason } from '../../schema/reasons.js';
import { decodeOperation } from '../../wire/client/operation.js';
import { isPrintable } from '../../wire/msgpack/utf8.js';
import { mayRunCommand, replyDenied } from '../access/authorize.js';
import { unsafeChange } from '../access/safe-changes.js';
import { isServing } from '../base/context.js';
import { closeIfFull } from '../batches/batching.js';
import { replyFault } from '../connections/bad-request.js';
import type { Connection } from '../connections/connection.js';
import { replyNotLeader, replyOutcome, replyRefusal } from '../connections/replies.js';
import { CONNECTION_WAITS_MAX } from '../limits.js';
import { describeLevel, refuseCommand } from '../members/feature-level.js';
import { RETRY_LIMIT_MS, refuseOverRate } from '../quotas/node-quotas.js';
import { isDecided, tryCharge } from '../quotas/operation-quotas.js';
import { isAfterRestore, refuseAfterRestore } from './after-restore.js';
import type { AdmissionContext } from './context.js';
import { makeRoomForToken } from './expired-tokens.js';
import { chargeThrottle, isOverThrottle, isShed } from './overload.js';
import { addSender } from './sender.js';
import { refuseInShard } from './shard-admission.js';

/** The retry delay when there is no leader, or the leader is not ready yet. */
const RETRY_SOON_MS = 20;
const RETRY_OVERLOADED_MS = 50;
/** Disk space is freed by an operator or a snapshot, so an earlier retry is pointless. */
const RETRY_NO_SPACE_MS = 1_000;

/** Admits or rejects the frame reader's current request. */
export function admitOperation(
  state: AdmissionContext,
  connection: Connection,
  bytes: Uint8Array,
  nowUs: number,
): void {
  const { frame, command } = state;
  const { correlation, operationStart: start, operationEnd: end } = frame;
  const fault = frame.isOrdinary ? 0 : decodeOperation(bytes, start, end, command);
  if (fault !== 0) {
    replyFault(state, connection, bytes, fault);
    return;
  }
  command.principal = connection.principal;
  if (!isServing(state)) {
    refuseNotServing(state, connection, correlation);
    return;
  }
  const row = commandRow(command.kind) as CommandRow;
  if (!isAllowed(state, connection, correlation, row)) return;
  if (command.hasOptions && refuseAboveLevel(state, connection, correlation, row)) return;
  if (isAfterRestore(state) && refuseAfterRestore(state, connection, correlation)) return;
  const { writer, open } = state;
  const isHigh = row.priority === 'high';
  const hasAccounts = connection.accounts.length > 0;
  if (hasAccounts && refuseOverRate(state, connection, correlation, isHigh, nowUs)) return;
  const isBehind = isShed(state, connection, isHigh);
  if (isBehind) state.counters.shed_operations += 1;
  const isThrottled = state.throttle.lag > 0;
  if (isBehind || (isThrottled && isOverThrottle(state, connection, row, nowUs))) {
    replyRefusal(state, connection, correlation, ErrorCode.Overloaded, null, RETRY_OVERLOADED_MS);
    return;
  }
  if (state.freeSpace.isShort && row.addsState && !isDecided(state, command)) {
    replyRefusal(state, connection, correlation, ErrorCode.NoSpace, null, RETRY_NO_SPACE_MS);
    return;
  }
  if (state.machine.shards.isSharded && refuseInShard(state, connection, correlation, row)) return;
  if (!tryCharge(state, connection, correlation, row)) return;
  if (isThrottled) chargeThrottle(state, connection, row, nowUs);
  if (command.kind === CommandKind.TokenAdd) makeRoomForToken(state);
  if (row.isAdmin) addSender(state, connection, row);
  writer.addOperation(connection.principal, OPERATION_VERSION, bytes, start, end);
  open.add(connection, correlation, nowUs + frame.deadlineMs * US_PER_MS);
  closeIfFull(state);
}

/** Rejects a command or a field above the feature level: once logged, no node could skip it. */
function refuseAboveLevel(
  state: AdmissionContext,
  connection: Connection,
  correlation: number,
  row: CommandRow,
): boolean {
  const reason = ErrorReason.FeatureLevel;
  const refusal = refuseCommand(state, row.number, row.name);
  if (refusal !== null) {
    replyRefusal(state, connection, correlation, refusal.code, refusal.text, -1, null, reason);
    return true;
  }
  const field = fieldAbove(state.machine.featureLevel, state.command);
  if (field === null) return false;
  const text = describeLevel(state, field.name, field.level);
  const code = ErrorCode.UnsupportedVersion;
  replyRefusal(state, connection, correlation, code, text, -1, field.name, reason);
  return true;
}

/** Rejects an operation that this node cannot serve, with the reason and the leader if known. */
function refuseNotServing(
  state: AdmissionContext,
  connection: Connection,
  correlation: number,
): void {
  const { raft } = state;
  if (state.isShuttingDown) {
    replyRefusal(state, connection, correlation, ErrorCode.ShuttingDown);
  } else if (raft.role === Role.Follower && raft.leaderId !== 0) {
    replyNotLeader(state, connection, correlation);
  } else {
    replyRefusal(state, connection, correlation, ErrorCode.NoQuorum, null, RETRY_SOON_MS);
  }
}

/** An owner is shown in replies and events as text. */
function hasPrintableOwner({ bytes, ownerOffset, ownerBytes }: Command): boolean {
  return ownerOffset < 0 || isPrintable(bytes, ownerOffset, ownerOffset + ownerBytes);
}

/** The checks that need only the applied state. Replies and returns false if one fails. */
function isAllowed(
  state: AdmissionContext,
  connection: Connection,
  correlation: number,
  row: CommandRow,
): boolean {
  const { command, machine, outcome } = state;
  if (!mayRunCommand(state, connection, row, command)) {
    const { bytes, nameOffset: at, nameBytes } = command;
    replyDenied(state, connection, correlation, row, bytes.subarray(at, at + nameBytes));
    return false;
  }
  const unsafe = row.isAdmin && !isDecided(state, command) ? unsafeChange(state, command) : null;
  if (unsafe !== null) {
    const [field, text, reason] = unsafe;
    replyRefusal(state, connection, correlation, OutcomeCode.BadRequest, text, -1, field, reason);
    return false;
  }
  if (!hasPrintableOwner(command)) {
    const message = 'owner must be UTF-8 without control characters';
    replyRefusal(state, connection, correlation, OutcomeCode.BadRequest, message, -1, 'owner');
    return false;
  }
  if (command.waitMs > 0 && connection.waiting >= CONNECTION_WAITS_MAX) {
    replyRefusal(state, connection, correlation, OutcomeCode.Limit, null, RETRY_LIMIT_MS, 'waits');
    return false;
  }
  // A take-over proves itself with the secret, and its retry may outlast the old session.
  if (!command.hasSession || command.kind === CommandKind.SessionTakeOver) return true;
  const slot = machine.sessionSlot(
    command.session0,
    command.session1,
    command.session2,
    command.session3,
  );
  if (slot < 0 || !machine.mayUseSession(slot, command.principal)) {
    // The session has ended, never existed or is another's: every entry of earlier terms is
    // applied, and a client learns a session id only from an applied entry.
    outcome.reset();
    outcome.kind = command.kind;
    outcome.code = OutcomeCode.SessionExpired;
    outcome.entryTime = machine.now;
    replyOutcome(state, connection, correlation, outcome);
    return false;
  }
  const number = machine.sessionNumberAt(slot);
  if (state.attachments.isAttached(slot, number, connection)) return true;
  const message = 'attach the session to this connection first';
  replyRefusal(state, connection, correlation, OutcomeCode.Forbidden, message);
  return false;
}
