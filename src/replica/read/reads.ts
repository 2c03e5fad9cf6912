/** Answers one authorized read from this node's state. */

import type { LookupState } from '../../core/locks/queries/lookups.js';
import { CommandKind } from '../../schema/commands.js';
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
import { isUnnamedExplain, rightsOf } from '../access/authorize.js';
import { withNames } from '../connections/claimant-names.js';
import type { PendingRead } from '../connections/connection.js';
import { finishReply, replyRefusal } from '../connections/replies.js';
import { refuseForeignName, refuseForeignPrefixes } from '../connections/shard-replies.js';
import { GET_WAITERS_MAX, LIST_VISIT_BYTES, LIST_VISITS_MAX } from '../limits.js';
import { answerAccessRead } from './access-reads.js';
import type { ReadContext } from './context.js';
import { answerExplain } from './explain.js';
import { admitHistory } from './history.js';
import { answerInventory } from './inventory.js';
import { provenSession, readableSession } from './own-session.js';
import { answerSearch } from './search.js';
import { answerSessionLeases } from './session-leases.js';
import { memberRows, readStatus } from './status.js';

/** Returns the read's cost against the turn's byte budget. */
export function answerAllowed(state: ReadContext, read: PendingRead): number {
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
