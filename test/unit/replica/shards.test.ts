/** One replica as a shard: its rules, its watches and audit across jumps, and its tenants. */
import t from 'tap';
import { wordsOf } from '../../../src/collections/bytes.js';
import { LockMachine } from '../../../src/core/locks/lock-machine.js';
import { MachineRestorer } from '../../../src/core/locks/snapshot/restorer.js';
import { Replayer } from '../../../src/replica/snapshot/replay.js';
import { Commands } from '../../../src/schema/commands.js';
import { Mode } from '../../../src/schema/primitives.js';
import { defaultSettings } from '../../../src/schema/settings.js';
import {
  addHashSlots,
  HASH_SLOTS,
  hashSlotOf,
  noHashSlots,
} from '../../../src/schema/shards/hash-slot.js';
import { layoutDigest } from '../../../src/schema/shards/layout.js';
import { PART_BYTES } from '../../../src/schema/shards/session-parts.js';
import { summaryOf } from '../../../src/schema/shards/table.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { readShardMap } from '../../../src/wire/client/shard-map.js';
import { ImageMemory, openImage } from '../../../src/workers/state-image.js';
import { type Caller, LoneLeader, outcomeOf, times } from './access/lone-leader.js';

const ALL = addHashSlots(noHashSlots(), 0, HASH_SLOTS);
const FAR = 2 ** 45 + 7;

function recordOf(number: number, more = {}): string {
  const [name, cluster_id] = [number === 0 ? 'main' : `s${number}`, `0${number + 1}`.repeat(16)];
  const rest = { base: 0, base_time: 0, version: 0, addresses: ['h:1'], http: [] };
  return JSON.stringify({ number, name, state: 'active', cluster_id, ...rest, ...more });
}

/** It is main, and knows two other shards and the prefix `eu/`. */
function shard(node = new LoneLeader()) {
  node.root = node.connect(node.rootToken, {}, { versionMax: 2 });
  for (const number of [0, 1, 2]) {
    node.change(Commands.ShardLayout, { shardRecord: recordOf(number), tablePrefix: 'eu/' });
  }
  const slots = { tablePrefix: 'eu/', slotSet: ALL };
  const give = (more = {}) => node.ask(Commands.ShardGive, { ...slots, toShard: 1, ...more });
  const take = (epoch: number, more = {}) => {
    const row = { toShard: 0, fromShard: 1, epoch, detourMs: 0 };
    const digest = layoutDigest(node.replica.shards);
    return node.ask(Commands.ShardCopy, { ...slots, ...row, layoutDigest: digest, ...more });
  };
  const acquire = (name: string, more = {}) => node.root.call(node.acquire(name, more));
  return { node, give, take, acquire };
}

const mapOf = (caller: Caller) => readShardMap(async (operation) => caller.call(operation).fields);

t.test('a slot is the CRC of the name, or of its first tag', async (t) => {
  const slot = (name: string) => hashSlotOf(Buffer.from(name));
  t.same(['123456789', 'jobs/7', 'a{jobs/7}{b}'].map(slot), [0x31c3, 49_329, 49_329]);
  for (const name of ['{}{jobs/7}', '{jobs/7', '}jobs/7{']) t.not(slot(name), 49_329);
});

t.test('a hash slot with a holder, a waiter or a delay does not move', async (t) => {
  const { node, give, acquire } = shard();
  acquire('eu/held');
  acquire('eu/held', { moreNames: ['eu/awaited'], waitMs: 9_000 });
  node.ask(Commands.Release, { lease: acquire('eu/delayed', { holdMsMin: 9_000 }).fields[0] });
  t.equal(give({ atomic: true }).fields[1], 0);
  t.equal(give().fields[1], HASH_SLOTS - 3);
  t.equal(outcomeOf(acquire('eu/idle')), 'WRONG_SHARD');
  t.equal(outcomeOf(acquire('us/a', { moreNames: ['eu/idle'] })), 'CROSS_SHARD');
});

