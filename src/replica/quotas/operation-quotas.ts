/**
 * The quotas and cluster-wide bounds on what an operation may add: leases, waits, sessions and
 * stored results. The leader compares the applied state plus what is in flight, before it logs the
 * operation, so a refusal has no effect and stores nothing.
 *
 * For example, a tenant with a quota of 10 leases holds 8, and sends three acquires in one frame:
 * 1. The first two are admitted. Each is tallied in the tenant's InFlight, under the index of the
 *    entry that will carry it.
 * 2. The applied state still shows 8, but 8 + 2 reaches the quota, so the third gets LIMIT.
 * 3. Once that entry is applied, its tallies are dropped and the state shows what was granted. If
 *    one of the two got LOCK_BUSY, that is 9, and there is room again.
 * A retry of a decided acquire is admitted even at the quota, because it adds nothing (isDecided).
 */

import { assert } from '../../collections/assert.js';
import { byteText } from '../../collections/byte-text.js';
import type { Command } from '../../core/locks/command.js';
import { freeResultsBound, reservesOf, withReserves } from '../../core/locks/dedup/reserve.js';
import type { LockReading } from '../../core/locks/queries/lock-state.js';
import type { SessionGrowth } from '../../core/locks/queries/sessions.js';
import { redirectsCommand } from '../../core/locks/shards/routing.js';
import { PENDING_REQUESTS_MAX } from '../../limits.js';
import { CommandKind } from '../../schema/commands.js';
import type { CommandRow } from '../../schema/define.js';
import { ErrorCode } from '../../schema/errors.js';
import { RequestKind } from '../../schema/flat-fields.js';
import { Mode } from '../../schema/primitives.js';
import { SESSION_RESULTS_DEFAULT } from '../../schema/settings.js';
import { type Account, NO_QUOTA } from '../connections/account.js';
import type { Connection } from '../connections/connection.js';
import { Tally } from '../connections/in-flight.js';
import { replyRefusal } from '../connections/replies.js';
import { LIGHT_SESSION_RESULTS_MAX } from '../limits.js';
import { type Excess, type QuotaContext, settledIndex } from './context.js';
import { overDisabledShare } from './disabled-share.js';
import { bytesAddedBy, overMemory, overResultBytes } from './memory-bound.js';
import { NamedAcquires, NO_DEMAND } from './named-acquires.js';
import { chargeRequest, replyLimit } from './node-quotas.js';
import { mayBeCostly, overWork, tallyWork } from './operation-work.js';
import { isOperating } from './operator-reserve.js';
import { overResultPace, resultsAdvice } from './result-throttle.js';
import { isBeyondShare } from './share.js';

const ACQUIRES = 1 << Tally.Acquires;
const WAITS = 1 << Tally.Waits;
const SESSIONS = 1 << Tally.Sessions;
const FREE_RESULTS = 1 << Tally.FreeResults;
const SESSION_RESULTS = 1 << Tally.SessionResults;
const RESULTS = FREE_RESULTS | SESSION_RESULTS;
const DISABLES = 1 << Tally.Disables;
const ENABLES = 1 << Tally.Enables;
const RETRY_IN_FLIGHT_MS = 50;
const NO_ACCOUNTS: readonly Account[] = [];
const NO_WAITERS: readonly number[] = [];

