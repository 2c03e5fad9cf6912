/**
 * Writes a lock machine's state as rows, in chunks that end at row boundaries. Lists are written in
 * order, so that the reader only appends. Blocks until done, so it must not run on a thread that
 * serves requests.
 */

import { RowWriter } from '../../../collections/row-bytes.js';
import { FEATURE_LEVEL_FIRST } from '../../../schema/define.js';
import { RECORD_BYTES_MAX } from '../access/records.js';
import type { MachineState } from '../machine-state.js';
import type { ClaimTable } from '../tables/claim-table.js';
import { NONE, type Table } from '../tables/table.js';
import { writeResult } from './result-rows.js';
import {
  NO_ROW,
  type RowPositions,
  writeAccess,
  writeDisabled,
  writeEnd,
  writeEnded,
  writeGrace,
  writeHead,
  writeLease,
  writeLevel,
  writeLock,
  writeMembers,
  writeSession,
  writeWait,
} from './rows.js';
import { writeShards } from './shard-rows.js';

const NO_BYTES = new Uint8Array(0);

/** Rows in chunks of at most `chunkBytesMax` bytes and one row. */
class ChunkWriter {
  readonly out: RowWriter;
  rows = 0;

  constructor(
    private readonly chunkBytesMax: number,
    private readonly emit: (chunk: Uint8Array) => void,
  ) {
    this.out = new RowWriter(chunkBytesMax);
  }

  /** A row is complete. */
  endRow(): void {
    this.rows += 1;
    if (this.out.length >= this.chunkBytesMax) this.flush();
  }

  flush(): void {
    if (this.out.length > 0) this.emit(this.out.take());
  }
}

/**
 * Writes `state` between two entries. `emit` gets each chunk in turn, about `chunkBytesMax` bytes
 * and never more than a row above it; the bytes are its own until it returns.
 */
export function writeSnapshot(
  state: MachineState,
  chunkBytesMax: number,
  emit: (chunk: Uint8Array) => void,
): void {
  const chunks = new ChunkWriter(chunkBytesMax, emit);
  const { out } = chunks;
  writeHead(state, out);
  chunks.endRow();
  if (state.grantsFrom > 0) {
    writeGrace(state, out);
    chunks.endRow();
  }
  if (state.members !== null) {
    writeMembers(state.members, out);
    chunks.endRow();
  }
  if (state.featureLevel > FEATURE_LEVEL_FIRST) {
    writeLevel(state, out);
    chunks.endRow();
  }
  const sessions = writeSessions(state, chunks);
  const locks = writeLocks(state, chunks);
  const positions: RowPositions = { sessions, locks };
  if (state.leases.optionsCount > 0) writeLeasesSorted(state, positions, chunks);
  else writeLeases(state, positions, chunks);
  // Ticket order is that of all lists of waits.
  for (const wait of sortedClaims(state.waits, (slot) => state.waits.place[slot] as number)) {
    writeWait(state, wait, positions, out);
    chunks.endRow();
  }
  writeResults(state, sessions, chunks);
  const { ended, disabled } = state;
  for (let position = 0; position < ended.count; position += 1) {
    writeEnded(state, ended.slotAt(position), out);
    chunks.endRow();
  }
  for (let position = 0; position < disabled.count; position += 1) {
    writeDisabled(state, disabled.at(position), out);
    chunks.endRow();
  }
  const { texts } = state.access;
  for (const key of Object.keys(texts).sort()) {
    // From level 10, a record can be too long for a row. Its first parts have no key.
    const text = texts[key] as string;
    for (let at = 0; at < text.length; at += RECORD_BYTES_MAX) {
      const end = at + RECORD_BYTES_MAX;
      writeAccess(end < text.length ? '' : key, text.slice(at, end), out);
      chunks.endRow();
    }
  }
  writeShards(state.shards, out, () => chunks.endRow());
  writeEnd(chunks.rows, out);
  chunks.flush();
}