t.test('a pause holds back new acquires, and passes retries', async (t) => {
  const { node, give, acquire } = shard();
  const first = node.acquire('eu/a');
  node.root.call(first);
  give({ pauseMs: 500 });
  t.equal(outcomeOf(node.root.call(first)), 'OK');
  t.equal(outcomeOf(acquire('eu/a')), 'SHARD_MOVING');
  t.equal(
    outcomeOf(node.connect().call(node.acquire('eu/a'))),
    'OVERLOADED',
    'for an older client',
  );
  node.pass(1_000);
  t.equal(outcomeOf(acquire('eu/a')), 'LOCK_BUSY');
});

t.test('a slot that returns has a higher floor, and a detour', async (t) => {
  const { node, give, take, acquire } = shard();
  t.equal(outcomeOf(take(FAR)), 'CONFLICT', 'it was never given');
  give();
  t.equal(outcomeOf(take(FAR, { layoutDigest: 'other' })), 'CONFLICT');
  take(FAR, { detourMs: 500 });
  t.same(acquire('eu/a').fields, [1, 0, FAR, 0]);
  t.equal(acquire('eu/a', { checkedEpoch: FAR }).fields[1], FAR + 2);
  t.equal(give({ toShard: 2 }).fields[1], 0);
  node.pass(1_000);
  t.equal(outcomeOf(acquire('eu/b', { expectedRevision: FAR - 1 })), 'CONFLICT');
  t.equal(outcomeOf(acquire('eu/b', { expectedRevision: FAR })), 'OK');
});

t.test('a malformed or foreign record is refused', async (t) => {
  const { node } = shard();
  const merge = (shardRecord: string) => outcomeOf(node.ask(Commands.ShardLayout, { shardRecord }));
  for (const text of ['', '{', 'null', '[]', recordOf(3, { http: ['a/b:1'] }), recordOf(64)]) {
    t.equal(merge(text), 'BAD_REQUEST shard_record');
  }
  const other = { cluster_id: 'f'.repeat(32) };
  for (const text of [
    recordOf(1, other),
    recordOf(0, { ...other, base: 9 }),
    recordOf(3, { name: 's1' }),
  ]) {
    t.equal(merge(text), 'CONFLICT');
  }
});

t.test('revisions jump under unrelated watches, and a move ends only its own', async (t) => {
  const { node, give, take } = shard();
  const watch = (fields: object) => {
    const caller = node.connect(null, {}, { versionMax: 2 });
    caller.call(operationOf(Commands.Watch, fields));
    return caller;
  };
  const [live, moved] = [watch({ prefix: 'us/' }), watch({ name: 'eu/a' })];
  const tokens = times(5, (round) => {
    give();
    take(FAR * (round + 1));
    const acquires = times(900, (at) => node.acquire(`us/${at}`, { mode: Mode.Shared }));
    return node.root.burst(acquires).map(({ fields }) => fields[1]);
  }).flat();
  const [late, inGap] = [1, FAR + 5_000].map((revision) => watch({ prefix: 'us/', revision }));
  node.pass(100);
  t.equal(live.events.map(([revision]) => revision).join(), tokens.join());
  t.equal(JSON.stringify(late!.events), JSON.stringify(live.events));
  t.equal(inGap!.events.length, 4 * 900);
  for (const ended of [moved, watch({ prefix: 'eu/', revision: 5 * FAR })]) {
    t.equal(outcomeOf(ended.replies.get(2)!), 'COMPACTED');
  }
  const audited = node.ask(Commands.Audit, { prefix: 'us/899', revision: FAR + 5_000 });
  t.equal((audited.fields[0] as unknown[][])[0]![0], tokens[1_799]);
  t.equal((node.ask(Commands.Explain, { name: 'us/0' }).fields[1] as unknown[]).length, 5);
});