/** Counts the operation as in flight and returns true, or replies with LIMIT and returns false. */
export function tryCharge(
  state: QuotaContext,
  connection: Connection,
  correlation: number,
  row: CommandRow,
): boolean {
  const { command, raft } = state;
  const { accounts } = connection;
  let tallies = talliesOf(command, row);
  const countsWaits = command.kind === CommandKind.Acquire && boundsWaits(state, connection);
  const waiters = countsWaits ? waitersAhead(state, command) : NO_WAITERS;
  if (countsWaits && command.waitMs > 0 && Math.max(...waiters) >= 0) tallies |= WAITS;
  const bytes = bytesAddedBy(state);
  const excess = firstExcess(state, connection, row, tallies, waiters, bytes);
  if (excess !== null && !isDecided(state, command) && !cancelsKnown(state)) {
    // A request that frees a result is exempt from the bounds on results, and from no other.
    const slot = excess.field === 'results' ? freeingSession(state, tallies) : -1;
    const left = slot < 0 ? excess : otherExcess(state, connection, row, tallies, waiters, bytes);
    if (left !== null) {
      replyLimit(state, connection, correlation, left);
      return false;
    }
    state.accounts.freeing.set(slot, raft.lastIndex + 1);
  }
  const isInSession = command.requestKind === RequestKind.Sequence;
  if (excess !== null && isInSession && growthOf(state).addsAcknowledged) {
    // This retry was decided, and LIMIT would tell its caller that it had no effect.
    const message = 'send or acknowledge the earlier sequences of the session first';
    replyRefusal(state, connection, correlation, ErrorCode.Overloaded, message, RETRY_IN_FLIGHT_MS);
    return false;
  }
  const index = raft.lastIndex + 1;
  state.accounts.inFlight.add(index, tallies & (RESULTS | DISABLES | ENABLES), 1, bytes);
  for (let at = 0; at < accounts.length; at += 1) {
    (accounts[at] as Account).inFlight.add(index, tallies, command.nameCount, bytes);
  }
  if (accounts.length > 0 && mayBeCostly(command)) tallyWork(state, accounts);
  if (countsWaits) countByName(state);
  return true;
}

/** The first limit that the operation would exceed, if it adds these tallies and bytes. */
function firstExcess(
  state: QuotaContext,
  connection: Connection,
  row: CommandRow,
  tallies: number,
  waiters: readonly number[],
  bytes: number,
): Excess | null {
  const { command } = state;
  const { accounts } = connection;
  const bounding = boundingOf(connection, row);
  let excess = findExcess(state, bounding, tallies, waiters);
  if (bytes > 0) excess ??= overMemory(state, accounts);
  const isPassing = bytes === 0 || command.kind === CommandKind.SessionTakeOver;
  if ((tallies & RESULTS) !== 0) {
    excess ??= overResultBytes(state, isPassing ? bounding : [], (tallies & FREE_RESULTS) !== 0);
  }
  if ((tallies & (DISABLES | ENABLES)) !== 0) excess ??= overDisabledShare(state, connection);
  if ((tallies & FREE_RESULTS) !== 0) excess ??= overResultPace(state, connection);
  if (excess !== null && isRedirected(state)) {
    // A redirect takes no lease, and stores a result only for a sequence.
    excess = findExcess(state, bounding, tallies & ~(ACQUIRES | WAITS | FREE_RESULTS), NO_WAITERS);
  }
  if (accounts.length > 0 && mayBeCostly(command)) excess ??= overWork(state, accounts);
  return excess;
}

/** For a request that frees a result. Memory still bounds it, unless it removes a record. */
function otherExcess(
  state: QuotaContext,
  connection: Connection,
  row: CommandRow,
  tallies: number,
  waiters: readonly number[],
  bytes: number,
): Excess | null {
  const excess = firstExcess(state, connection, row, tallies & ~RESULTS, waiters, bytes);
  if (excess !== null || growthOf(state).dropsRecord) return excess;
  return overResultBytes(state, boundingOf(connection, row), false);
}

function boundingOf({ accounts, identity }: Connection, row: CommandRow): readonly Account[] {
  return row.isAdmin && isOperating(row, identity) ? NO_ACCOUNTS : accounts;
}

/** Counts the acquire as in flight under each of its names. */
export function countByName(state: QuotaContext): void {
  const { command, raft } = state;
  for (let at = 0; at < command.nameCount; at += 1) {
    const name = nameOf(command, at);
    const acquires = state.accounts.acquires.get(name) ?? new NamedAcquires();
    state.accounts.acquires.set(name, acquires);
    acquires.addDemand(raft.lastIndex + 1, command);
    acquires.add(raft.lastIndex + 1, ACQUIRES);
  }
}

