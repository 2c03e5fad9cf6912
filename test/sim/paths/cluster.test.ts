/** Simulated nodes with the fast path on and off agree on ordinary bursts, while leaders crash. */
import t from 'tap';
import { CommandKind } from '../../../src/schema/commands.js';
import { SimClient } from '../sim-client.js';
import { SimCluster } from '../sim-cluster.js';
import { World } from '../world.js';

const SECOND_US = 1_000_000;
const [ROUNDS, BURST] = [3, 150];

for (const seed of [1, 2, 3]) {
  t.test(`seed ${seed}: every node has the same results, events and digests`, async (t) => {
    const world = new World(seed);
    const cluster = new SimCluster(world);
    const until = (isDone: () => boolean) => t.ok(world.run(world.nowUs + 20 * SECOND_US, isDone));
    const client = new SimClient(cluster, 1);
    const call = (operations: unknown[][]): unknown[] => {
      const sent = operations.map((operation) => client.send(operation));
      until(() => sent.every((each) => client.replies.has(each)));
      return sent.map((each) => client.replyTo(each)?.[4]);
    };
    let leases: unknown[] = [];
    for (let round = 0; round < ROUNDS; round += 1) {
      if (round > 0) cluster.crash(cluster.serving()!);
      until(() => cluster.serving() !== undefined);
      client.connect(cluster.serving()!);
      call(leases.map((lease) => [CommandKind.Release, null, null, null, null, lease]));
      const [session] = call([[CommandKind.SessionOpen, `open-${round}`]]);
      const acquire = (at: number) => [CommandKind.Acquire, at + 1, session, 0, null, `lock-${at}`];
      leases = call(Array.from({ length: BURST }, (_, at) => acquire(at)));
    }
    world.run(world.nowUs + SECOND_US);
    t.strictSame(cluster.ledger.problems, []);
    t.equal(cluster.ledger.inRuns, (2 * ROUNDS - 1) * BURST, 'each took the fast path');
  });
}
