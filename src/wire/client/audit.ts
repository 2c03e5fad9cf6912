/** Reads single elements of audit rows, which stay in their wire form inside a node. */
import { commandRow } from '../../schema/commands.js';
import type { Reading } from '../../schema/rows/define.js';
import { AUDIT_ROW, type EVENT_ROW } from '../../schema/rows/event-rows.js';
import type { EventOptions } from '../../schema/rows/lease-options.js';
import type { PackValue } from '../msgpack/writer.js';
import { positionOf, unpackRow } from './rows.js';

/** The lock machine's fields of an event. */
export interface AuditedEvent
  extends Omit<Reading<typeof EVENT_ROW>, 'name' | 'clusterTime' | 'options'> {
  /** Position in the entry of the command that caused it; -1 for expiry or a closed session. */
  readonly position: number;
  readonly options?: EventOptions | null;
}

export type AuditRow = readonly PackValue[];

/** Positions in a row. */
export const AUDIT_AT = {
  revision: positionOf(AUDIT_ROW, 'revision'),
  name: positionOf(AUDIT_ROW, 'name'),
  principal: positionOf(AUDIT_ROW, 'principal'),
  actor: positionOf(AUDIT_ROW, 'actor'),
  detail: positionOf(AUDIT_ROW, 'detail'),
  options: AUDIT_ROW.elements.length,
} as const;

export function revisionOf(row: AuditRow): number {
  return Number(row[AUDIT_AT.revision]);
}

/** The map of the event's options, as a watch has it; empty if the event has none. */
export function optionsIn(row: AuditRow): [PackValue] | [] {
  const { wall_time_ms: _, ...options } = (row[AUDIT_AT.options] ?? {}) as Record<
    string,
    PackValue
  >;
  return Object.keys(options).length === 0 ? [] : [options];
}

/** [revision, command, actor, asked_by|nil, reason|nil] of an operator's or a guard's command. */
export function attributionIn(row: AuditRow): PackValue | null {
  const { revision, command_number: command, actor, asked_by, reason } = unpackRow(AUDIT_ROW, row);
  if (!commandRow(Number(command))?.isAdmin) return null;
  return [revision, command, actor, asked_by ?? null, reason ?? null] as PackValue;
}
