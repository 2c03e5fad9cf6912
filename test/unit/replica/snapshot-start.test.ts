/** The work of starting a snapshot is done in small parts before the snapshot is due. */
import t from 'tap';
import { DIGEST_LEFT_MAX } from '../../../src/core/limits.js';
import { createCounters } from '../../../src/replica/counters.js';
import { compactWhenDue } from '../../../src/replica/snapshot/compaction.js';
import { Compaction, staggeredPolicy } from '../../../src/replica/snapshot/compaction-state.js';
import type { SnapshotContext } from '../../../src/replica/snapshot/context.js';
import { DigestWork } from '../../../src/replica/snapshot/digest-work.js';

const OPERATION_BYTES = 46;

/**
 * Applies entries of acquires and releases until a snapshot begins, and counts the work. The
 * machine has one table, in which every other operation changes another record.
 */
function untilSnapshot(compaction: Compaction, operations: number, counters = createCounters()) {
  const seen = { hashed: 0, hashedMost: 0, hashedWhenDue: 0, prepared: 0, isMade: false };
  let changed = 0;
  const flushDigest = (recordsMax: number): boolean => {
    const records = Math.min(changed, recordsMax);
    changed -= records;
    seen.hashed += records;
    return changed < recordsMax;
  };
  const snapshots = {
    prepareCopy: () => void seen.prepared++,
    make: () => Object.assign(seen, { isMade: true }),
  };
  const state = {
    compaction,
    counters,
    appliedIndex: 0,
    freeSpace: { isLow: false },
    digestWork: new DigestWork({ nowUs: () => 0 }),
    machine: { flushDigest, digest: () => String(flushDigest(changed)) },
    options: { snapshots, turn: { soon: () => undefined } },
  } as unknown as SnapshotContext;
  while (!seen.isMade) {
    state.appliedIndex += 1;
    changed = Math.min(DIGEST_LEFT_MAX, changed + operations / 2);
    compaction.onApplied(operations * OPERATION_BYTES);
    const [before, isDue] = [seen.hashed, compaction.isDue(state.appliedIndex, false)];
    state.digestWork.onTurn();
    compactWhenDue(state);
    seen.hashedMost = Math.max(seen.hashedMost, seen.hashed - before);
    if (isDue) seen.hashedWhenDue += seen.hashed - before;
  }
  return seen;
}

for (const [name, nodeId, operations, snapshotBytes] of [
  ['by entries', 1, 10, 0],
  ['by bytes', 1, 500, 0],
  ['by bytes, with large entries', 1, 2_000, 0],
  ['early, as a staggered first one', 5, 500, 0],
  ['late, after a large one', 1, 500, 400 << 20],
] as const) {
  t.test(`little is left to hash when a snapshot is due ${name}`, async (t) => {
    const compaction = new Compaction(staggeredPolicy(nodeId));
    compaction.onSnapshot(0, snapshotBytes);
    const { hashed, hashedMost, hashedWhenDue } = untilSnapshot(compaction, operations);
    t.ok(hashedMost <= 4_096, `${hashedMost} records in one turn`);
    t.ok(hashedWhenDue <= 4_096, `${hashedWhenDue} records once it was due`);
    t.ok(hashed <= 1.5 * DIGEST_LEFT_MAX, `${hashed} records in all`);
  });
}

t.test('a copy is prepared only shortly before a snapshot that will use it', async (t) => {
  const preparations = (operations: number, counters = createCounters()): number =>
    untilSnapshot(new Compaction(staggeredPolicy(1)), operations, counters).prepared;
  t.equal(preparations(500), 730, 'in the last 16 MiB');
  t.equal(preparations(10), 0, 'a light load is replayed');
  t.equal(preparations(500, { ...createCounters(), records_flipped: 1 }), 0, 'memory is doubted');
});
