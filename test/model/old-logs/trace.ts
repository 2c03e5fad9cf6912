/** Applies stored entries to the lock machine of any build, and notes what each one does. */
import { wordsOf } from '../../../src/collections/bytes.js';
import type { LockMachine } from '../../../src/core/locks/lock-machine.js';
import type { Outcome } from '../../../src/core/locks/outcome.js';
import type { MachineRestorer } from '../../../src/core/locks/snapshot/restorer.js';
import type { Replayer } from '../../../src/replica/snapshot/replay.js';
import type { OldLog, Step, StoredSnapshot } from './records.js';

export interface Build {
  readonly LockMachine: typeof LockMachine;
  readonly MachineRestorer: typeof MachineRestorer;
  readonly Replayer: typeof Replayer;
}

/** Every byte of the id of a restored cluster. */
export const RESTORED_ID_BYTE = 0x77;
const CHUNK_BYTES = 4_096;

export function keyOf(idByte: number): Uint32Array {
  return wordsOf(new Uint8Array(16).fill(idByte));
}

export function snapshotOf(machine: LockMachine, entryCount: number): StoredSnapshot {
  const chunks: string[] = [];
  machine.writeSnapshot(CHUNK_BYTES, (chunk) => chunks.push(Buffer.from(chunk).toString('hex')));
  return { entryCount, digest: machine.digest(), chunks };
}

export function openSnapshot(build: Build, { chunks }: StoredSnapshot, idByte: number) {
  const restorer = new build.MachineRestorer(keyOf(idByte), new Uint32Array(2));
  for (const chunk of chunks) {
    restorer.add(Buffer.from(chunk, 'hex'));
    while (!restorer.step(100));
    if (restorer.fault !== '') break;
  }
  const machine = restorer.finish();
  if (machine === null) throw new Error(`the snapshot is refused: ${restorer.fault}`);
  return machine;
}

/** The machine before the first entry of the log. */
export function firstMachine(build: Build, log: Pick<OldLog, 'start' | 'settings' | 'idByte'>) {
  const { start, settings, idByte } = log;
  if (start !== null) return openSnapshot(build, start, idByte);
  return new build.LockMachine(settings, keyOf(idByte));
}

function resultRow(outcome: Outcome): unknown[] {
  const { kind, code, replay, entryTime, id0, token, revision, deadline, ttlMs, cause } = outcome;
  const blob = Buffer.from(outcome.blob).toString('latin1');
  return [kind, code, replay, entryTime, id0, token, revision, deadline, ttlMs, cause, blob];
}

function stepOf(machine: LockMachine, results: unknown[]): Step {
  const completions = Array.from({ length: machine.completions.count }, (_, at) => {
    const { place, outcome } = machine.completions.at(at);
    return [place, ...resultRow(outcome)];
  });
  const events = Array.from({ length: machine.events.count }, (_, at) => {
    const event = machine.events.at(at);
    const name = Buffer.from(machine.eventName(event)).toString('latin1');
    return [
      event.kind,
      event.revision,
      event.token,
      event.place,
      event.cause,
      event.principal,
      name,
    ];
  });
  const digest = machine.digest().slice(0, 8);
  return { digest, revision: machine.revision, results, completions, events };
}

/** Returns a function that applies the next entry, which is given in hex. */
export function tracer(build: Build, machine: LockMachine): (entry: string) => Step {
  const results: unknown[] = [];
  const apply = machine.apply.bind(machine);
  machine.apply = (command, outcome) => {
    const isDone = apply(command, outcome);
    results.push(resultRow(outcome));
    return isDone;
  };
  const replayer = new build.Replayer(machine);
  return (entry) => {
    replayer.apply(machine.appliedIndex + 1, Buffer.from(entry, 'hex'));
    return stepOf(machine, results.splice(0));
  };
}
