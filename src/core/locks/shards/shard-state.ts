/**
 * This shard's replicated copy of the map. A cluster without shards has the initial one, which adds
 * nothing to a digest or a snapshot.
 */
import { textBytes } from '../../../collections/byte-text.js';
import type { RecordHash, StateDigest } from '../../../collections/digest.js';
import type { Layout, ShardRecord } from '../../../schema/shards/layout.js';
import {
  Cell,
  findName,
  initialTable,
  summaryOf,
  type Table,
  tableOf,
} from '../../../schema/shards/table.js';

const TAG_SHARDS = 18;

export class ShardState implements Layout {
  /** The number of this shard. */
  self = 0;
  /** False from a restore until the rejoin. The shard then owns nothing. */
  isAttached = true;
  /** While it is detached: the grace period that the restored state asks for. */
  restoredGraceMs = 0;
  shards: readonly ShardRecord[] = [];
  /** Change it with setTables. */
  tables: readonly Table[] = [initialTable('')];
  /** The latest of any ownership record. */
  detourUntil = 0;
  pausedUntil = 0;

  get isSharded(): boolean {
    return this.shards.length > 0;
  }

  setTables(tables: readonly Table[]): void {
    const { detourUntil, pausedUntil } = summaryOf(tables);
    this.tables = tables;
    this.detourUntil = detourUntil;
    this.pausedUntil = pausedUntil;
  }

  replace(table: Table): void {
    this.setTables(this.tables.map((each) => (each.prefix === table.prefix ? table : each)));
  }

  /** On the hot path: does not allocate. */
  owns(bytes: Uint8Array, offset: number, length: number): boolean {
    const table = tableOf(this.tables, bytes, offset, length);
    const owner = table.cells[findName(table, bytes, offset, length) + Cell.Owner];
    return this.isAttached && owner === this.self;
  }

  /** One Cell of a name's ownership record. */
  cellOf(cell: number, bytes: Uint8Array, offset: number, length: number): number {
    const table = tableOf(this.tables, bytes, offset, length);
    return table.cells[findName(table, bytes, offset, length) + cell] as number;
  }

  addTo(sum: StateDigest, hash: RecordHash): void {
    if (!this.isSharded) return;
    const { self, isAttached, restoredGraceMs, shards, tables } = this;
    const text = JSON.stringify([self, isAttached, restoredGraceMs, shards]);
    hash.begin(TAG_SHARDS);
    hash.bytes(textBytes(text), 0, text.length);
    for (const { prefix, cells } of tables) {
      hash.bytes(textBytes(prefix), 0, prefix.length);
      for (let at = 0; at < cells.length; at += 1) hash.numberAt(cells, at);
    }
    hash.finish();
    sum.add(hash.h0, hash.h1, hash.h2, hash.h3);
  }
}
