/** An image writes the rows that its machine would have written when it was taken. */
import t from 'tap';
import type { MachineState } from '../../../src/core/locks/machine-state.js';
import { Replayer } from '../../../src/replica/snapshot/replay.js';
import { STATE_IMAGE_PREPARE_BYTES } from '../../../src/workers/limits.js';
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

t.test('memory is prepared once, in steps, and only as much as an image needs', async (t) => {
  const [memory, machine] = [new ImageMemory(), machineWith(1_500)];
  t.equal(memory.prepare(), 0, 'nothing without a plan');
  t.ok(memory.plan(machine));
  const steps = Array.from({ length: 100 }, () => memory.prepare());
  t.equal(Math.max(...steps), STATE_IMAGE_PREPARE_BYTES);
  const bytes = steps.reduce((sum, step) => sum + step);
  t.not(new ImageMemory(bytes).tryTake(machine), null);
  const tooSmall = new ImageMemory(bytes - 8);
  t.strictSame([tooSmall.plan(machine), tooSmall.prepare()], [false, 0]);
  t.strictSame([memory.plan(machine), memory.prepare()], [true, 0]);
});

t.test('preparing memory does not change the last image', async (t) => {
  const [memory, machine] = [new ImageMemory(), machineWith(10)];
  const image = memory.tryTake(machine)!;
  memory.plan(machineWith(1_500));
  while (memory.prepare() > 0);
  t.ok(rowsOf(openImage(image)).equals(rowsOf(machine)));
});