function isRedirected({ machine, command, outcome }: QuotaContext): boolean {
  return command.kind === CommandKind.Acquire && redirectsCommand(machine, command, outcome);
}

function resultTally(requestKind: RequestKind): number {
  if (requestKind === RequestKind.None) return 0;
  return requestKind === RequestKind.Free ? FREE_RESULTS : SESSION_RESULTS;
}

function talliesOf(command: Command, { isRepeatable }: CommandRow): number {
  const { kind } = command;
  const tallies = (1 << Tally.Operations) | (isRepeatable ? 0 : resultTally(command.requestKind));
  if (kind === CommandKind.Acquire) return tallies | ACQUIRES;
  if (kind === CommandKind.SessionOpen) return tallies | SESSIONS;
  if (kind === CommandKind.Disable) return tallies | DISABLES;
  if (kind === CommandKind.Enable) return tallies | ENABLES;
  // A cancel stores a result for a target that has not arrived.
  return kind === CommandKind.Cancel ? tallies | resultTally(command.targetKind) : tallies;
}

function nameOf(command: Command, at: number): string {
  return byteText(command.bytes, command.nameOffsetAt(at), command.nameBytesAt(at));
}

/** True if acquires must be counted under their names, so that a quota can tell who will wait. */
export function boundsWaits(state: QuotaContext, { accounts }: Connection): boolean {
  if (state.accounts.hasLockQuotas) return true;
  for (let at = 0; at < accounts.length; at += 1) {
    if ((accounts[at] as Account).quota.waits !== undefined) return true;
  }
  return false;
}

/** How many acquires in flight will queue. If negative, the places still free for `command`. */
function comingWaiters(
  lock: LockReading | null,
  command: Command,
  acquires?: NamedAcquires,
): number {
  const count = acquires?.count(Tally.Acquires) ?? 0;
  if (lock !== null && lock.waiters > 0) return count;
  const held = lock?.use?.mode ?? (lock?.holder ? Mode.Exclusive : null);
  const { mode, permits, capacity } = command;
  if (mode !== Mode.Shared && mode !== Mode.Semaphore) return count - Number(held === null);
  const demand = acquires?.demand ?? NO_DEMAND;
  if (mode === Mode.Shared) {
    const hasWriter =
      held === Mode.Exclusive || demand.hasWriter || (held === null && demand.hasTry);
    return hasWriter ? count : Number.NEGATIVE_INFINITY;
  }
  const least = Math.min(capacity, demand.capacity, lock?.use?.capacity || capacity);
  const free = least - (lock?.use?.permitsTaken ?? 0) - demand.permits;
  return Math.min(count, -Math.floor(free / Math.max(1, permits)));
}

/** Returns the waiters ahead of an acquire for each name. A negative number means a free place. */
export function waitersAhead(state: QuotaContext, command: Command): number[] {
  return Array.from({ length: command.nameCount }, (_, at) => {
    const { bytes } = command;
    const lock = state.machine.get(bytes, command.nameOffsetAt(at), command.nameBytesAt(at), 0);
    const acquires = state.accounts.acquires.get(nameOf(command, at));
    acquires?.settle(settledIndex(state));
    return (lock?.waiters ?? 0) + comingWaiters(lock, command, acquires);
  });
}

