/**
 * Handles requests that bypass the log: answers handshakes and status at once, and passes on reads
 * that need a read point.
 */

import { assert } from '../../collections/assert.js';
import type { QueryCommands } from '../../schema/commands.js';
import { CommandKind, commandRow } from '../../schema/commands.js';
import type { CommandRow } from '../../schema/define.js';
import { ErrorCode, OutcomeCode } from '../../schema/errors.js';
import { ErrorReason } from '../../schema/reasons.js';
import { VERB_ROWS } from '../../schema/verbs.js';
import { isReplicated } from '../../wire/client/inventory.js';
import { decodeQuery, Query } from '../../wire/client/query.js';
import { encodePong } from '../../wire/client/query-reply.js';
import { attemptOf, mayRunQuery, note, replyDenied, rightsOf } from '../access/authorize.js';
import { completeCount } from '../access/review.js';
import { unsafeMember } from '../access/safe-changes.js';
import { isGateway } from '../connections/attachments.js';
import { replyFault } from '../connections/bad-request.js';
import type { Connection, PendingRead } from '../connections/connection.js';
import { finishReply, replyNotLeader, replyRefusal } from '../connections/replies.js';
import { admitUnwatch, admitWatch } from '../events/watch-admission.js';
import { handleHello } from '../handshake/hello.js';
import { admitRelay } from '../handshake/relays.js';
import { OPERATOR_READS_RESERVE, PENDING_READS_MAX } from '../limits.js';
import { changeMembers } from '../members/change-members.js';
import { refuseOverRate, replyLimit } from '../quotas/node-quotas.js';
import { isOperating, precedesChange } from '../quotas/operator-reserve.js';
import { admitAudit } from '../read/audit.js';
import { tryConfirm } from '../read/confirm.js';
import { admitHistory } from '../read/history.js';
import { answerReport } from '../read/node-report.js';
import { answerClients } from '../read/session-clients.js';
import { answerExchange } from '../sync/sync-answers.js';
import type { DispatchContext } from './context.js';

const RETRY_OVERLOADED_MS = 50;

/** Answers or enqueues the frame reader's current request. */
export function admitQuery(
  state: DispatchContext,
  connection: Connection,
  correlation: number,
  bytes: Uint8Array,
  deadlineUs: number,
): void {
  const { frame } = state;
  const query = new Query();
  const fault = decodeQuery(bytes, frame.operationStart, frame.operationEnd, query);
  if (fault !== 0) {
    replyFault(state, connection, bytes, fault);
    return;
  }
  const row = commandRow(query.command) as CommandRow;
  const isHigh =
    row.verb === 'self' || row.verb === 'members' || isOperating(row, connection.identity);
  const nowUs = state.options.clock.nowUs();
  // Ping and Members are free: clients probe a silent node with them, and need their rate to renew.
  const isFree = query.command === CommandKind.Ping || query.command === CommandKind.Members;
  if (!isFree && refuseOverRate(state, connection, correlation, isHigh, nowUs)) return;
  runQuery(state, { connection, correlation, query, deadlineUs });
}

/** Judges a waiting change of the membership again. Its caller may have left, or lost its right. */
export function resumeChange(state: DispatchContext): void {
  const waited = state.waitingChange;
  if (waited === null) return;
  state.waitingChange = null;
  const { connection, correlation, query } = waited.caller;
  const row = commandRow(query.command) as CommandRow;
  if (connection.closed) return;
  if (mayRunQuery(state, connection, row, query)) changeMembers(state, waited.caller, waited);
  else replyDenied(state, connection, correlation, row, query.name);
}

/** Authorizes a query and passes it to its handler. */
export function runQuery(state: DispatchContext, read: PendingRead): void {
  const { connection, correlation, query } = read;
  const row = commandRow(query.command) as CommandRow;
  if (!mayRunQuery(state, connection, row, query)) {
    if (!tryConfirm(state, read)) replyDenied(state, connection, correlation, row, query.name);
    return;
  }
  // A membership change has an event of its own.
  const isAudited = VERB_ROWS[row.verb].isPrivileged === true && row.number !== CommandKind.Member;
  if (isAudited) note(state, attemptOf(connection, row, query.name), OutcomeCode.Ok);
  HANDLERS[query.command]?.(state, read);
}

type Handler = (state: DispatchContext, read: PendingRead) => void;

