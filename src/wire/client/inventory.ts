/**
 * The wire format of inventory queries, cursors and rows. Kind numbers and field positions must
 * never change. Rows contain no secrets or lease ids.
 */

import type { ListedSession, ListedWait } from '../../core/locks/queries/inventory-rows.js';
import { INVENTORY_CURSOR_BYTES_MAX, LIST_ROWS_DEFAULT } from '../../limits.js';
import type { QuerySlots } from '../../schema/layouts.js';
import { decodeText } from '../msgpack/utf8.js';
import type { PackValue } from '../msgpack/writer.js';
import { idOf } from './audit.js';
import { withOptions } from './terms.js';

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
export function inventoryQueryOf(query: QuerySlots): InventoryQuery | string {
  const kind = KIND_NAMES.find((word) => INVENTORY_KINDS[word] === query.kind);
  if (kind === undefined) return 'kind';
  const limit = query.limit < 0 ? LIST_ROWS_DEFAULT : query.limit;
  if (query.cursorOffset < 0) return { kind, cursor: null, limit };
  const [, scope, position] = CURSOR.exec(decodeText(query.cursor)) ?? [];
  if (scope === undefined || query.cursorBytes > INVENTORY_CURSOR_BYTES_MAX) return 'cursor';
  return { kind, cursor: { scope, position: Number(position) }, limit };
}

/** [session, ttl_ms, last_renewed, deadline, has_leases, principal, metadata|nil] */
export function sessionRow(session: ListedSession): PackValue {
  const { id, ttlMs, renewedAt, deadline, hasLeases, principal, metadata } = session;
  return [idOf(...id), ttlMs, renewedAt, deadline, hasLeases, principal, metadata];
}

/** [name, place, since, until, session|nil, principal, metadata|nil, options] */
export function waitRow(wait: ListedWait): PackValue {
  const { name, place, since, until, session, principal, metadata } = wait;
  const id = session && idOf(...session);
  return withOptions(
    [decodeText(name), place, since, until, id, principal, metadata],
    wait.options,
  );
}

/** The client at the other end of a connection. */
export interface ListedCaller {
  readonly number: number;
  readonly remoteAddress: string;
  readonly clientName: Uint8Array;
  readonly principal: number;
}

function callerFields({ number, remoteAddress, clientName, principal }: ListedCaller): PackValue[] {
  const name = clientName.length === 0 ? null : decodeText(clientName);
  return [number, remoteAddress, name, principal];
}

/** [connection, address, client_name|nil, principal, unanswered, waits, watches, unsent_bytes] */
export function connectionRow(
  caller: ListedCaller & { readonly unanswered: number; readonly waiting: number },
  watches: number,
  unsentBytes: number,
): PackValue {
  return [...callerFields(caller), caller.unanswered, caller.waiting, watches, unsentBytes];
}

/** [connection, address, client_name|nil, principal, name, is_prefix, next_revision, blocked] */
export function watchRow(
  caller: ListedCaller,
  topic: { readonly name: Uint8Array; readonly isPrefix: boolean },
  nextRevision: number,
  isBlocked: boolean,
): PackValue {
  const name = decodeText(topic.name);
  return [...callerFields(caller), name, topic.isPrefix, nextRevision, isBlocked];
}
