/** The JSON of a lock and of its rule, from the fields of a reply. */

import type { JsonOf } from '../schema/rows/define.js';
import { LISTED_LOCK, LOCK_ROW, RULE_ROW } from '../schema/rows/lock-rows.js';
import { packRow } from '../wire/client/rows.js';
import type { PackValue } from '../wire/msgpack/writer.js';
import type { LockJson, RuleJson } from './json-types.js';
import { rowJson } from './row-json.js';

export function countAt(fields: readonly unknown[], at: number): number {
  const value = fields[at];
  return typeof value === 'number' ? value : 0;
}

export function listAt(fields: readonly unknown[], at: number): readonly unknown[] {
  const value = fields[at];
  return Array.isArray(value) ? value : [];
}

/** The rule that disables a lock; null for none. */
export function ruleJson(row: unknown): RuleJson | null {
  return Array.isArray(row) ? rowJson(RULE_ROW, row, { nowMs: 0 }) : null;
}

/** A lock as lists show it, without its holders and its queue. */
export function listedLockJson(row: unknown, nowMs: number): JsonOf<typeof LISTED_LOCK> {
  return rowJson(LISTED_LOCK, row, { nowMs });
}

/** A lock with its holders and its queue. */
export function lockJson(row: unknown, nowMs: number): LockJson {
  return rowJson(LOCK_ROW, row, { nowMs });
}

/** The row that stands for a lock without a record, for which a node sends nil. */
export function unusedLockRow(name: string): PackValue[] {
  const unused = { revision: 0, holder: null, waiters: 0, fencing: 0, queue: [] };
  return packRow(LOCK_ROW, { name: new TextEncoder().encode(name), ...unused });
}
