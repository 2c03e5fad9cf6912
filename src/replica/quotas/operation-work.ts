/**
 * The work of logged operations. The leader estimates it at admission, to bound how much of a
 * tenant's work can be ahead of another's renewal. It measures and charges it during apply.
 */
import { assert } from '../../collections/assert.js';
import { byteText } from '../../collections/byte-text.js';
import type { Command } from '../../core/locks/command.js';
import { DEADLOCK_VISITS_MAX } from '../../core/locks/grants/dependents.js';
import { CommandKind } from '../../schema/commands.js';
import { priceOf } from '../../schema/costs.js';
import type { Account } from '../connections/account.js';
import { Tally } from '../connections/in-flight.js';
import { UNAPPLIED_COST_LEAST, UNAPPLIED_COST_UNRATED, UNAPPLIED_RATE_SHARE } from '../limits.js';
import { type ChargeContext, type Excess, type QuotaContext, settledIndex } from './context.js';
import { chargeSet, chargeWork, debtOf } from './work-charges.js';

const RETRY_UNAPPLIED_MS = 5;
/** A search passes over most leases quickly, so this many are estimated as one visit. */
const LEASES_PER_VISIT = 4;
/** The estimate of a take-over counts no further, because counting is work too. */
const SESSION_NAMES_MAX = 16_384;

/**
 * True for an operation that can be costly each time it is repeated. One that ends leases or waits
 * can be costly too, but only once for what was acquired, so it is never held back.
 */
export function mayBeCostly({ kind, nameCount, ownerOffset }: Command): boolean {
  if (kind === CommandKind.Acquire) return nameCount > 1 || ownerOffset >= 0;
  return kind === CommandKind.SessionTakeOver || kind === CommandKind.Upgrade;
}

function nameBytesOf(command: Command): number {
  let bytes = 0;
  for (let at = 0; at < command.nameCount; at += 1) bytes += command.nameBytesAt(at);
  return bytes;
}

function unappliedBound({ quota: { rate }, hasShare }: Account): number {
  if (rate !== undefined) return Math.max(UNAPPLIED_COST_LEAST, rate / UNAPPLIED_RATE_SHARE);
  return hasShare ? UNAPPLIED_COST_UNRATED : Number.POSITIVE_INFINITY;
}

/** Returns the limit that a costly operation would exceed. The accounts must be settled first. */
export function overWork(state: QuotaContext, accounts: readonly Account[]): Excess | null {
  const { kind, principal } = state.command;
  const debt = debtOf(state, principal, kind);
  if (debt !== null) return { field: 'rate', key: debt.key, retryAfterMs: debt.waitMs };
  const full = accounts.find((each) => each.inFlight.count(Tally.Work) >= unappliedBound(each));
  if (full === undefined) return null;
  const field = full.quota.rate === undefined ? 'operations' : 'rate';
  return { field, key: full.key, retryAfterMs: RETRY_UNAPPLIED_MS };
}

/** Adds the estimate of a costly operation to the accounts, which have just tallied it. */
export function tallyWork(state: QuotaContext, accounts: readonly Account[]): void {
  const { kind, nameCount: names } = state.command;
  const [bytes, events] = [nameBytesOf(state.command), eventsOf(state)];
  const maySearch = noteOwner(state) && state.command.waitMs > 0;
  for (const account of accounts) {
    assert(!account.inFlight.isEmpty, 'an operation is tallied before its work');
    const visits = maySearch ? visitsOf(state, account) : 0;
    const cost = priceOf(kind, { names, bytes, events, visits });
    if (cost > 1) account.inFlight.addMore(Tally.Work, Math.round(cost));
  }
}

function eventsOf({ command, machine }: QuotaContext): number {
  if (command.kind === CommandKind.Acquire) return command.nameCount * (command.askYield ? 2 : 1);
  if (command.kind === CommandKind.Upgrade) {
    const { principal, lease0, lease1, lease2, lease3 } = command;
    return (
      1 + (machine.readLease(principal, lease0, lease1, lease2, lease3).moreNames?.length ?? 0)
    );
  }
  const { session0, session1, session2, session3 } = command;
  const slot = machine.sessionSlot(session0, session1, session2, session3);
  return slot < 0 ? 0 : machine.namesInSession(slot, SESSION_NAMES_MAX);
}

/** Returns true if the command's owner may have a lease or a wait when the command is applied. */
function noteOwner(state: QuotaContext): boolean {
  const { bytes, ownerOffset: at, ownerBytes, principal } = state.command;
  if (at < 0) return false;
  const { owners } = state.accounts;
  const key = `${principal}:${byteText(bytes, at, ownerBytes)}`;
  const isInFlight = (owners.get(key) ?? 0) > settledIndex(state);
  owners.set(key, state.raft.lastIndex + 1);
  return isInFlight || state.machine.hasOwner(principal, bytes.subarray(at, at + ownerBytes));
}

/**
 * Estimates the visits of a deadlock search. Only the latest search shows how many waits of other
 * tenants it reaches.
 */
function visitsOf(state: QuotaContext, account: Account): number {
  const { leases, waits } = account.counts(state.machine.usage, state.appliedIndex);
  const own = waits + (leases + account.inFlight.count(Tally.Acquires)) / LEASES_PER_VISIT;
  const latest = state.accounts.searchVisits.get(state.command.principal) ?? 0;
  return Math.max(latest, Math.min(own, DEADLOCK_VISITS_MAX));
}

/**
 * Measures each operation of an entry, with the jobs that follow it. It charges the principal in
 * the log, because the caller may have left or passed its deadline by then.
 */
export class WorkMeter {
  /** True while the open entry is measured. */
  isOn = false;
  /** These fields hold the measured operation (kind 0 is none) and the machine's earlier counts. */
  private kind = 0;
  private principal = 0;
  private names = 0;
  private bytes = 0;
  private revision = 0;
  private visits = 0;

  /** Only the leader that admitted an entry charges for it. */
  openEntry({ accounts, raft }: ChargeContext, term: number): void {
    this.isOn = accounts.hasRates && raft.leaderId === raft.nodeId && raft.term === term;
    this.kind = 0;
  }

  /** Charges for the previous operation, and begins to measure this one. */
  begin(state: ChargeContext, command: Command): void {
    this.finish(state);
    this.kind = command.kind;
    this.principal = command.principal;
    this.names = command.nameCount;
    this.bytes = nameBytesOf(command);
    this.revision = state.machine.revision;
    this.visits = state.machine.visits;
  }

  finish(state: ChargeContext): void {
    const { kind, principal, names, bytes } = this;
    if (kind === 0) return;
    this.kind = 0;
    const events = state.machine.revision - this.revision;
    const visits = state.machine.visits - this.visits;
    if (names === 1 && events <= 1 && visits === 0) return;
    if (kind === CommandKind.Acquire && visits > 0)
      state.accounts.searchVisits.set(principal, visits);
    const work = { names, bytes, events, visits };
    if (kind === CommandKind.Acquire && names > 1) chargeSet(state, principal, work);
    else chargeWork(state, principal, kind, work);
  }
}
