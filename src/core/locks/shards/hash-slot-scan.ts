/** Finds out what a shard must know before it gives slots away. It changes no replicated state. */
import { CommandKind } from '../../../schema/commands.js';
import { addHashSlots, hashSlotOf, noHashSlots } from '../../../schema/shards/hash-slot.js';
import { type Table, tableOf } from '../../../schema/shards/table.js';
import type { Job } from '../jobs.js';
import type { MachineState } from '../machine-state.js';
import { Field } from '../tables/stored-result.js';

const LOCKS_PER_STEP = 8;
const RESULTS_PER_STEP = 8;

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
  const { locks, freeResults, store, shards, now } = state;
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
  for (let result = 0; result <= freeResults.slots.highest; result += 1) {
    if (result % RESULTS_PER_STEP === 0) yield;
    if (!freeResults.isLive(result)) continue;
    const { numbers } = freeResults.load(result);
    if (!ROUTED_KINDS.includes(numbers[Field.Kind]!)) continue;
    const leftMs = numbers[Field.Retention]! - now;
    const hashSlot = numbers[Field.HashSlot]!;
    if (hashSlot === -1) detourMs = Math.max(detourMs, leftMs);
    else {
      addHashSlots(kept, hashSlot);
      keptMs = Math.max(keptMs, leftMs);
    }
  }
  state.hashSlotScan = { busy, detourMs, kept, keptMs };
}
