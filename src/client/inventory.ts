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
import { textAt } from './connection/reply.js';

/** How to list. `deadlineMs` is that of each page. */
export interface InventoryOptions extends CallOptions {
  /** Rows a page, 1 … 250, the default. The iterator gets page after page. */
  readonly pageSize?: number;
}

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
    cursor = reply.fields[1] === null ? null : textAt(reply.fields, 1);
  } while (cursor !== null);
}
