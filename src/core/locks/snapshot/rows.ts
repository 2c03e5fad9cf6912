/**
 * Snapshot format 1: one row per logical record. Row kinds and fields are on disk and must never
 * change. A row refers to a session or lock by its position among the rows of that kind, and to a
 * wait by its ticket. Slots, indexes, heaps and lists are not stored.
 */

import { textBytes } from '../../../collections/byte-text.js';
import type { RowWriter } from '../../../collections/row-bytes.js';
import { FEATURE_LEVEL_METADATA_ORDER } from '../../../schema/lock-commands.js';
import { OPTION_COLUMNS } from '../../../schema/rows/lease-options.js';
import { type SettingName, SettingNumber } from '../../../schema/settings.js';
import { FEATURE_LEVEL_SYNC } from '../../../schema/shards/layout.js';
import type { MachineState, MembersReading } from '../machine-state.js';
import type { ClaimTable } from '../tables/claim-table.js';
import type { DisabledRule } from '../tables/disabled-names.js';
import { NONE } from '../tables/table.js';

/** First byte of a row. Rows come in the order of this list. */
export const RowKind = {
  /** Counters and settings; the first row, and one only. */
  Head: 1,
  /** The end of a restore grace, if there is one. */
  Grace: 10,
  /** The membership, if it has changed since bootstrap. */
  Members: 11,
  /** The feature level, if it is above 1. */
  Level: 12,
  Session: 2,
  Lock: 3,
  Lease: 4,
  /** A lease that has ended and still keeps its locks; from feature level 6. */
  Delay: 14,
  Wait: 5,
  Result: 6,
  Ended: 7,
  /** A name or prefix that is disabled. */
  Disabled: 9,
  /** A principal, role, quota or policy, or the switches; from feature level 4. */
  Access: 13,
  /** A part of the shard map (shard-rows.ts). */
  Shards: 16,
  /** The last row: how many came before it. */
  End: 8,
} as const;

/** Position of each kind in that order. */
export const ROW_ORDER: readonly number[] = Object.values(RowKind);

/**
 * From feature level 6, the first byte of a lease, delay or wait with options. They and the further
 * locks of a set come next, and then the ordinary row, with its kind.
 */
export const WITH_OPTIONS = 15;

/** Blocked: it has waiters and no holder, but is not reserved; from feature level 6. */
export const LockUse = { InUse: 0, Idle: 1, Blocked: 2 } as const;

/** The position that stands for no record. */
export const NO_ROW = 0xffff_ffff;

/** Row positions of sessions and locks by slot, for references from later rows. */
export interface RowPositions {
  readonly sessions: Uint32Array;
  readonly locks: Uint32Array;
}

export function writeHead(state: MachineState, out: RowWriter): void {
  out.u8(RowKind.Head);
  out.number(state.appliedIndex);
  out.number(state.now);
  out.number(state.revision);
  out.number(state.idleFloor);
  out.number(state.sessionNumber);
  out.number(state.results.lastOrdinal);
  const names = Object.keys(SettingNumber) as SettingName[];
  out.u32(names.length);
  for (const name of names) {
    out.u32(SettingNumber[name]);
    out.number(state.settings[name]);
  }
}

export function writeGrace(state: MachineState, out: RowWriter): void {
  out.u8(RowKind.Grace);
  out.number(state.grantsFrom);
}

export function writeMembers({ index, record }: MembersReading, out: RowWriter): void {
  out.u8(RowKind.Members);
  out.number(index);
  out.block(record);
}

export function writeLevel({ featureLevel }: MachineState, out: RowWriter): void {
  out.u8(RowKind.Level);
  out.number(featureLevel);
}

export function writeSession(state: MachineState, slot: number, out: RowWriter): void {
  const { sessions } = state;
  out.u8(RowKind.Session);
  out.u32(sessions.id0[slot] as number);
  out.u32(sessions.id1[slot] as number);
  out.u32(sessions.id2[slot] as number);
  out.u32(sessions.id3[slot] as number);
  out.u32(sessions.secret0[slot] as number);
  out.u32(sessions.secret1[slot] as number);
  out.u32(sessions.secret2[slot] as number);
  out.u32(sessions.secret3[slot] as number);
  out.number(sessions.number[slot] as number);
  out.u32(sessions.principal[slot] as number);
  out.u8(sessions.state[slot] as number);
  out.number(sessions.ttlMs[slot] as number);
  out.number(sessions.renewedAt[slot] as number);
  out.number(sessions.deadline[slot] as number);
  out.number(sessions.endedAt[slot] as number);
  out.number(sessions.floor[slot] as number);
  out.number(sessions.cumulativeAck[slot] as number);
  // The retention is stored because the setting may have changed since it was computed.
  out.number(sessions.retentionOf(slot));
  writeBytes(state, sessions.metadata[slot] as number, out);
  if (state.featureLevel >= FEATURE_LEVEL_SYNC)
    writeBytes(state, sessions.parts[slot] as number, out);
}

