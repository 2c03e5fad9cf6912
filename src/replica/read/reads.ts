/**
 * Answers reads on any node once their read index is applied (thesis §6.4). One ReadIndex round
 * serves all reads of a turn.
 */

import type { LookupState } from '../../core/locks/queries/lookups.js';
import { CommandKind, commandRow } from '../../schema/commands.js';
import { workUnitsOf } from '../../schema/costs.js';
import type { CommandRow } from '../../schema/define.js';
import { ErrorCode, OutcomeCode } from '../../schema/errors.js';
import { RequestKind } from '../../schema/flat-fields.js';
import type { Query } from '../../wire/client/query.js';
import {
  encodeAttached,
  encodeCheck,
  encodeLock,
  encodeLockPage,
  encodeMembers,
  encodeStatus,
  type ReadPoint,
} from '../../wire/client/query-reply.js';
import { encodeLookup } from '../../wire/client/reply.js';
import { isUnnamedExplain, mayRunQuery, replyDenied, rightsOf } from '../access/authorize.js';
import { followAccess } from '../access/review.js';
import { withNames } from '../connections/claimant-names.js';
import type { PendingRead } from '../connections/connection.js';
import { finishReply, replyRefusal } from '../connections/replies.js';
import { refuseForeignName, refuseForeignPrefixes } from '../connections/shard-replies.js';
import {
  CONNECTION_OUT_BYTES_MAX,
  GET_WAITERS_MAX,
  LIST_VISIT_BYTES,
  LIST_VISITS_MAX,
  READ_BYTES_LEAST,
  READ_BYTES_PER_TURN,
  READ_US_MAX,
} from '../limits.js';
import { isOperating } from '../quotas/operator-reserve.js';
import { chargeWork, refuseDebtor } from '../quotas/work-charges.js';
import { answerAccessRead } from './access-reads.js';
import type { ReadContext } from './context.js';
import { answerExplain } from './explain.js';
import { admitHistory } from './history.js';
import { answerInventory } from './inventory.js';
import { provenSession, readableSession } from './own-session.js';
import { runQuery } from './queries.js';
import { answerSearch, isScanning } from './search.js';
import { answerSessionLeases } from './session-leases.js';
import { memberRows, readStatus } from './status.js';

const RETRY_MS = 1_000;

/** Gives the gathered reads a round, when there is a leader to confirm it. */
export function beginReadRound(state: ReadContext): void {
  const { reads, raft } = state;
  if (reads.gathered.length === 0 || reads.isFull || raft.leaderId === 0) return;
  state.counters.read_rounds += 1;
  raft.readIndex(reads.begin(state.nowUs));
}

/**
 * Answers ready reads within a budget per turn, so that a flood of list requests cannot starve
 * other clients or cost the node its leadership.
 */
export function answerReads(state: ReadContext): void {
  const { reads, machine, options } = state;
  reads.promote(state.appliedIndex, machine.revision);
  if (reads.readyCount === 0) return;
  followAccess(state);
  const untilUs = options.clock.nowUs() + READ_US_MAX;
  let budget = READ_BYTES_PER_TURN;
  while (budget > 0) {
    const read = reads.shiftReady();
    if (read === undefined) return;
    budget -= READ_BYTES_LEAST + answerBounded(state, read);
    if (options.clock.nowUs() >= untilUs) break;
  }
  if (reads.readyCount > 0) options.turn.soon();
}

