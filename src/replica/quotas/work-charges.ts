/**
 * Charges the `rate` of a principal and its tenant for work (schema/costs.ts). Admission charges
 * 1. The rest is known only afterwards, and may leave a bucket in debt. The bucket for requests
 * of high priority is never charged for work, so a debtor can still renew and release.
 */
import { CommandKind } from '../../schema/commands.js';
import { priceOf, type Work } from '../../schema/costs.js';
import type { PendingRead } from '../connections/connection.js';
import { BULK_RATE_LEAST, RATE_DEBT_S_MAX, SET_CREDIT_S } from '../limits.js';
import type { Payer } from './accounts.js';
import type { ChargeContext, QuotaContext } from './context.js';
import { replyLimit } from './node-quotas.js';

/**
 * The commands whose work has a bucket of its own, with its least rate. The first two keep leases
 * alive, so other debts must not hold them up. The last three scan the events of all tenants, whose
 * number must not cause a refusal.
 */
const OWN_BUCKETS: ReadonlyMap<number, number> = new Map([
  [CommandKind.SessionTakeOver, 1],
  [CommandKind.SessionLeases, BULK_RATE_LEAST],
  [CommandKind.Watch, BULK_RATE_LEAST],
  [CommandKind.Audit, BULK_RATE_LEAST],
  [CommandKind.History, BULK_RATE_LEAST],
]);
/** This value, in place of a command kind, selects the bucket of ordinary requests. */
export const ANY_COMMAND = 0;

function bucketOf(payer: Payer, kind: number): Payer {
  const least = OWN_BUCKETS.get(kind);
  if (least === undefined) return payer;
  return { key: `${kind}:${payer.key}`, rate: Math.max(payer.rate, least) };
}

/** Charges `cost` to the buckets that the principal uses for the command `kind`. */
export function chargeCost(
  { accounts, nowUs }: ChargeContext,
  principal: number,
  kind: number,
  cost: number,
): void {
  if (cost <= 0) return;
  for (const payer of accounts.payersOf(principal)) {
    const { key, rate } = bucketOf(payer, kind);
    accounts.buckets.charge(key, rate, cost, nowUs);
  }
}

/** Charges for the work beyond the cost of 1 that admission has charged. */
export function chargeWork(
  state: ChargeContext,
  principal: number,
  kind: number,
  work: Work,
): void {
  if (state.accounts.hasRates) chargeCost(state, principal, kind, priceOf(kind, work) - 1);
}

/**
 * Charges for acquiring a set. A set uses up a credit first, so that a job can take its locks at
 * once. The credit is what a slow bucket holds and may owe.
 */
export function chargeSet({ accounts, nowUs }: ChargeContext, principal: number, work: Work): void {
  const cost = priceOf(CommandKind.Acquire, work) - 1;
  if (cost <= 0) return;
  const { buckets } = accounts;
  for (const { key, rate } of accounts.payersOf(principal)) {
    const creditRate = (rate * SET_CREDIT_S) / (1 + RATE_DEBT_S_MAX);
    buckets.charge(key, rate, buckets.charge(`sets:${key}`, creditRate, cost, nowUs), nowUs);
  }
}

/** Returns the payer that is in debt for this kind of command and when to ask again, or null. */
export function debtOf(
  { accounts, options }: ChargeContext,
  principal: number,
  kind: number,
): { readonly key: string; readonly waitMs: number } | null {
  for (const payer of accounts.payersOf(principal)) {
    const { key, rate } = bucketOf(payer, kind);
    const waitMs = accounts.buckets.debtMs(key, rate, options.clock.nowUs());
    if (waitMs > 0) return { key: payer.key, waitMs };
  }
  return null;
}

/** Replies with LIMIT and returns true if the caller is in debt for commands of this kind. */
export function refuseDebtor(
  state: QuotaContext,
  { connection, correlation }: PendingRead,
  kind: number,
): boolean {
  const debt = debtOf(state, connection.principal, kind);
  if (debt !== null)
    replyLimit(state, connection, correlation, {
      field: 'rate',
      key: debt.key,
      retryAfterMs: debt.waitMs,
    });
  return debt !== null;
}
