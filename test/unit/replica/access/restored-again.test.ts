/** The wait that begins again is as long as the first one, whatever the settings are. */
import t from 'tap';
import { restorePeriodMs } from '../../../../src/core/locks/grace-length.js';
import type { LockMachine } from '../../../../src/core/locks/lock-machine.js';
import type { RestoredLayout } from '../../../../src/core/locks/snapshot/restored-state.js';
import { Commands } from '../../../../src/schema/commands.js';
import { layoutDigest } from '../../../../src/schema/shards/layout.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { LoneLeader, outcomeOf } from './lone-leader.js';

const OLD_ID = '07'.repeat(16);
const TTL_MS = 60_000;
const LOWERED = 'leaseTtlMsDefault=5000,leaseTtlMsGreatest=5000';
const SESSIONS = { sessionTtlMsDefault: 5_000, sessionTtlMsGreatest: 5_000 };

const machineOf = (node: LoneLeader): LockMachine => Reflect.get(node.replica, 'state').machine;
const oldCluster = () =>
  new LoneLeader({ ...SESSIONS, leaseTtlMsGreatest: TTL_MS }, undefined, null, 7);
const acquire = (node: LoneLeader) => node.root.call(node.acquire('a'));

function restore(old: LoneLeader, leastMs = 0, placement?: RestoredLayout): LoneLeader {
  const machine = machineOf(old);
  const estimateMs = Math.max(machine.greatestTtlMs, leastMs);
  const graceMs = restorePeriodMs(machine, estimateMs, placement);
  const mark = { replaces: [OLD_ID], savedAt: 1, estimateMs, tokenHash: '' };
  const inputs = { unixSeconds: 2, ageSeconds: 1, revisionFloor: 0, graceMs, mark, placement };
  const node = new LoneLeader();
  node.hasWallClock = true;
  node.startFrom(machine.restored(inputs, new Uint32Array(new Uint8Array(16).fill(1).buffer)));
  return node;
}

function passBoth(old: LoneLeader, node: LoneLeader, ms: number): void {
  old.pass(ms);
  node.pass(ms);
}

t.test('a lease of the backup that is longer than its settings allow', async (t) => {
  const old = oldCluster();
  const [lease] = old.root.call(old.acquire('a', { ttlMs: TTL_MS })).fields;
  old.change(Commands.SettingsSet, { changes: LOWERED });
  const node = restore(old);
  passBoth(old, node, TTL_MS - 5_000);
  const renewed = old.root.call(operationOf(Commands.Renew, { lease } as never));
  t.equal(outcomeOf(renewed), 'OK');
  node.replica.predecessor.judge(OLD_ID);
  passBoth(old, node, 15_000);
  t.equal(outcomeOf(acquire(old)), 'LOCK_BUSY', 'the old lease lasts');
  t.not(outcomeOf(acquire(node)), 'OK', 'so the new cluster grants nothing');
});

for (const limit of ['ttlMsMax', 'ttlMsMin', 'ttlMsDefault']) {
  t.test(`a policy’s ${limit} allows a longer lease than the settings`, async (t) => {
    const old = oldCluster();
    old.change(Commands.SettingsSet, { changes: LOWERED });
    old.change(Commands.PolicySet, { subject: 'a', [limit]: TTL_MS });
    const node = restore(old);
    const [lease] = old.root.call(old.acquire('a', { ttlMs: TTL_MS, lockDelayMs: 5_000 })).fields;
    t.ok(lease);
    passBoth(old, node, TTL_MS + 2_000);
    t.equal(outcomeOf(acquire(old)), 'LOCK_BUSY', 'the old lock delay lasts');
    t.not(outcomeOf(acquire(node)), 'OK', 'so the new cluster grants nothing');
    passBoth(old, node, 4_000);
    t.equal(outcomeOf(acquire(node)), 'OK');
  });
}