/** Answers one read, or refuses it if the client has too much unread. Returns its byte cost. */
function answerBounded(state: ReadContext, read: PendingRead): number {
  const { connection, correlation } = read;
  if (connection.closed) return 0;
  if (read.isConfirming === true) {
    runQuery(state, read);
    return 0;
  }
  // The caller's rights may have changed while the read waited.
  const row = commandRow(read.query.command) as CommandRow;
  if (!mayRunQuery(state, connection, row, read.query)) {
    replyDenied(state, connection, correlation, row, read.query.name);
    return 0;
  }
  const before = connection.out.length;
  if (before + connection.transport.backlogBytes > CONNECTION_OUT_BYTES_MAX) {
    const message = 'too many unread replies on this connection: read them, then retry';
    replyRefusal(state, connection, correlation, ErrorCode.Overloaded, message, RETRY_MS);
    return 0;
  }
  if (read.query.command === CommandKind.Status && !state.digestWork.tryFlush(state.machine)) {
    state.reads.postpone(read);
    state.options.turn.soon();
    return 0;
  }
  // A burst of reads is admitted before the first has been charged.
  if (mayRefuseDebtor(read, row) && refuseDebtor(state, read, row.number)) return 0;
  state.reads.rowsScanned = 0;
  const cost = answerAllowed(state, read);
  const work = { rows: state.reads.rowsScanned, bytes: connection.out.length - before };
  chargeWork(state, connection.principal, row.number, work);
  return cost;
}

/**
 * A search that has begun runs to its end, or one that costs more than a burst would never end. A
 * history query waits for its debt instead.
 */
function mayRefuseDebtor({ connection, query }: PendingRead, row: CommandRow): boolean {
  if (connection.accounts.length === 0 || workUnitsOf(row.number).length === 0) return false;
  if (row.number === CommandKind.History) return false;
  return !isScanning(query) && !isOperating(row, connection.identity);
}

/** Returns the read's cost against the turn's byte budget. */
function answerAllowed(state: ReadContext, read: PendingRead): number {
  const { connection } = read;
  const before = connection.out.length;
  if (read.query.command === CommandKind.Search) return answerSearch(state, read);
  state.counters.reads += 1;
  if (read.query.command === CommandKind.List) return answerList(state, read);
  if (read.query.inventory !== null) return answerInventory(state, read, read.query.inventory);
  if (read.query.command === CommandKind.History) admitHistory(state, read, true);
  else if (!answerAccessRead(state, read)) answerRead(state, read);
  return connection.out.length - before;
}

/** Answers one read from the applied state, or postpones it until its revision has come. */
function answerRead(state: ReadContext, read: PendingRead): void {
  if (isAboutLock(read.query) && refuseForeignName(state, read, read.query.name)) return;
  switch (read.query.command) {
    case CommandKind.Get:
      if (read.query.atLeastRevision > state.machine.revision) state.reads.postpone(read);
      else answerGet(state, read);
      return;
    case CommandKind.Lookup:
      answerLookup(state, read);
      return;
    case CommandKind.Explain:
      answerExplain(state, read);
      return;
    case CommandKind.Check:
      answerCheck(state, read);
      return;
    case CommandKind.SessionAttach:
      answerAttach(state, read);
      return;
    case CommandKind.SessionLeases:
      answerSessionLeases(state, read);
      return;
    case CommandKind.Status:
      answerStatus(state, read);
      return;
    case CommandKind.Members:
      answerMembers(state, read);
      return;
    default:
      throw new Error(`read: no reader for command ${read.query.command}`);
  }
}

function isAboutLock(query: Query): boolean {
  return query.nameOffset >= 0 && !isUnnamedExplain(query);
}

function answerStatus(state: ReadContext, read: PendingRead): void {
  const { connection, correlation } = read;
  encodeStatus(connection.beginItem(), correlation, readStatus(state));
  finishReply(state, connection);
}

function answerMembers(state: ReadContext, read: PendingRead): void {
  const { connection, correlation } = read;
  const { leaderId, term } = state.raft;
  encodeMembers(connection.beginItem(), correlation, leaderId, memberRows(state), term);
  finishReply(state, connection);
}

function readPoint(state: ReadContext, isStale: boolean): ReadPoint {
  const { machine } = state;
  const nowUs = state.options.clock.nowUs();
  return {
    clusterTime: machine.now,
    revision: machine.revision,
    appliedIndex: state.appliedIndex,
    ageMs: isStale ? state.freshness.ageMs(state.appliedIndex, nowUs) : -1,
  };
}

