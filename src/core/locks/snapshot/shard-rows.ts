/** The shard map in a snapshot, from feature level 9: this shard, every shard, then every run. */
import { byteText, textBytes } from '../../../collections/byte-text.js';
import type { RowReader, RowWriter } from '../../../collections/row-bytes.js';
import { NAME_BYTES_MAX } from '../../../limits.js';
import { HASH_SLOTS } from '../../../schema/shards/hash-slot.js';
import { parseShardRecord, shardNumbered, withShard } from '../../../schema/shards/layout.js';
import { RUN_CELLS } from '../../../schema/shards/table.js';
import type { ShardState } from '../shards/shard-state.js';
import { RowKind } from './rows.js';

/** The byte after the kind. A prefix is followed by its runs. */
const Part = { Self: 1, Shard: 2, Prefix: 3, Run: 4 } as const;

export function writeShards(state: ShardState, out: RowWriter, endRow: () => void): void {
  if (!state.isSharded) return;
  const writeRow = (part: number, value: string | Iterable<number>): void => {
    out.u8(RowKind.Shards);
    out.u8(part);
    if (typeof value === 'string') out.block(textBytes(value));
    else for (const number of value) out.number(number);
    endRow();
  };
  writeRow(Part.Self, [state.self, Number(state.isAttached), state.restoredGraceMs]);
  for (const record of state.shards) writeRow(Part.Shard, JSON.stringify(record));
  for (const { prefix, cells } of state.tables) {
    writeRow(Part.Prefix, prefix);
    for (let at = 0; at < cells.length; at += RUN_CELLS) {
      writeRow(Part.Run, cells.subarray(at, at + RUN_CELLS));
    }
  }
}

function readText(input: RowReader): string {
  const bytes = input.block();
  return byteText(bytes, 0, Math.min(bytes.length, 16 * NAME_BYTES_MAX));
}

/** Both methods return false if the rows are malformed. */
export class ShardReader {
  private readonly tables: { prefix: string; cells: number[] }[] = [];

  read(state: ShardState, input: RowReader): boolean {
    const last = this.tables.at(-1);
    switch (input.u8()) {
      case Part.Self:
        state.self = input.number();
        state.isAttached = input.number() === 1;
        state.restoredGraceMs = input.number();
        return true;
      case Part.Shard: {
        const record = parseShardRecord(readText(input));
        if (record !== null) state.shards = withShard(state.shards, record);
        return record !== null;
      }
      case Part.Prefix: {
        const prefix = readText(input);
        this.tables.push({ prefix, cells: [] });
        return last === undefined ? prefix === '' : prefix > last.prefix;
      }
      case Part.Run: {
        const before = last?.cells.at(-RUN_CELLS) ?? -1;
        const run = Array.from({ length: RUN_CELLS }, () => input.number());
        last?.cells.push(...run);
        return last !== undefined && (run[0] as number) > before && (run[0] as number) < HASH_SLOTS;
      }
      default:
        return false;
    }
  }

  finish(state: ShardState): boolean {
    const { tables } = this;
    if (tables.length === 0) return !state.isSharded && state.isAttached && state.self === 0;
    if (!shardNumbered(state, state.self) || tables.some(({ cells }) => cells[0] !== 0)) {
      return false;
    }
    state.setTables(tables.map((each) => ({ ...each, cells: Float64Array.from(each.cells) })));
    return true;
  }
}