/** The type requires a handler for every query. read-rounds.ts serves enqueued reads. */
const HANDLERS_BY_NAME: Record<keyof QueryCommands, Handler> = {
  Hello: handleHello,
  Ping: ping,
  Relay: admitRelay,
  Transfer: transfer,
  Abandon: abandon,
  Watch: (state, read) => {
    completeCount(state, read.connection, 'watches');
    admitWatch(state, read, rightsOf(state, read.connection));
  },
  Unwatch: admitUnwatch,
  Audit: (state, { connection, correlation, query, deadlineUs }) =>
    admitAudit(state, connection, correlation, query, deadlineUs),
  Member: (state, read) => {
    const { connection, correlation, query } = read;
    assert(query.member !== null, 'queries: a member query is decoded whole');
    const unsafe = unsafeMember(state, query.member);
    if (unsafe === null) changeMembers(state, read);
    else replyRefusal(state, connection, correlation, OutcomeCode.BadRequest, unsafe, -1, 'peer');
  },
  NodeReport: answerReport,
  Clients: answerClients,
  Search: enqueueRead,
  Members: enqueueRead,
  SessionAttach: enqueueRead,
  Get: enqueueRead,
  List: enqueueRead,
  Lookup: enqueueRead,
  Check: enqueueRead,
  Status: enqueueRead,
  Explain: enqueueRead,
  Inventory: enqueueRead,
  WhoAmI: enqueueRead,
  AuthStatus: enqueueRead,
  Principals: enqueueRead,
  Roles: enqueueRead,
  Quotas: enqueueRead,
  SettingsGet: enqueueRead,
  SessionLeases: enqueueRead,
  Policies: enqueueRead,
  Issuers: enqueueRead,
  Bindings: enqueueRead,
  ShardMap: enqueueRead,
  ShardStatus: enqueueRead,
  ShardConfig: enqueueRead,
  ShardSyncStatus: enqueueRead,
  ShardExchange: answerExchange,
  Top: enqueueRead,
  DisabledNames: enqueueRead,
  Usage: enqueueRead,
  // History is served without a leader too. The answer then says where this node's log ends.
  History: (state, read) =>
    state.raft.leaderId === 0 ? admitHistory(state, read, false) : enqueueRead(state, read),
};

const HANDLERS: (Handler | undefined)[] = [];
for (const [key, handler] of Object.entries(HANDLERS_BY_NAME)) {
  HANDLERS[CommandKind[key as keyof QueryCommands]] = handler;
}

function replyOk(state: DispatchContext, { connection, correlation }: PendingRead): void {
  encodePong(connection.beginItem(), correlation, state.machine.now);
  finishReply(state, connection);
}

function ping(state: DispatchContext, read: PendingRead): void {
  const { connection, query } = read;
  if (query.httpCaller >= 0 && isGateway(connection)) connection.httpCaller = query.httpCaller;
  replyOk(state, read);
}

/** True for queries that can be answered from any local state. */
function needsNoReadPoint(query: Query): boolean {
  const { command: kind, inventory } = query;
  // A dashboard needs these also when there is no quorum.
  if (kind === CommandKind.WhoAmI || kind === CommandKind.Search) return true;
  if (inventory !== null) return !isReplicated(inventory.kind);
  return query.stale || kind === CommandKind.Status || kind === CommandKind.Members;
}

function enqueueRead(state: DispatchContext, read: PendingRead): void {
  const { connection, correlation, query } = read;
  const { reads } = state;
  const isReserved = precedesChange(query.command, connection.identity);
  if (reads.count >= PENDING_READS_MAX + (isReserved ? OPERATOR_READS_RESERVE : 0)) {
    replyRefusal(state, connection, correlation, ErrorCode.Overloaded, null, RETRY_OVERLOADED_MS);
    return;
  }
  const full = isReserved ? null : reads.shares.tryTake(connection, reads.count, state.nowUs);
  if (full !== null) replyLimit(state, connection, correlation, { field: 'reads', key: full.key });
  else if (read.isConfirming === true) reads.addReady({ ...read, isConfirming: false });
  else if (needsNoReadPoint(query)) reads.addReady(read);
  else reads.gathered.push(read);
}

function transfer(state: DispatchContext, read: PendingRead): void {
  const { connection, correlation } = read;
  const { nodeId } = read.query;
  const { raft, options } = state;
  if (!raft.members.voters.includes(nodeId)) {
    const code = OutcomeCode.BadRequest;
    const message = `node_id is ${nodeId}; it must be a voter: ${raft.members.voters.join(', ')}`;
    replyRefusal(
      state,
      connection,
      correlation,
      code,
      message,
      -1,
      'node_id',
      ErrorReason.OutOfRange,
    );
  } else if (raft.transfer(nodeId)) {
    options.turn.soon();
    replyOk(state, read);
  } else {
    replyNotLeader(state, connection, correlation);
  }
}

/** The client gave up on this wait. Without another listener, it is left to lapse. */
function abandon(state: DispatchContext, read: PendingRead): void {
  const { connection, query } = read;
  if (state.attachments.unlisten(query.place, connection, query.correlation)) {
    connection.waiting -= 1;
  }
  replyOk(state, read);
}
