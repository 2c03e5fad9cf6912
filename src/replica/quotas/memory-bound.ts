/**
 * Refuses new leases, waits and sessions before the lock state outgrows the nodes' memory. All
 * nodes have the same state, so they would all be killed together.
 *
 * It also refuses a renewal that lengthens metadata, a take-over well beyond the bound, and more
 * stored results where those crowd out the rest. Nothing else is refused, so callers can keep their
 * leases, and they and operators can always make room.
 */
import { reservesOf } from '../../core/locks/dedup/reserve.js';
import { NAME_ROW_BYTES, unpackedBytes } from '../../core/locks/tables/state-size.js';
import { type PrincipalCounts, ROW_BYTES } from '../../core/locks/tables/usage.js';
import { METADATA_BYTES_MAX, REQUEST_ID_BYTES_MAX } from '../../limits.js';
import { CommandKind } from '../../schema/commands.js';
import { RequestKind } from '../../schema/flat-fields.js';
import type { Account } from '../connections/account.js';
import { Tally } from '../connections/in-flight.js';
import { type Excess, type QuotaContext, settledIndex } from './context.js';
import { isBeyondShare } from './share.js';

/** What an acquire of one lock adds, without its strings. */
export const ACQUIRE_ROW_BYTES = ROW_BYTES.result + NAME_ROW_BYTES;
/** The same with a free-form id, whose packed result has about 40 bytes besides that id. */
const FREE_ACQUIRE_BYTES = ROW_BYTES.freeResult + 40 + NAME_ROW_BYTES;
/** Sessions and their results are charged at their largest size, as real sizes are not tracked. */
const SESSION_BYTES = ROW_BYTES.session + METADATA_BYTES_MAX;
const RESULT_UNIT_BYTES = ROW_BYTES.result + REQUEST_ID_BYTES_MAX;
/** A renewal may always set this much, so that a holder can report its progress at the bound. */
const SHORT_METADATA_BYTES = 64;
/**
 * A take-over leaves a session behind. It saves leases, so it may exceed the bound by this factor.
 */
const TAKE_OVER_MARGIN = 1.125;

/** A tenant's results may always take this part of the bound, and seven eighths of what is free. */
const RESULTS_SHARE_LEAST = 1 / 64;
const RESULTS_SHARE_OF_FREE = 7;
/** The results of free-form ids may always take this part of the bound. */
export const FREE_RESULTS_SHARE_LEAST = 1 / 4;
/** Beyond that share, such results are refused once the state fills this much of the bound. */
const FREE_RESULTS_STOP = 15 / 16;
/** Short metadata takes up to this much with its header and rounding. */
const SHORT_METADATA_SLOT_BYTES = 80;

/** Returns the bytes that a command may add, or 0 if the memory bound never refuses it. */
export function bytesAddedBy({ machine, command }: QuotaContext): number {
  if (command.kind === CommandKind.Renew) {
    const isLong = command.metadataOffset >= 0 && command.metadataBytes > SHORT_METADATA_BYTES;
    return isLong ? machine.metadataGrowth(command) : 0;
  }
  if (command.kind === CommandKind.SessionOpen || command.kind === CommandKind.SessionTakeOver) {
    return SESSION_BYTES + ROW_BYTES.result;
  }
  if (command.kind !== CommandKind.Acquire) return 0;
  const isFree = command.requestKind === RequestKind.Free;
  let bytes = isFree ? FREE_ACQUIRE_BYTES + unpackedBytes(machine) : ACQUIRE_ROW_BYTES;
  bytes += command.requestBytes + command.nameBytes;
  for (let at = 1; at < command.nameCount; at += 1) {
    bytes += NAME_ROW_BYTES + command.nameBytesAt(at);
  }
  if (command.ownerOffset >= 0) bytes += ROW_BYTES.owner + command.ownerBytes;
  return command.metadataOffset < 0 ? bytes : bytes + command.metadataBytes;
}

/**
 * Returns the bytes that count against the bound. Only newer locks displace idle ones, so idle
 * locks count for at most half of the bound. Otherwise they could stop the cluster for good.
 */
export function countedBytes({
  machine,
  options,
}: Pick<QuotaContext, 'machine' | 'options'>): number {
  const { stateBytesMax = Number.POSITIVE_INFINITY } = options;
  return machine.stateBytes - Math.max(0, machine.idleBytes - stateBytesMax / 2);
}

