/**
 * Applies the quotas, shares and bounds of operation-quotas.ts to a run of ordinary operations.
 *
 * Invariant: the general path would admit any `roomInQuotas` ordinary operations in a row. The room
 * assumes that each is an acquire with the longest name, so it may be too low, but never too high.
 *
 * For example, a tenant with a quota of 10 leases holds 7, has one acquire in flight, and sends a
 * release and three acquires. The room is 2, so the run takes the release and the first acquire.
 * The general path admits the second acquire, and answers the third with LIMIT.
 */
import { assert } from '../../collections/assert.js';
import { NAME_BYTES_MAX, PENDING_REQUESTS_MAX } from '../../limits.js';
import { type Account, NO_QUOTA } from '../connections/account.js';
import type { Connection } from '../connections/connection.js';
import { Tally } from '../connections/in-flight.js';
import { type QuotaContext, settledIndex } from './context.js';
import { ACQUIRE_ROW_BYTES, bytesOf, countedBytes } from './memory-bound.js';
import { sessionResults, sessionResultsMax, waitersAhead } from './operation-quotas.js';
import { roomInShare } from './share.js';

const ACQUIRE_BYTES_MAX = ACQUIRE_ROW_BYTES + NAME_BYTES_MAX;
const UNLIMITED = Number.POSITIVE_INFINITY;

/** The result may be a fraction, or negative. Rates and quotas of waits are not part of it. */
export function roomInQuotas(state: QuotaContext, { accounts }: Connection): number {
  const settled = settledIndex(state);
  const { inFlight } = state.accounts;
  inFlight.settle(settled);
  const { stateBytesMax = UNLIMITED } = state.options;
  const freeBytes = stateBytesMax - countedBytes(state) - inFlight.count(Tally.Bytes);
  const freeResults = sessionResultsMax(state) - sessionResults(state);
  let room = Math.min(freeResults, freeBytes / ACQUIRE_BYTES_MAX);
  for (let at = 0; at < accounts.length; at += 1) {
    const account = accounts[at] as Account;
    account.inFlight.settle(settled);
    room = Math.min(room, roomInQuota(state, account));
    if (!account.hasShare) continue;
    room = Math.min(room, roomInShares(state, account, freeResults, freeBytes));
  }
  return room;
}

function roomInQuota({ machine, appliedIndex }: QuotaContext, account: Account): number {
  const { quota, inFlight } = account;
  const used = account.counts(machine.usage, appliedIndex);
  const leases = used.leases + used.waits + inFlight.count(Tally.Acquires);
  const coming = inFlight.count(Tally.FreeResults) + inFlight.count(Tally.SessionResults);
  const results = used.freeResults + used.sessionResults + coming;
  return Math.min((quota.leases ?? UNLIMITED) - leases, (quota.results ?? UNLIMITED) - results);
}

function roomInShares(
  state: QuotaContext,
  account: Account,
  freeResults: number,
  freeBytes: number,
): number {
  const { inFlight } = account;
  const used = account.counts(state.machine.usage, state.appliedIndex);
  const freeOperations = PENDING_REQUESTS_MAX - state.pending.operations - state.open.count;
  return Math.min(
    roomInShare(inFlight.count(Tally.Operations), freeOperations),
    roomInShare(used.sessionResults + inFlight.count(Tally.SessionResults), freeResults),
    roomInShare(bytesOf(state, account), freeBytes) / ACQUIRE_BYTES_MAX,
  );
}

/** Where waits are bounded: true if the acquire's lock has a quota, or it would have to wait. */
export function needsWaitCheck(state: QuotaContext): boolean {
  const { accounts, command } = state;
  const quota = accounts.lockQuotaOf(command.bytes, command.nameOffset, command.nameBytes);
  if (quota !== NO_QUOTA) return true;
  return command.waitMs > 0 && (waitersAhead(state, command)[0] as number) >= 0;
}

/** Counts a run as in flight. `nameBytes` is the sum over the names of its acquires. */
export function chargeRun(
  state: QuotaContext,
  { accounts }: Connection,
  operations: number,
  acquires: number,
  nameBytes: number,
): void {
  const index = state.raft.lastIndex + 1;
  const bytes = acquires * ACQUIRE_ROW_BYTES + nameBytes;
  assert(bytes <= acquires * ACQUIRE_BYTES_MAX, 'a run adds no more memory than its room assumed');
  state.accounts.inFlight.add(index, 0, 0, bytes);
  state.accounts.inFlight.addMore(Tally.SessionResults, acquires);
  for (let at = 0; at < accounts.length; at += 1) {
    const { inFlight } = accounts[at] as Account;
    inFlight.add(index, 0, 0, bytes);
    inFlight.addMore(Tally.Operations, operations);
    inFlight.addMore(Tally.Acquires, acquires);
    inFlight.addMore(Tally.SessionResults, acquires);
  }
}