function findExcess(
  state: QuotaContext,
  accounts: readonly Account[],
  tallies: number,
  waiters: readonly number[],
): Excess | null {
  const settled = settledIndex(state);
  state.accounts.inFlight.settle(settled);
  assert(
    state.accounts.inFlight.count(Tally.FreeResults) >= 0 &&
      state.accounts.inFlight.count(Tally.SessionResults) >= 0,
    'the number of results in flight is not negative',
  );
  for (let at = 0; at < accounts.length; at += 1) {
    const account = accounts[at] as Account;
    account.inFlight.settle(settled);
    assert(account.inFlight.count(Tally.Operations) >= 0, 'a count in flight is not negative');
    const excess =
      (account.quota === NO_QUOTA ? null : overQuota(state, account, tallies)) ??
      (account.hasShare ? overShare(state, account, tallies) : null);
    if (excess !== null) return excess;
  }
  const excess = overClusterBound(state, tallies);
  const hasLockQuota = (tallies & ACQUIRES) !== 0 && state.accounts.hasLockQuotas;
  return excess ?? (hasLockQuota ? overLockQuota(state, tallies, waiters) : null);
}

function overQuota(state: QuotaContext, account: Account, tallies: number): Excess | null {
  const { quota, inFlight, key } = account;
  const used = account.counts(state.machine.usage, state.appliedIndex);
  const reaches = (tally: Tally, count: number, bound: number | undefined): boolean =>
    bound !== undefined && (tallies & (1 << tally)) !== 0 && count + inFlight.count(tally) >= bound;
  const moreNames = (tallies & ACQUIRES) === 0 ? 0 : state.command.nameCount - 1;
  if (reaches(Tally.Acquires, used.leases + used.waits + moreNames, quota.leases))
    return { field: 'leases', key };
  if (reaches(Tally.Waits, used.waits + moreNames, quota.waits)) return { field: 'waits', key };
  if (reaches(Tally.Sessions, used.sessions, quota.sessions)) return { field: 'sessions', key };
  if (quota.results === undefined || (tallies & RESULTS) === 0) return null;
  const coming = inFlight.count(Tally.FreeResults) + inFlight.count(Tally.SessionResults);
  const bound = withReserves(quota.results, reservesOf(state.command.kind));
  return used.freeResults + used.sessionResults + coming >= bound
    ? { field: 'results', key }
    : null;
}

function freeResults({ machine, accounts }: QuotaContext): number {
  return machine.usage.freeResults + accounts.inFlight.count(Tally.FreeResults);
}

export function sessionResults({ machine, accounts }: QuotaContext): number {
  return machine.usage.sessionResults + accounts.inFlight.count(Tally.SessionResults);
}

export function sessionResultsMax({ machine }: QuotaContext): number {
  return machine.access.cluster.sessionResultsMax || SESSION_RESULTS_DEFAULT;
}

/**
 * A tenant's quota of results takes the place of its share. With half of each reserve its share
 * stays below the bound itself, so it never causes a refusal for another tenant.
 */
function overShare(state: QuotaContext, account: Account, tallies: number): Excess | null {
  const { machine, pending, open } = state;
  const { quota, inFlight, key } = account;
  const reserves = reservesOf(state.command.kind);
  const capacity = withReserves(PENDING_REQUESTS_MAX, reserves);
  if (isBeyondShare(inFlight.count(Tally.Operations), pending.operations + open.count, capacity)) {
    return { field: 'operations', key, retryAfterMs: RETRY_IN_FLIGHT_MS };
  }
  if (quota.results !== undefined) return null;
  const used = account.counts(machine.usage, state.appliedIndex);
  if ((tallies & FREE_RESULTS) !== 0) {
    const own = used.freeResults + inFlight.count(Tally.FreeResults);
    const bound = withReserves(machine.settings.freeResultsMax, reserves / 2);
    if (isBeyondShare(own, freeResults(state), bound)) return { field: 'results', key };
  }
  if ((tallies & SESSION_RESULTS) === 0) return null;
  const own = used.sessionResults + inFlight.count(Tally.SessionResults);
  const bound = withReserves(sessionResultsMax(state), reserves / 2);
  return isBeyondShare(own, sessionResults(state), bound) ? { field: 'results', key } : null;
}

