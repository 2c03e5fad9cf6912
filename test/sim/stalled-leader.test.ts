/**
 * I2: what fills a batch before the first turn after a stall is stamped with the time that it is,
 * not with that of the last turn: who asked during the stall counts its TTL from then.
 */
import t from 'tap';
import { BATCH_OPERATIONS_MAX } from '../../src/replica/limits.js';
import { EventKind } from '../../src/schema/events.js';
import { SimClient } from './sim-client.js';
import { SimCluster, type SimNode } from './sim-cluster.js';
import { World } from './world.js';

const US_PER_MS = 1_000;
const SECOND_US = 1_000_000;
const STALL_MS = 250;
const TTL_MS = 300;

t.test('a leader that stood still ends no lease before its TTL is over', (t) => {
  const world = new World(7);
  const settings = { leaseTtlMsLeast: TTL_MS, leaseTtlMsDefault: TTL_MS };
  const cluster = new SimCluster(world, { settings });
  t.teardown(() => cluster.close());
  world.run(5 * SECOND_US, () => cluster.serving() !== undefined);
  const leader = cluster.serving() as SimNode;
  const client = new SimClient(cluster, 1);
  client.connect(leader);
  world.run(world.nowUs + SECOND_US / 10);

  cluster.pause(leader);
  world.run(world.nowUs + (STALL_MS - 20) * US_PER_MS);
  const sentUs = world.nowUs;
  for (let at = 0; at < BATCH_OPERATIONS_MAX; at += 1) {
    client.send([36, `full-${at}`, null, null, null, `lock-${at}`, TTL_MS]);
  }
  world.run(world.nowUs + 20 * US_PER_MS);
  cluster.resume(leader);
  world.run(world.nowUs + 2 * SECOND_US);

  const ended = cluster.ledger.entries.flatMap(({ events, madeUs }) => {
    return events.filter(({ kind }) => kind === EventKind.Ended).map(() => madeUs - sentUs);
  });
  t.equal(ended.length, BATCH_OPERATIONS_MAX, 'every lease was granted, and ended');
  t.ok(Math.min(...ended) >= TTL_MS * US_PER_MS, `the first after ${Math.min(...ended)} µs`);
  t.end();
});
