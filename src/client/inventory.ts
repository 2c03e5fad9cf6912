/**
 * Paged listings of sessions, waits, connections and watches. They contain no secrets or lease ids.
 */

import { LIST_ROWS_MAX } from '../limits.js';
import { Commands } from '../schema/commands.js';
import { operationOf } from '../wire/client/encode.js';
import { INVENTORY_KINDS, type InventoryKind } from '../wire/client/inventory.js';
import type { Reply } from '../wire/client/reply-decoder.js';
import type { PackValue } from '../wire/msgpack/writer.js';
import { checkInteger } from './arguments.js';
import type { CallOptions } from './call-options.js';
import { hexAt, numberAt, textAt } from './connection/reply.js';
import { optionalBytesAt, type WaiterView } from './lock-view.js';
import { optionsAt } from './terms.js';

/** How to list. `deadlineMs` is that of each page. */
export interface InventoryOptions extends CallOptions {
  /** Rows a page, 1 … 250, the default. The iterator gets page after page. */
  readonly pageSize?: number;
}

/** A live session. Times are cluster time in ms. */
export interface ListedSession {
  /** 32 hexadecimal digits. */
  readonly id: string;
  readonly ttlMs: number;
  readonly lastRenewedMs: number;
  readonly deadlineMs: number;
  /** `explain({ session })` names those that were granted lately. */
  readonly hasLeases: boolean;
  readonly principal: number;
  readonly metadata: Uint8Array | null;
  /** Cluster time of the state that was read: compare the other times with it alone. */
  readonly clusterTimeMs: number;
}

/** A queued acquire. A set is listed once for each of its names, with one place. */
export interface ListedWait extends WaiterView {
  /** The lock. */
  readonly name: string;
  /** 32 hexadecimal digits; null for a wait without a session. */
  readonly sessionId: string | null;
  /** Cluster time of the state that was read: compare the other times with it alone. */
  readonly clusterTimeMs: number;
}

/** The client at the other end of a connection. */
export interface ListedCaller {
  readonly nodeId: number;
  /** Counts the connections of that node since its start. */
  readonly connection: number;
  /** An IP address; `http` or `websocket` for what came in by the HTTP port. */
  readonly address: string;
  /** The name that the client gave in its handshake. */
  readonly clientName: string | null;
  readonly principal: number;
}

export interface ListedConnection extends ListedCaller {
  /** Undecided requests, queued acquires and watches on this connection. */
  readonly unanswered: number;
  readonly waits: number;
  readonly watches: number;
  /** Bytes buffered for the client. */
  readonly unsentBytes: number;
}

export interface ListedWatch extends ListedCaller {
  /** The lock, or the first bytes of the names. */
  readonly name: string;
  readonly isPrefix: boolean;
  /** Every event below this revision has been sent. */
  readonly nextRevision: number;
  /** True while the client reads too slowly to be sent events. */
  readonly isBlocked: boolean;
}

type Row = readonly unknown[];

/** Every page of one kind, through `ask`. Throws BAD_REQUEST `limit`, and what `ask` does. */
export async function* inventoryPages(
  ask: (operation: PackValue[]) => Promise<Reply>,
  kind: InventoryKind,
  pageSize = LIST_ROWS_MAX,
): AsyncGenerator<Reply, void, undefined> {
  checkInteger('limit', pageSize, 1, LIST_ROWS_MAX);
  let cursor: string | null = null;
  do {
    const reply = await ask(
      operationOf(Commands.Inventory, { kind: INVENTORY_KINDS[kind], cursor, limit: pageSize }),
    );
    yield reply;
    cursor = optionalTextAt(reply.fields, 1);
  } while (cursor !== null);
}

export function sessionOf(row: Row, { clusterTimeMs }: Reply): ListedSession {
  return {
    id: hexAt(row, 0),
    ttlMs: numberAt(row, 1),
    lastRenewedMs: numberAt(row, 2),
    deadlineMs: numberAt(row, 3),
    hasLeases: row[4] === true,
    principal: numberAt(row, 5),
    metadata: optionalBytesAt(row, 6),
    clusterTimeMs,
  };
}

export function waitOf(row: Row, { clusterTimeMs }: Reply): ListedWait {
  return {
    name: textAt(row, 0),
    place: numberAt(row, 1),
    sinceMs: numberAt(row, 2),
    untilMs: numberAt(row, 3),
    sessionId: row[4] === null ? null : hexAt(row, 4),
    principal: numberAt(row, 5),
    metadata: optionalBytesAt(row, 6),
    clusterTimeMs,
    ...optionsAt(row, 7),
  };
}

export function connectionOf(row: Row, reply: Reply): ListedConnection {
  return {
    ...callerOf(row, reply),
    unanswered: numberAt(row, 4),
    waits: numberAt(row, 5),
    watches: numberAt(row, 6),
    unsentBytes: numberAt(row, 7),
  };
}

export function watchOf(row: Row, reply: Reply): ListedWatch {
  return {
    ...callerOf(row, reply),
    name: textAt(row, 4),
    isPrefix: row[5] === true,
    nextRevision: numberAt(row, 6),
    isBlocked: row[7] === true,
  };
}

function callerOf(row: Row, { fields }: Reply): ListedCaller {
  return {
    nodeId: numberAt(fields, 2),
    connection: numberAt(row, 0),
    address: textAt(row, 1),
    clientName: optionalTextAt(row, 2),
    principal: numberAt(row, 3),
  };
}

function optionalTextAt(fields: Row, index: number): string | null {
  return fields[index] === null ? null : textAt(fields, index);
}