function throughSnapshot(node: LoneLeader) {
  const key = wordsOf(new Uint8Array(16).fill(1));
  const machine = new LockMachine(defaultSettings(), key);
  const replayer = new Replayer(machine);
  for (const { index, data } of node.log) replayer.apply(index, data);
  const restorer = new MachineRestorer(key, new Uint32Array(2));
  openImage(structuredClone(new ImageMemory().tryTake(machine)!)).writeSnapshot(4_096, (chunk) => {
    restorer.add(chunk);
    restorer.step(Infinity);
  });
  return { machine, restored: restorer.finish()! };
}

t.test('a fragmented map is read in pages, and survives a snapshot', async (t) => {
  const { node, give } = shard();
  give({ slotSet: noHashSlots().fill(1) });
  const { tables } = await mapOf(node.root);
  t.equal(summaryOf(tables).slots.get(1), HASH_SLOTS / 8);
  const { machine, restored } = throughSnapshot(node);
  t.equal(restored.digest(), machine.digest());
  t.equal(restored.shards.tables[1]!.cells.join(), node.replica.shards.tables[1]!.cells.join());
});

t.test('the parts of a session and the slot of a result are in digest and snapshot', async (t) => {
  const { node, acquire } = shard();
  const named = node.root.openSession();
  const entryOf = (shard: number, fill: number) =>
    new Uint8Array(PART_BYTES).fill(fill).fill(shard, 0, 1);
  const keep = (part: Uint8Array) =>
    node.root.call(operationOf(Commands.SessionRenew, { part }, named));
  for (const part of [entryOf(1, 7), entryOf(2, 8), entryOf(1, 9)]) keep(part);
  const [, , parts] = node.root.call(operationOf(Commands.SessionLeases, named)).fields;
  t.strictSame([...(parts as Uint8Array)], [...entryOf(2, 8), ...entryOf(1, 9)]);
  t.equal(outcomeOf(keep(new Uint8Array(PART_BYTES - 1))), 'BAD_REQUEST part');
  const outcomes = times(61, (at) => outcomeOf(keep(entryOf(at + 3, 1))));
  t.strictSame(outcomes.slice(-2), ['OK', 'LIMIT part']);
  acquire('eu/late', { notAfter: 600_000 });
  const { machine, restored } = throughSnapshot(node);
  t.equal(restored.digest(), machine.digest());
  t.equal(restored.sessionPartsAt(0).length, 62 * PART_BYTES);
});

t.test('a tenant learns nothing about the placement of another’s names', async (t) => {
  const { node, give } = shard(new LoneLeader().enable());
  node.change(Commands.ShardLayout, { tablePrefix: 'us/east/' });
  node.change(Commands.RoleGrant, { subject: 'us', verbs: 'lock,list', rulePrefix: 'us/' });
  give();
  const tenant = node.connect(node.principal('us', 'us'), {}, { versionMax: 2 });
  t.same(
    (await mapOf(tenant)).tables.map(({ prefix }) => prefix),
    ['', 'us/east/'],
  );
  for (const command of [Commands.Acquire, Commands.Get, Commands.Lookup, Commands.Cancel]) {
    const fields = { name: 'eu/a', lockName: 'eu/a', request: 'r', target: 'r' };
    t.equal(outcomeOf(node.ask(command, fields, tenant)), 'FORBIDDEN');
    t.equal(outcomeOf(node.ask(command, fields)), 'WRONG_SHARD');
  }
  t.equal(outcomeOf(node.ask(Commands.List, {}, tenant)), 'OK');
  t.equal(outcomeOf(node.ask(Commands.List)), 'CROSS_SHARD');
});

t.test('reads are answered when the first event after a snapshot is a jump', async (t) => {
  const { node, give, take } = shard();
  give();
  const { events } = Reflect.get(node.replica, 'state');
  events.begin(events.next);
  t.equal(outcomeOf(take(FAR)), 'OK');
  t.equal(outcomeOf(node.ask(Commands.Status, {})), 'OK');
  t.equal(outcomeOf(node.ask(Commands.Top, {})), 'OK');
  t.equal(outcomeOf(node.ask(Commands.Explain, { name: 'eu/a' })), 'OK');
});