t.test('a lock delay from before the settings were lowered follows a later TTL', async (t) => {
  const old = oldCluster();
  const [lease] = old.root.call(old.acquire('a', { ttlMs: 1_000, lockDelayMs: 30_000 })).fields;
  old.change(Commands.SettingsSet, { changes: LOWERED });
  const node = restore(old);
  const renewed = old.root.call(operationOf(Commands.Renew, { lease, ttlMs: 5_000 } as never));
  t.equal(outcomeOf(renewed), 'OK');
  passBoth(old, node, 34_000);
  t.equal(outcomeOf(acquire(old)), 'LOCK_BUSY', 'the old lock delay lasts');
  t.not(outcomeOf(acquire(node)), 'OK', 'so the new cluster grants nothing');
});

t.test('a restore of a restored cluster keeps its wait', async (t) => {
  const old = oldCluster();
  const first = restore(old);
  first.change(Commands.SettingsSet, { changes: LOWERED });
  const second = restore(first);
  t.equal(outcomeOf(old.root.call(old.acquire('a', { ttlMs: TTL_MS }))), 'OK');
  passBoth(old, second, TTL_MS - 5_000);
  t.equal(outcomeOf(acquire(old)), 'LOCK_BUSY', 'the old lease lasts');
  t.not(outcomeOf(acquire(second)), 'OK', 'so the newest cluster grants nothing');
});

t.test('an old node calls after a second restore late in the first wait', async (t) => {
  const old = oldCluster();
  const first = restore(old);
  first.change(Commands.SettingsSet, { changes: LOWERED });
  passBoth(old, first, 100_000);
  const second = restore(first);
  passBoth(old, second, 5_000);
  t.equal(outcomeOf(old.root.call(old.acquire('a', { ttlMs: TTL_MS }))), 'OK');
  second.replica.predecessor.judge(OLD_ID);
  passBoth(old, second, TTL_MS - 5_000);
  t.equal(outcomeOf(acquire(old)), 'LOCK_BUSY', 'the old lease lasts');
  t.not(outcomeOf(acquire(second)), 'OK', 'so the newest cluster grants nothing');
});

t.test('the first wait began again after the backup of the restored cluster', async (t) => {
  const old = oldCluster();
  const [lease] = old.root.call(old.acquire('a', { ttlMs: TTL_MS })).fields;
  old.change(Commands.SettingsSet, { changes: LOWERED });
  const first = restore(old);
  passBoth(old, first, TTL_MS - 8_000);
  const second = restore(first);
  t.equal(outcomeOf(old.root.call(operationOf(Commands.Renew, { lease } as never))), 'OK');
  passBoth(old, second, TTL_MS - 5_000);
  t.equal(outcomeOf(acquire(old)), 'LOCK_BUSY', 'the old lease lasts');
  t.not(outcomeOf(acquire(second)), 'OK', 'so the newest cluster grants nothing');
});

t.test('a cluster that was never opened passes its wait on after the period', async (t) => {
  const old = oldCluster().enable();
  old.root.call(old.acquire('a', { ttlMs: TTL_MS }));
  old.change(Commands.SettingsSet, { changes: LOWERED });
  const first = restore(old);
  first.pass(2 * TTL_MS);
  t.ok(machineOf(first).firstTrusted > 0, 'it is closed, so a call would begin the wait again');
  t.equal(machineOf(restore(first)).fullGraceMs, TTL_MS);
});

t.test('an open cluster passes its wait on until its first grant', async (t) => {
  const old = oldCluster();
  const [lease] = old.root.call(old.acquire('a', { ttlMs: TTL_MS })).fields;
  old.change(Commands.SettingsSet, { changes: LOWERED });
  const first = restore(old);
  for (let count = 0; count < 2; count += 1) {
    passBoth(old, first, 35_000);
    t.equal(outcomeOf(old.root.call(operationOf(Commands.Renew, { lease } as never))), 'OK');
  }
  const second = restore(first);
  second.replica.predecessor.judge(OLD_ID);
  passBoth(old, second, TTL_MS - 5_000);
  t.equal(outcomeOf(acquire(old)), 'LOCK_BUSY', 'the old lease lasts');
  t.not(outcomeOf(acquire(second)), 'OK', 'so the newest cluster grants nothing');
  t.equal(outcomeOf(first.root.call(first.acquire('a', { ttlMs: 1_000 }))), 'OK');
  first.pass(3_000);
  t.equal(machineOf(first).greatestTtlMs, 5_000, 'nothing is owed after a grant has ended');
});

