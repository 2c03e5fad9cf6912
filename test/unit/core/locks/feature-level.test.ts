/** The feature level is of the state: raised by an entry, never lowered, in digest and snapshot. */

import t from 'tap';
import { Command } from '../../../../src/core/locks/command.js';
import { fieldAbove, levelOfCommand } from '../../../../src/core/locks/feature-levels.js';
import { LockMachine } from '../../../../src/core/locks/lock-machine.js';
import { MachineRestorer } from '../../../../src/core/locks/snapshot/restorer.js';
import { RowKind } from '../../../../src/core/locks/snapshot/rows.js';
import { Replayer } from '../../../../src/replica/snapshot/replay.js';
import { CommandKind, FEATURE_LEVEL_MAX } from '../../../../src/schema/commands.js';
import { FEATURE_LEVEL_PRIMITIVES } from '../../../../src/schema/primitives.js';
import { defaultSettings } from '../../../../src/schema/settings.js';
import { EntryWriter } from '../../../../src/wire/disk/entry.js';

const KEY = Uint32Array.of(1, 2, 3, 4);
const OPTIONS = { unixSeconds: 1, ageSeconds: 0, revisionFloor: 0, graceMs: 1 };

/** A machine behind empty entries of these levels. */
function machineAt(...levels: number[]): LockMachine {
  const replayer = new Replayer(new LockMachine(defaultSettings(), KEY));
  const writer = new EntryWriter();
  writer.open();
  for (const [at, level] of levels.entries()) {
    replayer.apply(at + 1, writer.close(1, level, new Uint8Array(16)));
  }
  return replayer.machine;
}

function chunksOf(machine: LockMachine): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  machine.writeSnapshot(1, (chunk) => chunks.push(chunk.slice()));
  return chunks;
}

function restorerOf(chunks: readonly Uint8Array[]): MachineRestorer {
  const restorer = new MachineRestorer(KEY, new Uint32Array(2));
  for (const chunk of chunks) {
    restorer.add(chunk);
    while (!restorer.step(10));
  }
  return restorer;
}

t.test('an entry can raise the feature level, but never lower it', async (t) => {
  t.equal(machineAt().featureLevel, 1, 'every cluster begins with the first');
  t.equal(machineAt(1, 2).featureLevel, 2);
  t.equal(machineAt(1, 2, 1).featureLevel, 2, 'of a leader that has not applied the raise');
  t.throws(() => machineAt(FEATURE_LEVEL_MAX + 1), /this build knows the feature level/);
});

t.test('a state at feature level 1 is identical to that of older builds', async (t) => {
  const first = machineAt(1, 1);
  const raised = machineAt(1, 2);
  t.not(raised.digest(), first.digest());
  const kinds = (machine: LockMachine): unknown => chunksOf(machine).map(([kind]) => kind);
  t.same(kinds(first), [RowKind.Head, RowKind.End]);
  t.same(kinds(raised), [RowKind.Head, RowKind.Level, RowKind.End]);
});

t.test('the feature level survives a snapshot and a restore', async (t) => {
  const machine = machineAt(2);
  const twin = restorerOf(chunksOf(machine)).finish();
  t.equal(twin?.featureLevel, 2);
  t.equal(twin?.digest(), machine.digest());
  t.equal(machine.restored(OPTIONS, KEY).featureLevel, 2, 'what is kept may need it');
});

t.test('a snapshot of an unknown feature level is refused with a message', async (t) => {
  const chunks = chunksOf(machineAt(2));
  const row = chunks[1] as Uint8Array;
  const withLevel = (level: number) => chunks.with(1, Uint8Array.from(row).fill(level, -1));
  t.equal(restorerOf(withLevel(2)).fault, '');
  const next = FEATURE_LEVEL_MAX + 1;
  t.equal(
    restorerOf(withLevel(next)).fault,
    `is of feature level ${next}; this build knows up to ${FEATURE_LEVEL_MAX}`,
  );
  t.match(restorerOf(withLevel(1)).fault, /twice, or the first/);
});

t.test('the schema declares what needs more than feature level 1', async (t) => {
  t.equal(levelOfCommand(CommandKind.Acquire), 1);
  t.equal(levelOfCommand(CommandKind.ChangeMembers), 2);
  const command = new Command();
  command.kind = CommandKind.Acquire;
  t.equal(fieldAbove(1, command), null, 'nothing is there');
  command.mode = 0;
  t.equal(fieldAbove(1, command), null, 'the exclusive mode needs no level');
  command.ownerOffset = 3;
  t.equal(fieldAbove(1, command)?.name, 'owner');
  t.equal(fieldAbove(5, command)?.name, 'owner', 'up to the level before its own');
  t.equal(fieldAbove(FEATURE_LEVEL_PRIMITIVES, command), null, 'from its level on');
});