export function writeLock(state: MachineState, slot: number, out: RowWriter): void {
  const { locks } = state;
  out.u8(RowKind.Lock);
  const isReserved = state.grantsFrom > 0 && state.reserved.has(slot);
  const isBlocked = locks.holder[slot] === NONE && !isReserved;
  out.u8(locks.isIdleAt(slot) ? LockUse.Idle : isBlocked ? LockUse.Blocked : LockUse.InUse);
  out.number(locks.lastRevision[slot] as number);
  writeBytes(state, locks.name[slot] as number, out);
}

/** A snapshot has the option columns of its feature level, which an earlier row states. */
function writeOptions(
  { featureLevel }: MachineState,
  claims: ClaimTable,
  slot: number,
  positions: RowPositions,
  out: RowWriter,
): void {
  const options = claims.optionsOf(slot);
  if (options === null) return;
  out.u8(WITH_OPTIONS);
  out.u8(options.mode);
  out.u8(options.asksYield ? 1 : 0);
  out.u8(options.isBestEffort ? 1 : 0);
  for (const { key, level } of OPTION_COLUMNS) {
    if (level <= featureLevel) out.u32(Number(options[key]));
  }
  const { owner } = options;
  if (owner === null) out.absent();
  else out.string(owner, 0, owner.length);
  out.u8(options.setSize);
  for (const lock of claims.locksOf(slot).slice(1)) out.u32(positions.locks[lock] as number);
}

/** A delay is written as a lease without id or session, after the revision of its beginning. */
export function writeLease(
  state: MachineState,
  slot: number,
  positions: RowPositions,
  out: RowWriter,
): void {
  const { leases } = state;
  writeOptions(state, leases, slot, positions, out);
  out.u8(leases.isDelay(slot) ? RowKind.Delay : RowKind.Lease);
  if (leases.isDelay(slot)) out.number(leases.endedRevision[slot] as number);
  out.u32(leases.id0[slot] as number);
  out.u32(leases.id1[slot] as number);
  out.u32(leases.id2[slot] as number);
  out.u32(leases.id3[slot] as number);
  out.u32(positions.locks[leases.lock[slot] as number] as number);
  out.u32(positionOf(positions.sessions, leases.session[slot] as number));
  out.u32(leases.principal[slot] as number);
  out.number(leases.token[slot] as number);
  out.number(leases.grantedAt[slot] as number);
  out.number(leases.renewedAt(slot));
  out.number(leases.ttlMs[slot] as number);
  out.number(leases.deadlineFloor[slot] as number);
  writeBytes(state, leases.metadata[slot] as number, out);
  if (leases.metadata[slot] !== 0 && state.featureLevel >= FEATURE_LEVEL_METADATA_ORDER) {
    out.u32(leases.metadataOrder[slot] as number);
  }
}

export function writeWait(
  state: MachineState,
  slot: number,
  positions: RowPositions,
  out: RowWriter,
): void {
  const { waits } = state;
  writeOptions(state, waits, slot, positions, out);
  out.u8(RowKind.Wait);
  out.number(waits.place[slot] as number);
  out.u32(positions.locks[waits.lock[slot] as number] as number);
  out.u32(positionOf(positions.sessions, waits.session[slot] as number));
  out.u32(waits.principal[slot] as number);
  out.number(waits.queuedAt[slot] as number);
  out.number(waits.until[slot] as number);
  out.number(waits.keptUntil[slot] as number);
  out.number(waits.ttlMs[slot] as number);
  writeBytes(state, waits.metadata[slot] as number, out);
}

export function writeEnded(state: MachineState, slot: number, out: RowWriter): void {
  const { ended } = state;
  out.u8(RowKind.Ended);
  for (let word = 0; word < 4; word += 1) out.u32(ended.wordOf(slot, word));
  out.u32(ended.principalOf(slot));
  out.u8(ended.causeOf(slot));
  out.number(ended.revisionOf(slot));
}

export function writeDisabled(state: MachineState, rule: DisabledRule, out: RowWriter): void {
  out.u8(RowKind.Disabled);
  out.u8(rule.isPrefix ? 1 : 0);
  out.number(rule.revision);
  out.number(rule.since);
  out.u32(rule.principal);
  writeBytes(state, rule.name, out);
  writeBytes(state, rule.actor, out);
  writeBytes(state, rule.reason, out);
}

export function writeAccess(key: string, text: string, out: RowWriter): void {
  out.u8(RowKind.Access);
  out.block(textBytes(key));
  out.block(textBytes(text));
}

export function writeEnd(rows: number, out: RowWriter): void {
  out.u8(RowKind.End);
  out.number(rows);
}

function positionOf(positions: Uint32Array, slot: number): number {
  return slot === NONE ? NO_ROW : (positions[slot] as number);
}

export function writeBytes(state: MachineState, handle: number, out: RowWriter): void {
  const { store } = state;
  if (handle === 0) out.absent();
  else out.string(store.pageOf(handle), store.offsetOf(handle), store.lengthOf(handle));
}
