/** Members in the state: a change is an event, part of the digest and of snapshots. */

import t from 'tap';
import { OPERATION_VERSION } from '../../../../src/core/locks/command.js';
import { LockMachine } from '../../../../src/core/locks/lock-machine.js';
import { MachineRestorer } from '../../../../src/core/locks/snapshot/restorer.js';
import { Replayer } from '../../../../src/replica/snapshot/replay.js';
import { EventKind, MembersAction } from '../../../../src/schema/events.js';
import { defaultSettings } from '../../../../src/schema/settings.js';
import { encodeMembersChange } from '../../../../src/wire/client/member-query.js';
import { EntryWriter } from '../../../../src/wire/disk/entry.js';

const KEY = Uint32Array.of(1, 2, 3, 4);
const SEEDS = new Uint32Array(2);
const text = new TextEncoder();

function change(nodeId: number, bytes: number): Uint8Array {
  return encodeMembersChange({
    record: new Uint8Array(bytes).fill(nodeId),
    action: MembersAction.Added,
    nodeId,
    actor: text.encode('ops@bastion'),
    reason: text.encode('a sixth'),
  });
}

function entryOf(stampMs: number, operation: Uint8Array): Uint8Array {
  const writer = new EntryWriter();
  writer.open();
  writer.addOperation(1, OPERATION_VERSION, operation, 0, operation.length);
  return writer.close(stampMs, 1, new Uint8Array(16));
}

function machineWith(...operations: Uint8Array[]): LockMachine {
  const replayer = new Replayer(new LockMachine(defaultSettings(), KEY));
  for (const [at, operation] of operations.entries()) {
    replayer.apply(at + 1, entryOf(at + 1, operation));
  }
  return replayer.machine;
}

function chunksOf(machine: LockMachine): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  machine.writeSnapshot(100, (chunk) => chunks.push(chunk.slice()));
  return chunks;
}

function restored(chunks: readonly Uint8Array[]): MachineRestorer {
  const restorer = new MachineRestorer(KEY, SEEDS);
  for (const chunk of chunks) {
    restorer.add(chunk);
    while (!restorer.step(10));
  }
  return restorer;
}

t.test('a membership change is an event without a lock; the newest is kept', async (t) => {
  const machine = machineWith(change(6, 20), change(7, 5_000));
  t.equal(machine.members?.index, 2);
  t.same(machine.members?.record, new Uint8Array(5_000).fill(7));
  t.equal(machine.events.count, 1);
  const { kind, revision, place, cause, principal, token, name } = machine.events.at(0);
  t.same([kind, revision, place, cause], [EventKind.Members, 2, 7, MembersAction.Added]);
  t.same([principal, token, name], [1, 0, 0]);
  t.equal(machineWith().members, null, 'the initial members have no record');
});

t.test('the membership’s bytes and index are part of the digest', async (t) => {
  const digest = machineWith(change(6, 20)).digest();
  t.equal(machineWith(change(6, 20)).digest(), digest);
  t.not(machineWith(change(6, 21)).digest(), digest);
  const before = machineWith(change(6, 20), change(6, 20)).digest();
  t.not(before, digest, 'the same record by a later entry');
});

t.test('a snapshot keeps a membership record of any length', async (t) => {
  for (const bytes of [1, 300, 8_000]) {
    const machine = machineWith(change(6, bytes));
    const twin = restored(chunksOf(machine)).finish();
    t.same(twin?.members, machine.members);
    t.equal(twin?.digest(), machine.digest());
  }
});

t.test('a membership row that is truncated or has no entry is refused', async (t) => {
  const whole = Buffer.concat(chunksOf(machineWith(change(6, 20))));
  const at = whole.indexOf(Buffer.alloc(20, 6));
  const isRefused = (bytes: Uint8Array): boolean => restored([bytes]).finish() === null;
  t.notOk(isRefused(whole));
  t.ok(isRefused(whole.subarray(0, at + 10)), 'cut off');
  const late = Buffer.from(whole);
  late.writeUInt32BE(7, at - 8);
  t.ok(isRefused(late), 'of an entry that is not applied');
});
