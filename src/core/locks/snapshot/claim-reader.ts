/** Reads and validates the snapshot rows of locks, and of the leases, delays and waits on them. */
import type { RowReader } from '../../../collections/row-bytes.js';
import { CAPACITY_MAX, NAME_SET_MAX, OWNER_BYTES_MAX } from '../../../limits.js';
import { FEATURE_LEVEL_METADATA_ORDER } from '../../../schema/lock-commands.js';
import { Mode } from '../../../schema/primitives.js';
import type { LeaseOptions } from '../../../schema/rows/lease-options.js';
import { DEFAULT_OPTIONS, OPTION_COLUMNS, setOption } from '../../../schema/rows/lease-options.js';
import { mayJoin } from '../grants/capacities.js';
import { leaseDeadline } from '../grants/deadlines.js';
import { claimLocks, firstClaim, fits } from '../grants/holders.js';
import { appendToSession } from '../grants/lease-rules.js';
import { linkWait } from '../grants/queue-rules.js';
import { reserveLock } from '../grants/reserved-locks.js';
import type { MachineState } from '../machine-state.js';
import { chargeClaim } from '../tables/state-size.js';
import { NONE } from '../tables/table.js';
import { LockUse, NO_ROW } from './rows.js';

/** The next string, as a handle that its record owns; 0 when it is absent. */
export function readBytes(state: MachineState, input: RowReader): number {
  input.string();
  if (input.stringOffset < 0) return 0;
  return state.store.store(input.bytes, input.stringOffset, input.stringBytes);
}

/** True when `row` is the position of a live record of a table with `count` of them, or none. */
export function isPosition(row: number, count: number): boolean {
  return row === NO_ROW || row < count;
}

function slotOf(row: number): number {
  return row === NO_ROW ? NONE : row;
}

function areValid({ mode, permits, capacity, setSize, owner }: LeaseOptions): boolean {
  if (setSize < 1 || setSize > NAME_SET_MAX || (owner?.length ?? 0) > OWNER_BYTES_MAX) return false;
  if (mode !== Mode.Semaphore) return mode < Mode.Semaphore && permits + capacity === 0;
  return setSize === 1 && permits >= 1 && permits <= capacity && capacity <= CAPACITY_MAX;
}

/** Writes no zeroes, which would make their pages resident. False if the TTL is out of range. */
function readLeaseTimes(state: MachineState, slot: number, input: RowReader): boolean {
  const { leases } = state;
  const grantedAt = input.number();
  const renewedAfter = input.number() - grantedAt;
  const ttlMs = input.number();
  const deadlineFloor = input.number();
  const metadata = readBytes(state, input);
  const hasOrder = metadata !== 0 && state.featureLevel >= FEATURE_LEVEL_METADATA_ORDER;
  const metadataOrder = hasOrder ? input.u32() : 0;
  if (metadataOrder !== 0) leases.metadataOrder[slot] = metadataOrder;
  leases.grantedAt[slot] = grantedAt;
  leases.ttlMs[slot] = ttlMs;
  if (renewedAfter !== 0) leases.renewedAfter[slot] = renewedAfter;
  if (deadlineFloor !== 0) leases.deadlineFloor[slot] = deadlineFloor;
  if (metadata !== 0) leases.metadata[slot] = metadata;
  return leases.ttlMs[slot] === ttlMs;
}

/** Each method returns false for an invalid row. */
export class ClaimReader {
  /** Locks that have got a holder, delay or waiter. */
  locksInUse = 0;
  private readonly blocked = new Set<number>();
  /** The options and the further locks of the row that is being read. */
  private options: LeaseOptions | null = null;
  private moreLocks: number[] = [];

  readLock(state: MachineState, input: RowReader): boolean {
    const { locks } = state;
    const use = input.u8();
    const lastRevision = input.number();
    input.string();
    const { bytes, stringOffset, stringBytes } = input;
    if (stringOffset < 0 || locks.find(bytes, stringOffset, stringBytes) !== NONE) return false;
    const slot = locks.create(bytes, stringOffset, stringBytes);
    locks.lastRevision[slot] = lastRevision;
    if (use === LockUse.Idle) locks.becomeIdle(slot);
    else if (use === LockUse.Blocked) this.blocked.add(slot);
    return true;
  }

