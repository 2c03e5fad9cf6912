/** Work that is more than one entry or one turn may do is spread, and is not left lying. */
import t, { type Test } from 'tap';
import { DIGEST_TURNS_MAX, PULSE_MS } from '../../src/replica/limits.js';
import { CommandKind } from '../../src/schema/commands.js';
import { SimClient } from './sim-client.js';
import { SimCluster, type SimNode } from './sim-cluster.js';
import { World } from './world.js';

const MS_US = 1_000;
const TTL_MS = 2_000;

/** An idle cluster whose leases all end at about one moment, two an entry. */
function holding(t: Test, leases: number) {
  const world = new World(7);
  const cluster = new SimCluster(world, { settings: { expiriesPerEntryMax: 2 } });
  t.teardown(() => cluster.close());
  world.run(5_000 * MS_US, () => cluster.serving() !== undefined);
  const leader = cluster.serving() as SimNode;
  const client = new SimClient(cluster, 1);
  client.connect(leader);
  for (let at = 0; at < leases; at += 1) {
    client.send([CommandKind.Acquire, `id-${at}`, null, null, null, `lock-${at}`, TTL_MS]);
  }
  const { machine } = leader.parts!;
  t.ok(world.run(world.nowUs + 1_000 * MS_US, () => machine.counts.leases === leases));
  return { world, client, machine };
}

t.test(
  'I8: an idle leader ends overdue leases at the pace of commits, not of pulses',
  async (t) => {
    const { world, machine } = holding(t, 100);
    world.run(world.nowUs + (TTL_MS + 2 * PULSE_MS) * MS_US);
    t.equal(machine.counts.leases, 0);
    const before = machine.appliedIndex;
    world.run(world.nowUs + 5 * PULSE_MS * MS_US);
    t.ok(machine.appliedIndex - before <= 6, 'and then it only pulses');
  },
);

t.test('a status waits for its digest turn by turn, and not for ever', async (t) => {
  const { world, client, machine } = holding(t, 1);
  const turns = new Set<number>();
  const flushDigest = (): boolean => {
    turns.add(world.nowUs);
    return false;
  };
  Object.assign(machine, { flushDigest });
  const status = client.send([CommandKind.Status]);
  const members = client.send([CommandKind.Members]);
  world.run(world.nowUs + 500 * MS_US);
  t.same([...client.replies.keys()].slice(-2), [members, status], 'a later read overtakes it');
  t.equal(turns.size, DIGEST_TURNS_MAX);
});