function answerGet(state: ReadContext, read: PendingRead): void {
  const { connection, correlation, query } = read;
  const { name } = query;
  const found = state.machine.get(name, 0, name.length, GET_WAITERS_MAX);
  const lock = found && withNames(state, connection, found);
  const rule = state.machine.readRule(name, 0, name.length);
  if (lock === null) state.counters.names_missed += 1;
  const point = readPoint(state, query.stale);
  encodeLock(connection.beginItem(), correlation, lock, point, rule, state.machine.grantsFrom);
  finishReply(state, connection);
}

/** Returns the page's cost against the turn's byte budget. */
function answerList(state: ReadContext, read: PendingRead): number {
  const { connection, correlation, query } = read;
  const cursor = query.cursorOffset < 0 ? null : query.cursor;
  const prefixes = rightsOf(state, connection).within('list', query.name);
  if (refuseForeignPrefixes(state, read, prefixes)) return 0;
  const page = state.machine.list(prefixes, cursor, query.limit, LIST_VISITS_MAX);
  state.reads.rowsScanned = page.visits;
  state.counters.names_listed += page.locks.length;
  const point = readPoint(state, query.stale);
  const locks = page.locks.map((lock) => withNames(state, connection, lock));
  encodeLockPage(connection.beginItem(), correlation, locks, page.cursor, point);
  finishReply(state, connection);
  return page.visits * LIST_VISIT_BYTES;
}

function answerLookup(state: ReadContext, read: PendingRead): void {
  const { machine, outcome } = state;
  const { connection, correlation, query } = read;
  let found: LookupState = 'unknown';
  if (query.requestKind === RequestKind.Free) {
    found = machine.lookupFree(connection.principal, query.request, outcome);
    const mayBeElsewhere = found === 'unknown' && query.lockNameOffset >= 0;
    if (mayBeElsewhere && refuseForeignName(state, read, query.lockName, query.checkedEpoch))
      return;
  } else {
    const reading = readableSession(state, read);
    if (reading === null) {
      replyRefusal(state, connection, correlation, OutcomeCode.SessionExpired);
      return;
    }
    found = machine.lookupSequence(reading.slot, query.requestSequence, outcome);
  }
  const stored = found === 'done' || found === 'queued' ? outcome : null;
  if (found === 'queued') outcome.code = OutcomeCode.Queued;
  if (outcome.code === ErrorCode.WrongShard && !connection.knowsShards) {
    outcome.code = ErrorCode.CrossShard;
  }
  encodeLookup(connection.beginItem(), correlation, machine.now, found, stored);
  finishReply(state, connection);
}

function answerCheck(state: ReadContext, read: PendingRead): void {
  const { machine } = state;
  const { connection, correlation, query } = read;
  const lock = machine.get(query.name, 0, query.name.length, 0);
  if (lock === null) state.counters.names_missed += 1;
  const isCurrent = machine.isHolder(query.name, query.token);
  const current = isCurrent ? query.token : (lock?.holder?.token ?? 0);
  encodeCheck(connection.beginItem(), correlation, machine.now, isCurrent, current);
  finishReply(state, connection);
}

/** Binds the session to the connection: newest wins, nothing is replicated. */
function answerAttach(state: ReadContext, read: PendingRead): void {
  const { machine, attachments } = state;
  const { connection, correlation } = read;
  const reading = provenSession(state, read);
  if (reading === null) {
    replyRefusal(state, connection, correlation, OutcomeCode.SessionExpired);
    return;
  }
  attachments.attach(reading.slot, machine.sessionNumberAt(reading.slot), connection);
  const { deadline, ttlMs, isLive } = reading;
  const isExpired = reading.isExpelled && machine.shards.isSharded;
  const out = connection.beginItem();
  encodeAttached(out, correlation, machine.now, deadline, ttlMs, !isLive, isExpired);
  finishReply(state, connection);
}
