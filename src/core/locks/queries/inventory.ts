/**
 * Paged, read-only listings of all sessions and waits for operators, without secrets or lease ids.
 *
 * Pages follow slot order, so a record that outlives a listing appears exactly once. Slots differ
 * between nodes, and change only when a snapshot is installed or a table shrinks.
 */

import type { IdWords, Reading } from '../../../schema/rows/define.js';
import type { INVENTORY_ROWS } from '../../../schema/rows/inventory-rows.js';
import { waitDeadline } from '../grants/deadlines.js';
import type { MachineState } from '../machine-state.js';
import { SessionState } from '../tables/session-table.js';
import { NONE, type Table } from '../tables/table.js';
import { copyBytes, readWaiter } from './lock-state.js';

export type ListedSession = Reading<typeof INVENTORY_ROWS.sessions>;
export type ListedWait = Reading<typeof INVENTORY_ROWS.waits>;

/** A page starts at a position and has at most `limit` rows from at most `visitsMax` slots. */
export interface PageBounds {
  readonly from: number;
  readonly limit: number;
  readonly visitsMax: number;
}

export interface Page<Row> {
  readonly rows: readonly Row[];
  /** The position at which the next page begins, null on the last page. */
  readonly next: number | null;
  /** The number of slots visited. */
  readonly visits: number;
}

/** Live sessions, excluding those that are overdue or kept only for their results. */
export function listSessions(state: MachineState, bounds: PageBounds): Page<ListedSession> {
  const { sessions, now } = state;
  return walk(sessions, bounds, (slot) => {
    const deadline = sessions.deadline[slot] as number;
    if (sessions.state[slot] !== SessionState.Live || deadline <= now) return null;
    return {
      id: idWords(state, slot),
      ttlMs: sessions.ttlMs[slot] as number,
      renewedAt: sessions.renewedAt[slot] as number,
      deadline,
      hasLeases: sessions.firstLease[slot] !== NONE,
      principal: sessions.principal[slot] as number,
      metadata: copyBytes(state, sessions.metadata[slot] as number),
    };
  });
}

/** Waits that are not overdue. A set has a row for each name. */
export function listWaits(state: MachineState, bounds: PageBounds): Page<ListedWait> {
  const { waits, locks, store, now } = state;
  return walk(waits, bounds, (row) => {
    const slot = waits.primaryOf(row);
    if (waitDeadline(state, slot) <= now) return null;
    const session = waits.session[slot] as number;
    return {
      name: store.copyOf(locks.name[waits.lock[row] as number] as number),
      session: session === NONE ? null : idWords(state, session),
      ...readWaiter(state, slot),
    };
  });
}

/** `read` gives the row of a live slot, or null for one that is not shown. */
function walk<Row>(
  table: Table,
  { from, limit, visitsMax }: PageBounds,
  read: (slot: number) => Row | null,
): Page<Row> {
  const { highest } = table.slots;
  const rows: Row[] = [];
  let slot = from;
  for (; slot <= highest && rows.length < limit && slot - from < visitsMax; slot += 1) {
    const row = table.isLive(slot) ? read(slot) : null;
    if (row !== null) rows.push(row);
  }
  return { rows, next: slot > highest ? null : slot, visits: slot - from };
}

export function idWords({ sessions }: MachineState, slot: number): IdWords {
  const { id0, id1, id2, id3 } = sessions;
  return [id0[slot] as number, id1[slot] as number, id2[slot] as number, id3[slot] as number];
}
