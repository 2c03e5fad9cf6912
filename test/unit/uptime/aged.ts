/** The state of a cluster whose counters and time are about to outgrow 31 or 32 bits. */
import { wordsOf } from '../../../src/collections/bytes.js';
import { LockMachine } from '../../../src/core/locks/lock-machine.js';
import type { MachineState } from '../../../src/core/locks/machine-state.js';
import { defaultSettings } from '../../../src/schema/settings.js';

export const EDGES = [2 ** 31, 2 ** 32] as const;

export type Age = Partial<Pick<MachineState, 'appliedIndex' | 'revision' | 'now'>>;

/** An empty machine of that age. Its sessions and results are numbered like its revisions. */
export function agedMachine(clusterId: Uint8Array, age: Age): LockMachine {
  const machine = new LockMachine(defaultSettings(), wordsOf(clusterId));
  const state = Reflect.get(machine, 'state') as MachineState;
  Object.assign(state, age);
  state.idleFloor = state.sessionNumber = state.results.lastOrdinal = state.revision;
  return machine;
}

/** The whole numbers from `first` on. */
export function numbersFrom(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, at) => first + at);
}
