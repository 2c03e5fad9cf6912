/**
 * Audit rows: an event together with the operation that caused it.
 *
 * A row is [revision, kind, name, token, place, cause, principal, cluster_time, log_index, actor,
 * command|nil, request|nil, session|nil, trace|nil, asked_by|nil, reason|nil, refusals|nil], and
 * where there are any [detail|nil, principal_name|nil, actor_name|nil, options] after these. It has
 * no lease id, secret or token hash, so reading it permits nothing.
 */
import { ID_BYTES } from '../../limits.js';
import { commandRow } from '../../schema/commands.js';
import type { EventOptions } from '../../schema/primitives.js';
import type { PackValue } from '../msgpack/writer.js';

/** The lock machine's fields of an event. */
export interface AuditedEvent {
  readonly revision: number;
  readonly kind: number;
  readonly token: number;
  readonly place: number;
  readonly cause: number;
  readonly principal: number;
  /** Position in the entry of the command that caused it; -1 for expiry or a closed session. */
  readonly position: number;
  readonly options?: EventOptions | null;
}

export type AuditRow = readonly PackValue[];

/** The row's version, for consumers that store it. */
export const AUDIT_SCHEMA = 1;
/** Positions in a row. */
export const AUDIT_ROW = {
  revision: 0,
  name: 2,
  principal: 6,
  actor: 9,
  detail: 17,
  options: 20,
} as const;

export function revisionOf(row: AuditRow): number {
  return Number(row[AUDIT_ROW.revision]);
}

/** The 16 bytes of an id that is kept as four big-endian words. */
export function idOf(word0: number, word1: number, word2: number, word3: number): Uint8Array {
  const id = new Uint8Array(ID_BYTES);
  const view = new DataView(id.buffer);
  view.setInt32(0, word0);
  view.setInt32(4, word1);
  view.setInt32(8, word2);
  view.setInt32(12, word3);
  return id;
}

/** [revision, command, actor, asked_by|nil, reason|nil] of an operator's or a guard's command. */
export function attributionIn(row: AuditRow): PackValue | null {
  const [revision] = row;
  const [, actor, command, , , , askedBy = null, reason = null] = row.slice(8);
  if (!commandRow(Number(command))?.isAdmin) return null;
  return [revision ?? null, command ?? null, actor ?? null, askedBy, reason];
}

/** The name of a command's number, null for none. */
export function commandName(command: unknown): string | null {
  return commandRow(Number(command))?.name ?? null;
}
