/** A node whose sockets keep its timers from running stays in touch with its peers. */
import t from 'tap';
import { BUSY_BEATS_MS_MAX } from '../../../src/replica/limits.js';
import { SimCluster } from '../../sim/sim-cluster.js';
import { World } from '../../sim/world.js';

const SECOND_US = 1_000_000;

function start() {
  const world = new World(3);
  const cluster = new SimCluster(world, {});
  world.run(10 * SECOND_US, () => cluster.serving() !== undefined);
  world.run(world.nowUs + SECOND_US);
  const leader = cluster.serving()!;
  const terms = () => cluster.nodes.map(({ replica }) => replica!.term);
  const pass = (us: number) => world.run(world.nowUs + us);
  return { cluster, leader, terms, pass };
}

t.test('a leader that reads sockets for two seconds on end keeps its term', async (t) => {
  const { cluster, leader, terms, pass } = start();
  const before = terms();
  cluster.keepBusy(leader);
  pass(2 * SECOND_US);
  cluster.resume(leader);
  pass(SECOND_US);
  t.strictSame(terms(), before);
  t.equal(cluster.serving()?.nodeId, leader.nodeId);
  t.ok(leader.replica!.status().counters['busy_heartbeats']! > 0);
});

t.test('a leader keeps its quorum while all its followers read sockets', async (t) => {
  const { cluster, leader, terms, pass } = start();
  const before = terms();
  const followers = cluster.nodes.filter((node) => node !== leader);
  for (const node of followers) cluster.keepBusy(node);
  pass(2 * SECOND_US);
  for (const node of followers) cluster.resume(node);
  pass(SECOND_US);
  t.strictSame(terms(), before);
  t.equal(leader.replica!.status().counters['step_downs'], 0);
});

t.test('a leader whose timers never run again is replaced', async (t) => {
  const { cluster, leader, pass } = start();
  cluster.keepBusy(leader);
  pass(BUSY_BEATS_MS_MAX * 1_000 + 2 * SECOND_US);
  t.type(cluster.serving()?.nodeId, 'number');
  t.not(cluster.serving()?.nodeId, leader.nodeId);
});

t.test('a node whose timers are on time sends nothing more', async (t) => {
  const { cluster, pass } = start();
  for (let ms = 0; ms < 500; ms += 1) {
    pass(1_000);
    for (const { replica } of cluster.nodes) replica!.onSocketWork();
  }
  const sent = cluster.nodes.map(({ replica }) => replica!.status().counters['busy_heartbeats']);
  t.strictSame(sent, [0, 0, 0, 0, 0]);
});