  readOptions(input: RowReader, featureLevel: number): boolean {
    const options = { ...DEFAULT_OPTIONS };
    options.mode = input.u8();
    options.asksYield = input.u8() === 1;
    options.isBestEffort = input.u8() === 1;
    for (const column of OPTION_COLUMNS) {
      if (column.level <= featureLevel) setOption(options, column, input.u32());
    }
    input.string();
    const { bytes, stringOffset: at, stringBytes } = input;
    if (at >= 0) options.owner = bytes.subarray(at, at + stringBytes);
    options.setSize = input.u8();
    for (let name = 1; name < options.setSize; name += 1) this.moreLocks.push(input.u32());
    this.options = options;
    return areValid(this.options);
  }

  readLease(state: MachineState, input: RowReader, isDelay: boolean): boolean {
    const { leases, sessions } = state;
    const { options } = this;
    const endedRevision = isDelay ? input.number() : 0;
    const slot = leases.create(input.u32(), input.u32(), input.u32(), input.u32());
    const lock = input.u32();
    const sessionRow = input.u32();
    const session = slotOf(sessionRow);
    const principal = input.u32();
    leases.lock[slot] = lock;
    leases.session[slot] = session;
    leases.principal[slot] = principal;
    leases.token[slot] = input.number();
    if (!readLeaseTimes(state, slot, input) || !isPosition(sessionRow, sessions.count))
      return false;
    const locks = this.takeLocks(state, lock);
    const { mode, permits, capacity } = options ?? DEFAULT_OPTIONS;
    if (locks === null || !locks.every((each) => fits(state, each, mode, permits, capacity)))
      return false;
    if (isDelay) {
      if (options === null || session !== NONE || !(endedRevision > 0)) return false;
      leases.becomeDelay(slot, leases.deadlineFloor[slot] as number, endedRevision);
    }
    claimLocks(state, slot, locks, options);
    if (session !== NONE) appendToSession(state, slot, session);
    leases.deadlines.push(slot, Math.max(0, leaseDeadline(state, slot)));
    chargeClaim(state, leases, slot).leases += locks.length;
    return true;
  }

  readWait(state: MachineState, input: RowReader): boolean {
    const { waits, sessions } = state;
    const { options } = this;
    const slot = waits.create(input.number());
    const lock = input.u32();
    const sessionRow = input.u32();
    waits.session[slot] = slotOf(sessionRow);
    waits.principal[slot] = input.u32();
    waits.queuedAt[slot] = input.number();
    waits.until[slot] = input.number();
    waits.keptUntil[slot] = input.number();
    waits.ttlMs[slot] = input.number();
    waits.metadata[slot] = readBytes(state, input);
    const locks = this.takeLocks(state, lock);
    if (locks === null || !isPosition(sessionRow, sessions.count)) return false;
    linkWait(state, slot, locks, options);
    return locks.every((each) => this.keepReserved(state, each));
  }

  /** The locks of the row, which uses up its options. Null unless all of them can have it. */
  private takeLocks(state: MachineState, first: number): number[] | null {
    const { locks } = state;
    const all = [first, ...this.moreLocks];
    const { capacity } = this.options ?? DEFAULT_OPTIONS;
    this.options = null;
    this.moreLocks.length = 0;
    if (all.length > 1 && new Set(all).size < all.length) return null;
    for (const lock of all) {
      if (lock >= locks.count || locks.isIdleAt(lock)) return null;
      if (firstClaim(state, lock) === NONE && locks.waiters[lock] === 0) this.locksInUse += 1;
      else if (!mayJoin(state, lock, capacity)) return null;
    }
    return all;
  }

  /** Waiters without a holder are reserved in the grace of a restored state, unless blocked. */
  private keepReserved(state: MachineState, lock: number): boolean {
    if (state.locks.holder[lock] !== NONE || this.blocked.has(lock)) return true;
    if (state.grantsFrom === 0) return false;
    if (!state.reserved.has(lock)) reserveLock(state, lock);
    return true;
  }
}
