/** An image writes the rows that its machine would have written when it was taken. */
import t from 'tap';
import type { MachineState } from '../../../src/core/locks/machine-state.js';
import { Replayer } from '../../../src/replica/snapshot/replay.js';
import { ImageMemory, openImage, type StillMachine } from '../../../src/workers/state-image.js';
import { lockEntry, machineWith } from '../storage/snapshots/snapshot-maker.js';

function rowsOf(machine: StillMachine): Buffer {
  const chunks: Uint8Array[] = [];
  machine.writeSnapshot(1 << 20, (chunk) => chunks.push(chunk.slice()));
  return Buffer.concat(chunks);
}

t.test('a state image stays unchanged while the machine goes on', async (t) => {
  const machine = machineWith(1_500);
  const image = new ImageMemory().tryTake(machine)!;
  const rows = rowsOf(machine);
  new Replayer(machine).apply(1_501, lockEntry(1_501).data);
  const still = openImage(structuredClone(image));
  t.ok(rowsOf(still).equals(rows));
});

t.test('only the used rows of preallocated columns are copied', async (t) => {
  const machine = machineWith(0);
  const { locks } = Reflect.get(machine, 'state') as MachineState;
  for (let at = 0; at < 200_000; at += 1) {
    const name = Buffer.from(`idle/${100_000 + at}`);
    locks.becomeIdle(locks.create(name, 0, name.length));
  }
  t.ok(rowsOf(openImage(new ImageMemory().tryTake(machine)!)).equals(rowsOf(machine)));
});

t.test('a state that is too large gets no image', async (t) => {
  t.equal(new ImageMemory(1 << 20).tryTake(machineWith(10)), null);
});
