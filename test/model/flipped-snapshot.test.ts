/**
 * No bit of a snapshot can change what it restores without being noticed.
 *
 * Checksums are left out: memory may flip a bit before they are made. The test knows no field by
 * name, so one that is added to a row and forgotten in the digest fails it.
 */
import t from 'tap';
import { RowWriter } from '../../src/collections/row-bytes.js';
import type { LockMachine } from '../../src/core/locks/lock-machine.js';
import type { MachineState } from '../../src/core/locks/machine-state.js';
import { MachineRestorer } from '../../src/core/locks/snapshot/restorer.js';
import {
  ROW_ORDER,
  RowKind,
  writeEnd,
  writeGrace,
  writeMembers,
} from '../../src/core/locks/snapshot/rows.js';
import { CommandKind, FEATURE_LEVEL_MAX } from '../../src/schema/commands.js';
import { differenceFrom } from '../../src/storage/snapshots/restore.js';
import { sized } from '../repo/size.js';
import { ACCESS_CHANGES, machineWithRules } from './full-machine.js';
import type { ModelCommand } from './model-types.js';

t.setTimeout(0);

function restore(rows: readonly Uint8Array[]): LockMachine | null {
  const restorer = new MachineRestorer(new Uint32Array(4), new Uint32Array(2));
  restorer.add(Buffer.concat(rows));
  restorer.step(Number.POSITIVE_INFINITY);
  return restorer.finish();
}

function bytesOf(machine: LockMachine): Buffer {
  const chunks: Uint8Array[] = [];
  machine.writeSnapshot(4_096, (chunk) => chunks.push(chunk.slice()));
  return Buffer.concat(chunks);
}

/** Adds a session that holds, waits and acknowledges, one that has ended, and access records. */
function rowsOfEveryShape(): Uint8Array[] {
  const machine = machineWithRules();
  const acquire = (sequence: number, name: string, mark = 0): ModelCommand => {
    const request = { kind: 'sequence', sequence, mark, singles: mark > 0 ? [4] : [] } as const;
    return { kind: CommandKind.Acquire, principal: 1, session: 1, request, name, waitMs: 1_000 };
  };
  const commands: ModelCommand[] = [
    acquire(1, 'c'),
    acquire(2, 'a', 1),
    { kind: CommandKind.SessionOpen, principal: 3, request: { kind: 'free', id: 'brief' } },
    { kind: CommandKind.SessionClose, principal: 3, session: 2, request: { kind: 'none' } },
    ...ACCESS_CHANGES,
  ];
  machine.apply(13, commands, FEATURE_LEVEL_MAX);
  t.match(machine.counts, { sessions: 2, leases: 2, waits: 2 });
  return withRareRows(machine.snapshot(1));
}

/** Adds the rows that no client's command makes: a grace and members. */
function withRareRows(rows: readonly Uint8Array[]): Uint8Array[] {
  const out = new RowWriter(64);
  writeGrace({ grantsFrom: 99 } as MachineState, out);
  const grace = out.take().slice();
  writeMembers({ index: 2, record: Uint8Array.of(1, 2, 3) }, out);
  const members = out.take().slice();
  const all = rows.toSpliced(1, 0, grace, members);
  writeEnd(all.length - 1, out);
  return all.with(-1, out.take());
}

/** By default two bits of each byte: the lowest, which passes most range checks, and another. */
function isFlipped(at: number, bit: number): boolean {
  return sized(bit === 0 || bit === 1 + (at % 7), true);
}

const rows = rowsOfEveryShape();
t.same([...new Set(rows.map(([kind]) => kind))], ROW_ORDER, 'every kind of row is there');

t.test('a flipped bit is refused, or restores the very same state', async (t) => {
  const sound = restore(rows) as LockMachine;
  const wanted = { index: sound.appliedIndex, stampMs: sound.now, digest: sound.digest() };
  t.equal(differenceFrom(wanted, sound), '');
  const soundBytes = bytesOf(sound);
  const unnoticed = new Set<string>();
  for (const [position, row] of rows.entries()) {
    const [kind] = Object.entries(RowKind).find(([, number]) => number === row[0]) ?? [];
    for (let bit = 0; bit < row.length * 8; bit += 1) {
      const at = bit >>> 3;
      if (!isFlipped(at, bit & 7)) continue;
      const machine = restore(rows.with(position, row.with(at, row[at]! ^ (1 << (bit & 7)))));
      if (machine === null || differenceFrom(wanted, machine) !== '') continue;
      if (!bytesOf(machine).equals(soundBytes)) unnoticed.add(`${kind} row, byte ${at}`);
    }
  }
  t.equal([...unnoticed].join('; '), '', `of ${soundBytes.length} bytes`);
});
