/** Finds out what a shard must know before it gives slots away. It changes no replicated state. */
import { CommandKind } from '../../../schema/commands.js';
import { addHashSlots, hashSlotOf, noHashSlots } from '../../../schema/shards/hash-slot.js';
import { type Table, tableOf } from '../../../schema/shards/table.js';
import type { Job } from '../jobs.js';
import type { MachineState } from '../machine-state.js';
import { NONE } from '../tables/table.js';

const LOCKS_PER_STEP = 8;
const RESULTS_PER_STEP = 64;

/** The results that a retry looks for by a lock's name. A request cancelled early has kind 0. */
const ROUTED_KINDS: readonly number[] = [
  0,
  CommandKind.Acquire,
  CommandKind.Cancel,
  CommandKind.ForceRelease,
  CommandKind.ReportRefusal,
];

/** Sets `state.hashSlotScan`. A result that does not record its hash slot counts for all. */
export function* scanHashSlots(state: MachineState, table: Table): Job {
  const { locks, results, store, shards, now } = state;
  const busy = noHashSlots();
  for (let lock = 0; lock <= locks.slots.highest; lock += 1) {
    if (lock % LOCKS_PER_STEP === 0) yield;
    if (!locks.isLive(lock) || locks.isIdleAt(lock)) continue;
    const name = locks.name[lock] as number;
    const range = [store.pageOf(name), store.offsetOf(name), store.lengthOf(name)] as const;
    if (tableOf(shards.tables, ...range) === table) addHashSlots(busy, hashSlotOf(...range));
  }
  const kept = noHashSlots();
  let [detourMs, keptMs] = [0, 0];
  for (let result = 0; result <= results.slots.highest; result += 1) {
    if (result % RESULTS_PER_STEP === 0) yield;
    if (!results.isLive(result) || results.session[result] !== NONE) continue;
    if (!ROUTED_KINDS.includes(results.kind[result] as number)) continue;
    const leftMs = results.retentionOf(result) - now;
    const hashSlot = results.hashSlot[result] as number;
    if (hashSlot === -1) detourMs = Math.max(detourMs, leftMs);
    else {
      addHashSlots(kept, hashSlot);
      keptMs = Math.max(keptMs, leftMs);
    }
  }
  state.hashSlotScan = { busy, detourMs, kept, keptMs };
}
