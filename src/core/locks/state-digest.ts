/** The digest of a whole lock state: the sum of the hashes of its records and counters. */
import { StateDigest } from '../../collections/digest.js';
import { type SettingName, SettingNumber } from '../../schema/settings.js';
import { digestMembers } from './commands/members.js';
import { digestLevel } from './feature-levels.js';
import type { MachineState } from './machine-state.js';
import { digestGrace } from './snapshot/restored-state.js';

const TAG_COUNTERS = 8;

export function digestOf(state: MachineState): string {
  const sum = new StateDigest();
  for (const { digest } of state.tables) digest.addTo(sum);
  state.ended.addTo(sum);
  state.access.addTo(sum);
  const { hash, settings } = state;
  state.disabled.addTo(sum, hash);
  state.shards.addTo(sum, hash);
  hash.begin(TAG_COUNTERS);
  hash.number(state.revision);
  hash.number(state.idleFloor);
  hash.number(state.sessionNumber);
  if (state.results.isHashedWhole) hash.number(state.results.lastOrdinal);
  for (const name of Object.keys(SettingNumber) as SettingName[]) {
    hash.number(SettingNumber[name]);
    hash.number(settings[name]);
  }
  hash.finish();
  sum.add(hash.h0, hash.h1, hash.h2, hash.h3);
  digestGrace(state, sum);
  digestMembers(state, sum);
  digestLevel(state, sum);
  return sum.toHex();
}

export function flushDigest({ tables, ended }: MachineState, recordsMax: number): boolean {
  let left = ended.flushUpTo(recordsMax);
  for (const { digest } of tables) left += digest.flushUpTo(recordsMax);
  return left < recordsMax;
}
