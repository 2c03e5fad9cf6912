/** A shard that was added after the backups of all others keeps its names. */
import t from 'tap';
import type { LockMachine } from '../../../src/core/locks/lock-machine.js';
import { rejoinShards } from '../../../src/ops/shards/rejoin.js';
import { withShards } from '../../../src/ops/shards/shard-set.js';
import { encodeMessage } from '../../../src/replica/sync/sync-messages.js';
import { Commands } from '../../../src/schema/commands.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { LoneShard, loneShards, WHO } from '../client/shards/lone-shards.js';
import { outcomeOf } from './access/lone-leader.js';

const machineOf = ({ node }: LoneShard): LockMachine => Reflect.get(node.replica, 'state').machine;

t.test('a shard that was added after the backup calls the restored main', async (t) => {
  const { main, a, b, network, clock, run, join } = loneShards();
  for (const shard of [main, a]) for (const other of [shard, main, a]) shard.learn(other);
  const backups = [main, a].map((old, at) => {
    const mark = { replaces: [old.clusterId], savedAt: 1, estimateMs: 3_000, tokenHash: '00' };
    const inputs = { unixSeconds: 2, ageSeconds: 1, revisionFloor: 0, graceMs: 60_000, mark };
    const id = new Uint32Array(new Uint8Array(16).fill(5 + at).buffer);
    return { old, idByte: 5 + at, machine: machineOf(old).restored(inputs, id) };
  });
  // After the backup, b is added and gets b/. Then main and a are lost, and restored in place.
  join();
  main.move('b/', b);
  const [fresh] = backups.map(({ old, idByte, machine }) => {
    const shard = new LoneShard(network, old.name, old.number, idByte);
    shard.node.startFrom(machine);
    shard.node.root = shard.node.connect(null, {}, { versionMax: 2 });
    network.reset(old.address);
    network.servers.set(old.address, Object.assign(shard, { address: old.address }));
    return shard;
  }) as [LoneShard];
  const call = (): void => {
    const request = { to: main.clusterId, from: b.clusterId, token: '', seen: {} };
    const caller = fresh.node.connect(null, { isTls: true, nodeId: 1 });
    caller.connection.hasHandshake = false;
    caller.call(operationOf(Commands.ShardExchange, { syncText: encodeMessage(request as never) }));
    caller.close();
    clock.later(500, call);
  };
  call();
  const operator = { clock, dial: network.dial, deadlineMs: 2_000, ...WHO };
  const plan = { unixSeconds: 1_800_000_000, trustsEstimate: async () => true };
  const rejoin = (...seeds: string[][]) =>
    run(withShards(operator, seeds, (set) => rejoinShards(set, plan)));
  await t.rejects(rejoin([main.address]), /a shard that the backups do not know.*--at/);
  const done = await rejoin([main.address], [b.address]);
  await clock.advance(done.graceMs + 2_000);
  const acquire = ({ node }: LoneShard, name: string) =>
    outcomeOf(node.root.call(node.acquire(name)));
  t.strictSame([acquire(b, 'b/x'), acquire(fresh, 'x')], ['OK', 'OK']);
  t.not(acquire(fresh, 'b/x'), 'OK');
});
