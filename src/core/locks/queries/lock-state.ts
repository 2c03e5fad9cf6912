/**
 * Read-only queries of locks and their queues. Expiry is judged at the last applied timestamp,
 * without ending anything.
 */

import { Mode } from '../../../schema/primitives.js';
import type { Entries, Reading } from '../../../schema/rows/define.js';
import {
  DELAY_NAMES,
  FENCING_NAMES,
  type HOLDER_ROW,
  type LOCK_ROW,
  type RULE_ROW,
  type WAITER_ROW,
} from '../../../schema/rows/lock-rows.js';
import { BEST_EFFORT } from '../access/policy-rules.js';
import { capacityOf } from '../grants/capacities.js';
import { leaseDeadline, waitDeadline } from '../grants/deadlines.js';
import { delaysOf, firstClaim, holdersOf, holderWithToken } from '../grants/holders.js';
import type { MachineState } from '../machine-state.js';
import { lastRevisionOf } from '../shards/routing.js';
import type { DisabledRule } from '../tables/disabled-names.js';
import { NONE } from '../tables/table.js';

export type HolderReading = Reading<typeof HOLDER_ROW>;
export type WaiterReading = Reading<typeof WAITER_ROW>;
/** Its rows leave out what is overdue, but its counts include that until it is swept. */
export type LockReading = Reading<typeof LOCK_ROW>;
export type RuleReading = Reading<typeof RULE_ROW>;

export interface LockPage {
  readonly locks: readonly LockReading[];
  /** The name after which the next page begins, null on the last page. */
  readonly cursor: Uint8Array | null;
  /** The number of names visited. */
  readonly visits: number;
}

/** The lock with this name and its first `queueMax` waiters, or null when it has no record. */
export function readLock(
  state: MachineState,
  bytes: Uint8Array,
  offset: number,
  length: number,
  queueMax: number,
): LockReading | null {
  const lock = state.locks.find(bytes, offset, length);
  return lock === NONE ? null : readSlot(state, lock, queueMax);
}

/**
 * Locks whose name starts with one of `prefixes`, which are disjoint and in byte order, after the
 * name `cursor` (null: from the first), at most `limit`. Idle locks are passed over, at most
 * `visitsMax` of them a page. The page's cursor is always under one of the prefixes.
 */
export function listLocks(
  state: MachineState,
  prefixes: readonly Uint8Array[],
  cursor: Uint8Array | null,
  limit: number,
  visitsMax: number,
): LockPage {
  const { order, name } = state.locks;
  const found: LockReading[] = [];
  let visits = 0;
  let last = NONE;
  for (const prefix of prefixes) {
    if (cursor === null || isBefore(cursor, prefix)) order.seek(prefix, 0, prefix.length, false);
    else order.seek(cursor, 0, cursor.length, true);
    let lock = order.nextSlot();
    while (lock !== NONE && startsWith(state, lock, prefix)) {
      const isFull = found.length === limit && isShown(state, lock);
      if (isFull || visits === visitsMax) {
        return { locks: found, cursor: state.store.copyOf(name[last] as number), visits };
      }
      if (isShown(state, lock)) found.push(readSlot(state, lock, 0));
      visits += 1;
      last = lock;
      lock = order.nextSlot();
    }
  }
  return { locks: found, cursor: null, visits };
}

function isBefore(left: Uint8Array, right: Uint8Array): boolean {
  const at = left.findIndex((byte, position) => byte !== right[position]);
  return at < 0 ? left.length < right.length : (left[at] as number) < (right[at] ?? -1);
}

/** The oldest rule that disables the lock of this name, or null. */
export function readRule(
  state: MachineState,
  bytes: Uint8Array,
  offset: number,
  length: number,
): RuleReading | null {
  const rule = state.disabled.covering(bytes, offset, length);
  return rule === undefined ? null : ruleReading(state, rule);
}

/** Every rule that disables a name or prefix, oldest first. */
export function readRules(state: MachineState): RuleReading[] {
  const { disabled } = state;
  return Array.from({ length: disabled.count }, (_, at) => ruleReading(state, disabled.at(at)));
}

function ruleReading(state: MachineState, rule: DisabledRule): RuleReading {
  const { isPrefix, revision, since, principal } = rule;
  const name = state.store.copyOf(rule.name);
  const [actor, reason] = [copyBytes(state, rule.actor), copyBytes(state, rule.reason)];
  return { name, isPrefix, revision, since, principal, actor, reason };
}

function isShown(state: MachineState, lock: number): boolean {
  return !state.locks.isIdleAt(lock);
}

