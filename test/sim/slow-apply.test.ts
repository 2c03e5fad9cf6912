/**
 * A follower that is slow to apply answers its leader in between: a turn is bounded in time as well
 * as in operations. Else a burst on a busy machine costs the leader its place (thesis §6.2).
 */
import t from 'tap';
import { APPLY_US_MAX } from '../../src/replica/limits.js';
import { CommandKind } from '../../src/schema/commands.js';
import { SimClient } from './sim-client.js';
import { SimCluster, type SimNode } from './sim-cluster.js';
import { World } from './world.js';

const SECOND_US = 1_000_000;
const ENTRIES = 10;

t.test('a turn applies no further entry once its time is used up', async (t) => {
  const world = new World(7);
  const cluster = new SimCluster(world, {});
  t.teardown(() => cluster.close());
  world.run(5 * SECOND_US, () => cluster.serving() !== undefined);
  const leader = cluster.serving() as SimNode;
  const follower = cluster.nodes.find((node) => node !== leader) as SimNode;
  const client = new SimClient(cluster, 1);
  client.connect(leader);
  world.run(world.nowUs + SECOND_US / 10);

  cluster.pause(follower);
  for (let at = 0; at < ENTRIES; at += 1) {
    client.send([CommandKind.Acquire, `slow-${at}`, null, null, null, `lock-${at}`]);
    world.run(world.nowUs + SECOND_US / 100);
  }
  const { machine } = follower.parts!;
  const { endEntry, appliedIndex: before } = machine;
  machine.endEntry = (): void => {
    endEntry();
    // Its own clock alone sees the time that an entry takes.
    follower.clockRate += (0.6 * APPLY_US_MAX) / world.nowUs;
  };
  cluster.resume(follower);
  world.run(world.nowUs + SECOND_US, () => machine.appliedIndex > before);
  t.equal(machine.appliedIndex - before, 2, 'two entries in the first turn');
  const isWhole = (): boolean => machine.counts.leases === ENTRIES;
  t.ok(world.run(world.nowUs + SECOND_US, isWhole), 'the rest in those that follow');
});
