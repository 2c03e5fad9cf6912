/** The wire format of inventory queries and cursors. Kind numbers must never change. */

import { INVENTORY_CURSOR_BYTES_MAX, LIST_ROWS_DEFAULT } from '../../limits.js';
import type { FlatQuery } from '../../schema/layouts.js';
import { decodeText } from '../msgpack/utf8.js';

/** The inventory kinds, by their names in paths, JSON and the CLI. */
export const INVENTORY_KINDS = { sessions: 1, waits: 2, connections: 3, watches: 4 } as const;
export type InventoryKind = keyof typeof INVENTORY_KINDS;

const KIND_NAMES = Object.keys(INVENTORY_KINDS) as InventoryKind[];
const CURSOR = /^([\d-]+)\.(\d{1,15})$/;

export function isInventoryKind(word: string): word is InventoryKind {
  return Object.hasOwn(INVENTORY_KINDS, word);
}

/** True for replicated kinds; false for those local to a node. */
export function isReplicated(kind: InventoryKind): boolean {
  return kind === 'sessions' || kind === 'waits';
}

/** The start of a page. It is an opaque string to callers. */
export interface InventoryCursor {
  /** Digits and dashes that identify the listing in which `position` is valid. */
  readonly scope: string;
  readonly position: number;
}

export interface InventoryQuery {
  readonly kind: InventoryKind;
  /** Null for the first page. */
  readonly cursor: InventoryCursor | null;
  /** Rows wanted, 1 to LIST_ROWS_MAX. */
  readonly limit: number;
}

export function cursorText({ scope, position }: InventoryCursor): string {
  return `${scope}.${position}`;
}

/** Returns the name of a field that is wrong. */
export function inventoryQueryOf(query: FlatQuery): InventoryQuery | string {
  const kind = KIND_NAMES.find((word) => INVENTORY_KINDS[word] === query.kind);
  if (kind === undefined) return 'kind';
  const limit = query.limit < 0 ? LIST_ROWS_DEFAULT : query.limit;
  if (query.cursorOffset < 0) return { kind, cursor: null, limit };
  const [, scope, position] = CURSOR.exec(decodeText(query.cursor)) ?? [];
  if (scope === undefined || query.cursorBytes > INVENTORY_CURSOR_BYTES_MAX) return 'cursor';
  return { kind, cursor: { scope, position: Number(position) }, limit };
}