function overClusterBound(state: QuotaContext, tallies: number): Excess | null {
  const { machine, command } = state;
  if ((tallies & FREE_RESULTS) !== 0) {
    const limit = machine.settings.freeResultsMax;
    if (freeResults(state) >= freeResultsBound(limit, machine.featureLevel, command.kind)) {
      return { field: 'request', key: '', limit, advice: resultsAdvice(state, limit) };
    }
  }
  if ((tallies & SESSION_RESULTS) === 0 || sessionResults(state) < sessionResultsMax(state)) {
    return null;
  }
  // A session that acknowledges its results may continue, using the reserve.
  const isLight = growthOf(state).stored < LIGHT_SESSION_RESULTS_MAX;
  const reserves = isLight ? 2 : reservesOf(command.kind);
  const isFull = sessionResults(state) >= withReserves(sessionResultsMax(state), reserves);
  return isFull ? { field: 'results', key: '', limit: sessionResultsMax(state) } : null;
}

function overLockQuota(
  state: QuotaContext,
  tallies: number,
  waiters: readonly number[],
): Excess | null {
  const { command } = state;
  for (const [at, ahead] of waiters.entries()) {
    const [offset, length] = [command.nameOffsetAt(at), command.nameBytesAt(at)];
    const { rate, waits } = state.accounts.lockQuotaOf(command.bytes, offset, length);
    if (waits !== undefined && (tallies & WAITS) !== 0 && Math.max(0, ahead) >= waits) {
      return { field: 'waiters', key: 'lock:', limit: waits };
    }
    const key = `lock:${nameOf(command, at)}`;
    const retryAfterMs = rate === undefined ? 0 : chargeRequest(state, key, rate);
    if (retryAfterMs > 0) return { field: 'rate', key: 'lock:', retryAfterMs, limit: rate };
  }
  return null;
}

function growthOf({ machine, command }: QuotaContext): SessionGrowth & { readonly slot: number } {
  const { session0, session1, session2, session3 } = command;
  const slot = machine.sessionSlot(session0, session1, session2, session3);
  return { slot, ...machine.sessionGrowth(slot, command) };
}

/**
 * The slot of the session in which the command frees a result for its own, or -1. Acknowledgements
 * travel with requests, so a session at a bound may have one such request in flight.
 */
function freeingSession(state: QuotaContext, tallies: number): number {
  if ((tallies & RESULTS) !== SESSION_RESULTS) return -1;
  const { slot, isFreeing, addsAcknowledged } = growthOf(state);
  const isUnderWay = (state.accounts.freeing.get(slot) ?? 0) > settledIndex(state);
  return isFreeing && !addsAcknowledged && !isUnderWay ? slot : -1;
}

/** True for a cancel without a request id of its own, whose target has a result already. */
function cancelsKnown({ command, machine, outcome }: QuotaContext): boolean {
  const { kind, requestKind, targetKind, targetOffset: at, principal } = command;
  if (kind !== CommandKind.Cancel || requestKind !== RequestKind.None) return false;
  if (targetKind === RequestKind.Free) {
    const id = command.bytes.subarray(at, at + command.targetBytes);
    return machine.lookupFree(principal, id, outcome) !== 'unknown';
  }
  const { session0, session1, session2, session3 } = command;
  const slot = machine.sessionSlot(session0, session1, session2, session3);
  return machine.lookupSequence(slot, command.targetSequence, outcome) !== 'unknown';
}

/**
 * True for a retry of a request that was decided. It is admitted without free disk space, because
 * its caller may hold a lease whose grant reply was lost.
 */
export function isDecided({ machine, outcome }: QuotaContext, command: Command): boolean {
  const { requestKind, requestOffset: at, principal } = command;
  if (requestKind === RequestKind.Free) {
    const id = command.bytes.subarray(at, at + command.requestBytes);
    return machine.lookupFree(principal, id, outcome) !== 'unknown';
  }
  if (requestKind !== RequestKind.Sequence) return false;
  const { session0, session1, session2, session3 } = command;
  const slot = machine.sessionSlot(session0, session1, session2, session3);
  return slot >= 0 && machine.lookupSequence(slot, command.sequence, outcome) !== 'unknown';
}