function noPositions(table: Table): Uint32Array {
  return new Uint32Array(table.slots.highest + 1);
}

function writeSessions(state: MachineState, chunks: ChunkWriter): Uint32Array {
  const { sessions } = state;
  const positions = noPositions(sessions);
  let position = 0;
  for (let slot = 0; slot <= sessions.slots.highest; slot += 1) {
    if (!sessions.isLive(slot)) continue;
    positions[slot] = position;
    position += 1;
    writeSession(state, slot, chunks.out);
    chunks.endRow();
  }
  return positions;
}

/**
 * Locks in use by name, so that the reader appends to the name order; then idle locks, oldest
 * first.
 */
function writeLocks(state: MachineState, chunks: ChunkWriter): Uint32Array {
  const { locks } = state;
  const positions = noPositions(locks);
  let position = 0;
  const writeOne = (slot: number): void => {
    positions[slot] = position;
    position += 1;
    writeLock(state, slot, chunks.out);
    chunks.endRow();
  };
  locks.order.seek(NO_BYTES, 0, 0, false);
  for (let slot = locks.order.nextSlot(); slot !== NONE; slot = locks.order.nextSlot()) {
    if (!locks.isIdleAt(slot)) writeOne(slot);
  }
  for (let slot = locks.oldestIdle; slot !== NONE; slot = locks.nextIdleOf(slot)) writeOne(slot);
  return positions;
}

/** Token order is that of all lists of leases. Delays follow, in the order in which they began. */
function writeLeasesSorted(
  state: MachineState,
  positions: RowPositions,
  chunks: ChunkWriter,
): void {
  const { token, endedRevision } = state.leases;
  const slots = sortedClaims(
    state.leases,
    (slot) => endedRevision[slot] || (token[slot] as number),
  );
  for (const isDelay of [false, true]) {
    for (const slot of slots) {
      if (state.leases.isDelay(slot) !== isDelay) continue;
      writeLease(state, slot, positions, chunks.out);
      chunks.endRow();
    }
  }
}

/** Ordinary leases need no sorting: each session's in list order, then those without a session. */
function writeLeases(state: MachineState, positions: RowPositions, chunks: ChunkWriter): void {
  const { sessions, leases } = state;
  for (let session = 0; session <= sessions.slots.highest; session += 1) {
    if (!sessions.isLive(session)) continue;
    let lease = sessions.firstLease[session] as number;
    while (lease !== NONE) {
      writeLease(state, lease, positions, chunks.out);
      chunks.endRow();
      lease = leases.nextInSession[lease] as number;
    }
  }
  for (let lease = 0; lease <= leases.slots.highest; lease += 1) {
    if (!leases.isLive(lease) || leases.session[lease] !== NONE) continue;
    writeLease(state, lease, positions, chunks.out);
    chunks.endRow();
  }
}

function writeResults(state: MachineState, sessions: Uint32Array, chunks: ChunkWriter): void {
  const { results, freeResults } = state;
  for (let slot = 0; slot <= results.slots.highest; slot += 1) {
    if (!results.isLive(slot)) continue;
    writeResult(state, results.load(slot), sessions[results.session[slot]!]!, chunks.out);
    chunks.endRow();
  }
  for (let slot = 0; slot <= freeResults.slots.highest; slot += 1) {
    if (!freeResults.isLive(slot)) continue;
    writeResult(state, freeResults.load(slot), NO_ROW, chunks.out);
    chunks.endRow();
  }
}

/** The slots of the primaries. */
function sortedClaims(claims: ClaimTable, keyOf: (slot: number) => number): Int32Array {
  const slots = new Int32Array(claims.count - claims.setEntryCount);
  let count = 0;
  for (let slot = 0; slot <= claims.slots.highest; slot += 1) {
    if (!claims.isLive(slot) || claims.isSetEntry(slot)) continue;
    slots[count] = slot;
    count += 1;
  }
  return slots.sort((a, b) => keyOf(a) - keyOf(b));
}