t.test('the whole estimate is passed on, also late in the wait', async (t) => {
  const node = restore(oldCluster(), 100_000);
  node.pass(110_000);
  t.equal(machineOf(node).greatestTtlMs, 100_000);
});

t.test('a shard passes on the wait of its rejoin', async (t) => {
  const row = { number: 0, name: 'main', state: 'active', cluster_id: OLD_ID, base: 0 };
  const shard = { ...row, base_time: 0, version: 0, addresses: ['h:1'], http: [] };
  const node = restore(oldCluster(), 0, {
    self: 0,
    shards: [shard],
    tables: [{ prefix: '' }],
  } as never);
  node.root = node.connect(null, {}, { versionMax: 2 });
  const { shards } = machineOf(node);
  const own = { ...shards.shards[0], base: 2 ** 51, base_time: 1, version: 1 };
  node.change(Commands.ShardLayout, { shardRecord: JSON.stringify(own) });
  node.change(Commands.ShardAttach, { layoutDigest: layoutDigest(shards), graceMs: 100_000 });
  t.ok(machineOf(restore(node)).greatestTtlMs > 99_000);
});

t.test('restores in a row do not lengthen the wait', async (t) => {
  let node = restore(oldCluster(), 300_000);
  for (let count = 0; count < 5; count += 1) {
    node.pass(2_000);
    node = restore(node);
    t.equal(machineOf(node).fullGraceMs, 300_000);
  }
});

t.test('a restored cluster passes its estimate on until its wait is over', async (t) => {
  const node = restore(oldCluster(), 100_000);
  t.equal(machineOf(node).greatestTtlMs, 100_000);
  node.pass(2 * TTL_MS + 1_000);
  t.equal(outcomeOf(acquire(node)), 'OK');
  t.equal(machineOf(node).greatestTtlMs, 30_000);
});

t.test('the settings are lowered in the restored cluster', async (t) => {
  const old = oldCluster();
  const node = restore(old);
  node.change(Commands.SettingsSet, { changes: LOWERED });
  passBoth(old, node, 2 * TTL_MS - 5_000);
  t.equal(outcomeOf(old.root.call(old.acquire('a', { ttlMs: TTL_MS }))), 'OK');
  node.replica.predecessor.judge(OLD_ID);
  passBoth(old, node, 15_000);
  t.equal(outcomeOf(acquire(old)), 'LOCK_BUSY', 'the old lease lasts');
  t.not(outcomeOf(acquire(node)), 'OK', 'so the new cluster grants nothing');
});

t.test('the operator’s --grace is longer than the settings allow', async (t) => {
  const node = restore(oldCluster(), 300_000);
  node.pass(295_000);
  node.replica.predecessor.judge(OLD_ID);
  node.pass(130_000);
  t.ok(node.replica.predecessor.counters()['restore_estimate_ms_left']! > 150_000);
  t.not(outcomeOf(acquire(node)), 'OK', 'the period is at least the estimate');
});

t.test('a shortened wait begins again for a call that the leader had not heard of', async (t) => {
  const node = restore(oldCluster());
  node.pass(22_000);
  node.change(Commands.ShortenGrace, { graceMs: 8_000 });
  node.pass(3_000);
  node.replica.predecessor.onUnloggedCall(5_000);
  node.pass(10_000);
  t.not(outcomeOf(acquire(node)), 'OK');
});

t.test(
  'a call that is reported late gets its whole period, also between two entries',
  async (t) => {
    for (let lateMs = 0; lateMs < 200; lateMs += 50) {
      const node = restore(oldCluster());
      node.pass(5_000 + lateMs);
      const { grantsFrom, fullGraceMs } = machineOf(node);
      const { nowMs } = Reflect.get(node.replica, 'state').clusterClock;
      node.replica.predecessor.onUnloggedCall(nowMs - (grantsFrom - fullGraceMs) - 40);
      node.pass(1_000);
      t.ok(machineOf(node).grantsFrom >= grantsFrom + 40, `${lateMs} ms later`);
    }
  },
);