/** Returns the memory limit that the command would exceed. All tallies must be settled first. */
export function overMemory(state: QuotaContext, accounts: readonly Account[]): Excess | null {
  const limit = state.options.stateBytesMax;
  if (limit === undefined) return null;
  const total = countedBytes(state) + state.accounts.inFlight.count(Tally.Bytes);
  if (state.command.kind === CommandKind.SessionTakeOver) {
    return total >= limit * TAKE_OVER_MARGIN ? { field: 'memory', key: '', limit } : null;
  }
  if (total >= limit) return { field: 'memory', key: '', limit };
  for (let at = 0; at < accounts.length; at += 1) {
    const account = accounts[at] as Account;
    if (account.hasShare && isBeyondShare(bytesOf(state, account), total, limit)) {
      return { field: 'memory', key: account.key };
    }
  }
  return null;
}

/**
 * Returns the limit at which the command's result would leave the rest of the state no room. All
 * tallies must be settled first. Cancels, releases and take-overs pass the bound, but store
 * results, so the shares of their `accounts` are checked here.
 */
export function overResultBytes(
  state: QuotaContext,
  accounts: readonly Account[],
  isFree: boolean,
): Excess | null {
  const excess = overTenantResults(state, accounts) ?? (isFree ? overFreeResults(state) : null);
  return excess === null || tryEnding(state) ? null : excess;
}

function overFreeResults(state: QuotaContext): Excess | null {
  const { machine, command, options, accounts } = state;
  const { stateBytesMax = Number.POSITIVE_INFINITY } = options;
  const coming = accounts.inFlight.count(Tally.FreeResults) * RESULT_UNIT_BYTES;
  const own = freeResultBytes(state, machine.usage) + coming;
  if (own < FREE_RESULTS_SHARE_LEAST * stateBytesMax) return null;
  if (countedBytes(state) + coming < FREE_RESULTS_STOP * stateBytesMax) return null;
  // Operators are exempt. New sessions and take-overs are refused by the memory bound instead.
  if (reservesOf(command.kind) > 1 || command.kind === CommandKind.SessionTakeOver) return null;
  const limit = machine.usage.freeResults;
  return { field: 'request', key: '', limit, advice: 'they fill the memory, so raise memory-max' };
}

function overTenantResults(state: QuotaContext, accounts: readonly Account[]): Excess | null {
  const limit = state.options.stateBytesMax;
  for (let at = 0; limit !== undefined && at < accounts.length; at += 1) {
    const account = accounts[at] as Account;
    if (!account.hasShare) continue;
    const used = account.counts(state.machine.usage, state.appliedIndex);
    const { inFlight } = account;
    const coming = inFlight.count(Tally.FreeResults) + inFlight.count(Tally.SessionResults);
    const own = resultBytes(state, used) + coming * RESULT_UNIT_BYTES;
    if (own < limit * RESULTS_SHARE_LEAST) continue;
    // No renewal with short metadata is refused, so its room is kept free too.
    const promised = coming * RESULT_UNIT_BYTES + used.leases * SHORT_METADATA_SLOT_BYTES;
    const free = limit - countedBytes(state) - promised;
    if (own < RESULTS_SHARE_OF_FREE * free) continue;
    return { field: 'results', key: account.key, isShare: true };
  }
  return null;
}

/** Lets a release or a close pass the bound, but only one in flight per lease or session. */
function tryEnding(state: QuotaContext): boolean {
  const id = state.machine.idEndedBy(state.command);
  const { ending } = state.accounts;
  if (id === null || (ending.get(id) ?? 0) > settledIndex(state)) return false;
  ending.set(id, state.raft.lastIndex + 1);
  return true;
}

/** The memory that an account is charged for, including what is in flight. */
export function bytesOf(state: QuotaContext, account: Account): number {
  const used = account.counts(state.machine.usage, state.appliedIndex);
  const coming = account.inFlight.count(Tally.Bytes);
  return used.claimBytes + used.sessions * SESSION_BYTES + resultBytes(state, used) + coming;
}

function resultBytes(state: QuotaContext, used: PrincipalCounts): number {
  return freeResultBytes(state, used) + used.sessionResults * RESULT_UNIT_BYTES;
}

export type FreeResultUse = Pick<PrincipalCounts, 'freeResults' | 'freeResultBytes'>;

/** The memory that these results of free-form ids take, on the member on which it is greatest. */
export function freeResultBytes(
  { machine }: Pick<QuotaContext, 'machine'>,
  used: FreeResultUse,
): number {
  return used.freeResultBytes + used.freeResults * unpackedBytes(machine);
}