export function startsWith(state: MachineState, lock: number, prefix: Uint8Array): boolean {
  const { store, locks } = state;
  const name = locks.name[lock] as number;
  if (store.lengthOf(name) < prefix.length) return false;
  const page = store.pageOf(name);
  const offset = store.offsetOf(name);
  for (let i = 0; i < prefix.length; i += 1) if (page[offset + i] !== prefix[i]) return false;
  return true;
}

function readSlot(state: MachineState, lock: number, queueMax: number): LockReading {
  const { locks, waits, store, now } = state;
  const queue: WaiterReading[] = [];
  let row = locks.firstWait(lock);
  while (row !== NONE && queue.length < queueMax) {
    const wait = waits.primaryOf(row);
    if (waitDeadline(state, wait) > now) queue.push(readWaiter(state, wait));
    row = waits.nextInQueue[row] as number;
  }
  const name = store.copyOf(locks.name[lock] as number);
  const holders = readHolders(state, lock, Math.max(1, queueMax));
  const [holder = null] = holders;
  const use = readUse(state, lock, queueMax === 0 ? [] : holders);
  const isBestEffort =
    holder === null
      ? state.access.policyOf(name, 0, name.length)?.fencing === BEST_EFFORT
      : holder.options?.isBestEffort === true;
  return {
    name,
    revision: lastRevisionOf(state, lock, name, 0, name.length),
    holder,
    waiters: locks.waiters[lock] as number,
    queue,
    ...(use && { use }),
    fencing: FENCING_NAMES.indexOf(isBestEffort ? 'best-effort' : 'required'),
  };
}

function readHolders(state: MachineState, lock: number, countMax: number): HolderReading[] {
  const holders: HolderReading[] = [];
  for (const lease of holdersOf(state, lock)) {
    const holder = readHolder(state, lease);
    if (holder !== null && holders.push(holder) === countMax) break;
  }
  return holders;
}

function readUse(
  state: MachineState,
  lock: number,
  holders: readonly HolderReading[],
): Entries<typeof LOCK_ROW> | null {
  const { locks, leases } = state;
  const claim = firstClaim(state, lock);
  const capacity = capacityOf(state, lock);
  const isYieldRequested = locks.yieldRequests[lock] !== 0;
  const hasOptions = claim !== NONE && leases.flags[claim] !== 0;
  if (!hasOptions && capacity === 0 && !isYieldRequested) return null;
  const delay = delaysOf(state, lock).next().value ?? NONE;
  const until = delay === NONE ? 0 : leaseDeadline(state, delay);
  const idleMode = capacity === 0 ? null : Mode.Semaphore;
  return {
    mode: claim === NONE ? idleMode : (leases.mode[claim] as number),
    capacity,
    permitsTaken: locks.permitsTaken[lock] as number,
    holderCount: locks.holder[lock] === NONE ? 0 : Math.max(1, locks.shares[lock] as number),
    holders,
    unavailableUntil: until,
    delay: delay === NONE ? null : DELAY_NAMES.indexOf(causeOfDelay(state, delay, until)),
    isYieldRequested,
  };
}

function causeOfDelay(
  { leases }: MachineState,
  delay: number,
  until: number,
): (typeof DELAY_NAMES)[number] {
  const heldUntil = (leases.grantedAt[delay] as number) + (leases.holdMsMin[delay] as number);
  return until === heldUntil ? 'hold_ms_min' : 'lock_delay';
}

/** Null if the lease is overdue. */
export function readHolder(state: MachineState, lease: number): HolderReading | null {
  const { leases } = state;
  const deadline = leaseDeadline(state, lease);
  if (deadline <= state.now) return null;
  const options = leases.optionsOf(lease);
  return {
    token: leases.token[lease] as number,
    since: leases.grantedAt[lease] as number,
    deadline,
    renewedAt: leases.renewedAt(lease),
    principal: leases.principal[lease] as number,
    hasSession: leases.session[lease] !== NONE,
    metadata: copyBytes(state, leases.metadata[lease] as number),
    ...(options && { options }),
  };
}

/** True if a lease with this token holds the lock and is not overdue. */
export function isHolder(state: MachineState, name: Uint8Array, token: number): boolean {
  const lock = state.locks.find(name, 0, name.length);
  const lease = lock === NONE ? NONE : holderWithToken(state, lock, token);
  return lease !== NONE && leaseDeadline(state, lease) > state.now;
}

export function readWaiter(state: MachineState, wait: number): WaiterReading {
  const { waits } = state;
  const options = waits.optionsOf(wait);
  return {
    place: waits.place[wait] as number,
    since: waits.queuedAt[wait] as number,
    until: waitDeadline(state, wait),
    principal: waits.principal[wait] as number,
    metadata: copyBytes(state, waits.metadata[wait] as number),
    ...(options && { options }),
  };
}

export function copyBytes(state: MachineState, handle: number): Uint8Array | null {
  return handle === 0 ? null : state.store.copyOf(handle);
}
