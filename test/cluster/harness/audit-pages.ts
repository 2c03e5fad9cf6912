/** Reads one node's audit stream over TCP, page by page from a given revision. */

import { CommandKind } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { EventKind } from '../../../src/schema/events.js';
import type { RawConnection } from '../acceptance/raw-connection.js';

/** What tests look at of an event. */
export interface AuditedRow {
  readonly revision: number;
  readonly kind: number;
  readonly name: string;
  readonly requestId: string;
}

export interface AuditedPage {
  readonly rows: AuditedRow[];
  readonly next: number;
  readonly revision: number;
}

/** One page. Throws when it is refused. */
export async function readPage(
  connection: RawConnection,
  from: number,
  limit: number,
): Promise<AuditedPage> {
  const reply = await connection.call([CommandKind.Audit, null, from, limit]);
  if (reply.code !== ErrorCode.Ok) throw new Error(`revision ${from} was refused: ${reply.code}`);
  const [rows, next, , revision] = reply.fields as [unknown[][], number, number, number];
  const rowOf = (row: unknown[]): AuditedRow => ({
    revision: Number(row[0]),
    kind: Number(row[1]),
    name: String(row[2]),
    requestId: String(row[11]),
  });
  return { rows: rows.map(rowOf), next, revision };
}

/** Every event from `from` on, except the jumps of elections. */
export async function readEvents(
  connection: RawConnection,
  from: number,
  limit = 200,
): Promise<AuditedRow[]> {
  const all: AuditedRow[] = [];
  for (let next = from; ; ) {
    const page = await readPage(connection, next, limit);
    all.push(...page.rows.filter(({ kind }) => kind !== EventKind.Jumped));
    if (page.next > page.revision) return all;
    next = page.next;
  }
}
