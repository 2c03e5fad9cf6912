/** What a replica measures of its locks: how late they expire, and which are hot. */
import t from 'tap';
import { PULSE_MS } from '../../../src/replica/limits.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { SimClient } from '../../sim/sim-client.js';
import { SimCluster, type SimNode } from '../../sim/sim-cluster.js';
import { World } from '../../sim/world.js';

const SECOND_US = 1_000_000;
const TTL_MS = 1_000;

t.test('metrics give shares of locks and principals, and expiry lateness', async (t) => {
  const world = new World(3);
  const cluster = new SimCluster(world, {});
  t.teardown(() => cluster.close());
  world.run(5 * SECOND_US, () => cluster.serving() !== undefined);
  const leader = cluster.serving() as SimNode;
  const replica = leader.replica!;
  t.same(replica.hotSpots(), { locks: [], principals: [] }, 'nothing has happened');

  for (const [at, name] of ['cold', 'hot', 'hot', 'hot'].entries()) {
    const client = new SimClient(cluster, at + 1, 1 + (at % 2));
    client.connect(leader);
    const ttlMs = name === 'cold' ? TTL_MS : 30_000;
    client.send([CommandKind.Acquire, `id-${at}`, null, null, null, name, ttlMs, 30_000]);
  }
  world.run(world.nowUs + SECOND_US / 2);
  t.same(replica.hotSpots(), { locks: [0.75, 0.25], principals: [0.5, 0.5] });

  world.run(world.nowUs + SECOND_US);
  const stamps = cluster.ledger.entries.flatMap(({ events, stampMs }) => {
    return events.filter(({ lock }) => lock === 'cold').map(() => stampMs);
  });
  const { count, sumMs } = replica.meters.lateness;
  t.equal(count, 1);
  t.equal(sumMs, stamps[1]! - stamps[0]! - TTL_MS, 'from its deadline to its end');
  t.ok(sumMs > 0 && sumMs <= PULSE_MS);
});
