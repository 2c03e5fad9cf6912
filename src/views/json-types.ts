/** The types of the rows as JSON, for explanations, the CLI and the dashboard. */
import type { JsonOf } from '../schema/rows/define.js';
import type { AUDIT_ROW, EVENT_ROW } from '../schema/rows/event-rows.js';
import type { INVENTORY_ROWS } from '../schema/rows/inventory-rows.js';
import type { EVENT_OPTIONS } from '../schema/rows/lease-options.js';
import type { HOLDER_ROW, LOCK_ROW, RULE_ROW, WAITER_ROW } from '../schema/rows/lock-rows.js';
import type { SPAN_ROW } from '../schema/rows/span-rows.js';

export type OptionsJson = JsonOf<typeof EVENT_OPTIONS>;
export type HolderJson = JsonOf<typeof HOLDER_ROW>;
export type WaiterJson = JsonOf<typeof WAITER_ROW>;
export type LockJson = JsonOf<typeof LOCK_ROW>;
export type RuleJson = JsonOf<typeof RULE_ROW>;
export type EventJson = JsonOf<typeof EVENT_ROW>;
export type AuditJson = JsonOf<typeof AUDIT_ROW>;
export type SpanJson = JsonOf<typeof SPAN_ROW> & {
  readonly metadata_base64?: string;
  readonly shard?: string;
};
export type SessionJson = JsonOf<typeof INVENTORY_ROWS.sessions>;
