/**
 * Rate limits, and the quotas on connections and watches. They hold for each node by itself. Only
 * the leader takes operations, so for those they hold for the cluster.
 */

import { MIB } from '../../collections/units.js';
import type { QuotaRecord, QuotaScope } from '../../core/locks/access/records.js';
import { OutcomeCode } from '../../schema/errors.js';
import type { Origin } from '../base/origin.js';
import type { Account } from '../connections/account.js';
import type { Connection } from '../connections/connection.js';
import { replyRefusal } from '../connections/replies.js';
import {
  CONNECTIONS_MAX,
  PRIORITY_RATE_FACTOR,
  PRIORITY_RATE_LEAST,
  WATCHES_MAX,
} from '../limits.js';
import type { Excess, QuotaContext } from './context.js';
import { isBeyondShare } from './share.js';

/** This retry-after is a guess, because the node cannot know when a caller will free its quota. */
export const RETRY_LIMIT_MS = 1_000;

const LIMIT_NAMES: Readonly<Record<string, string>> = {
  rate: 'requests a second',
  request: 'stored results of request ids',
  disabled: 'disabled names',
  changes: 'changes that have not reached every shard',
};

/** Returns a message such as `the tenant shop has reached its limit of 500 leases`. */
function describeExcess({ accounts }: QuotaContext, excess: Excess): string {
  const { field, key, limit, isShare = false } = excess;
  const [scope = '', subject = ''] = key.split(/:(.*)/s);
  // A lock's key has one character for each byte of its name.
  const who = scope === 'lock' ? 'the lock' : `the ${key.replace(':', ' ') || 'cluster'}`;
  const quota = key === '' || isShare ? {} : accounts.quotaOf(scope as QuotaScope, subject);
  const value = limit ?? quota[field as keyof QuotaRecord];
  const what = LIMIT_NAMES[field] ?? field;
  const has = `${who} ${excess.isNear ? 'is near' : 'has reached'}`;
  const advice = excess.advice === undefined ? '' : `; ${excess.advice}`;
  if (value === undefined) return `${has} its share of the cluster’s ${what}${advice}`;
  if (field !== 'memory') return `${has} its limit of ${value} ${what}${advice}`;
  const mib = Math.round(value / MIB);
  return `${has} its limit of ${mib} MiB of lock state, which follows from memory-max`;
}

export function replyLimit(
  state: QuotaContext,
  connection: Connection,
  correlation: number,
  excess: Excess,
): void {
  const { field, retryAfterMs = RETRY_LIMIT_MS } = excess;
  state.counters[field === 'rate' ? 'rate_limited' : 'quota_refusals'] += 1;
  if (field === 'memory') state.counters.memory_refusals += 1;
  if (field === 'request') state.counters.result_refusals += 1;
  const message = describeExcess(state, excess);
  replyRefusal(state, connection, correlation, OutcomeCode.Limit, message, retryAfterMs, field);
}

/** Renewals, releases and operators' commands have a larger bucket of their own. */
function rateFor(rate: number, isHighPriority: boolean): number {
  return isHighPriority ? Math.max(PRIORITY_RATE_FACTOR * rate, PRIORITY_RATE_LEAST) : rate;
}

/** Charges one request to each of the connection's buckets, or replies and returns true. */
export function refuseOverRate(
  state: QuotaContext,
  connection: Connection,
  correlation: number,
  isHighPriority: boolean,
  nowUs: number,
): boolean {
  const excess = chargeRates(state, connection, isHighPriority, nowUs);
  if (excess !== null) replyLimit(state, connection, correlation, excess);
  return excess !== null;
}

/** Charges one request to each of the connection's buckets, or returns the rate that it exceeds. */
export function chargeRates(
  state: QuotaContext,
  { accounts }: Connection,
  isHighPriority: boolean,
  nowUs: number,
): Excess | null {
  const { buckets } = state.accounts;
  // All buckets are asked before any is charged, so that a refused request costs nothing.
  for (let pass = 0; pass < 2; pass += 1) {
    for (const { quota, key, priorityKey } of accounts) {
      if (quota.rate === undefined) continue;
      const bucket = buckets.of(isHighPriority ? priorityKey : key, nowUs);
      const waitMs = bucket.waitMs(rateFor(quota.rate, isHighPriority), nowUs);
      if (waitMs > 0) return { field: 'rate', key, retryAfterMs: waitMs };
      bucket.balance -= pass;
    }
  }
  return null;
}

/** Charges one request to the bucket of `key`. Returns 0, or the ms until the bucket covers it. */
export function chargeRequest(
  { accounts, options }: QuotaContext,
  key: string,
  rate: number,
): number {
  const nowUs = options.clock.nowUs();
  const bucket = accounts.buckets.of(key, nowUs);
  const waitMs = bucket.waitMs(rate, nowUs);
  if (waitMs === 0) bucket.balance -= 1;
  return waitMs;
}

/** Charges an HTTP request to its address, because several addresses share its connection. */
export function addressRetryMs(state: QuotaContext, address: string, isHigh: boolean): number {
  const { rate } = state.accounts.quotaOf('address', address);
  if (rate === undefined) return 0;
  const waitMs = chargeRequest(
    state,
    `${isHigh ? '!' : ''}address:${address}`,
    rateFor(rate, isHigh),
  );
  if (waitMs > 0) state.counters.rate_limited += 1;
  return waitMs;
}

/**
 * Counts a failed login against its address. Returns 0, or the ms until the next may be tried. The
 * bucket is a separate one, so that valid callers behind the same proxy keep their rate.
 */
export function failedLoginRetryMs(state: QuotaContext, { address, isMember }: Origin): number {
  const { rate } = state.accounts.quotaOf('address', address);
  if (rate === undefined || isMember || address === '') return 0;
  return chargeRequest(state, `logins:${address}`, rate);
}

/** The account for which the connection, which is counted already, is one too many. */
export function fullOfConnections(
  state: QuotaContext,
  connection: Connection,
): Account | undefined {
  if (connection.id === 0 || connection.origin.isMember) return undefined;
  const others = state.accounts.sockets - 1;
  const { connectionsMax = CONNECTIONS_MAX } = state.options;
  return connection.accounts.find(({ quota, hasShare, sockets }) => {
    if (quota.connections !== undefined) return sockets > quota.connections;
    return hasShare && isBeyondShare(sockets - 1, others, connectionsMax);
  });
}

/** Replies and returns true if the connection is one too many, and the reserve has no room. */
export function refuseConnection(
  state: QuotaContext,
  connection: Connection,
  correlation: number,
): boolean {
  const full = fullOfConnections(state, connection);
  if (full === undefined || state.accounts.reserve.tryAdmit(connection, full)) return false;
  replyLimit(state, connection, correlation, { field: 'connections', key: full.key });
  return true;
}

/** Returns the key of an account that may not have another watch, or null if there is none. */
export function fullOfWatches(state: QuotaContext, { accounts }: Connection): string | null {
  const full = accounts.find(({ quota, hasShare, watches }) => {
    if (quota.watches !== undefined) return watches >= quota.watches;
    return hasShare && isBeyondShare(watches, state.watches.count, WATCHES_MAX);
  });
  return full?.key ?? null;
}
