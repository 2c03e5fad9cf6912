/** With random links broken, the cluster survives every failure that its health says it does. */
import t from 'tap';
import { CommandKind } from '../../src/schema/commands.js';
import { ErrorCode } from '../../src/schema/errors.js';
import { failuresTolerated } from '../../src/views/tolerance.js';
import { SimClient } from './sim-client.js';
import { SimCluster } from './sim-cluster.js';
import { World } from './world.js';

const SECOND_US = 1_000_000;
const SEEDS = 12;

function grants(world: World, cluster: SimCluster): boolean {
  for (let attempt = 0; attempt < 100; attempt += 1) {
    const leader = cluster.serving();
    const client = new SimClient(cluster, 1);
    const name = `lock-${world.nowUs}`;
    if (leader) client.connect(leader);
    const asked = leader ? client.send([CommandKind.Acquire, name, null, null, null, name]) : 0;
    world.run(world.nowUs + SECOND_US / 10);
    if (client.replyTo(asked)?.[1] === ErrorCode.Ok) return true;
  }
  return false;
}

/** The same seed gives the same cluster, so each node can be the one that fails. */
function withBrokenLinks(seed: number, size: number) {
  const world = new World(seed);
  const cluster = new SimCluster(world, { nodes: size });
  grants(world, cluster);
  const cuts = seed % (size + 1);
  for (let cut = 0; cut < cuts; cut += 1) {
    const from = world.prng.below(size);
    cluster.network.cutLink(from + 1, ((from + 1 + world.prng.below(size - 1)) % size) + 1);
  }
  // The logs now differ, as they do when a link breaks under load.
  grants(world, cluster);
  const following = cluster.nodes
    .map((node) => node.replica!.summary())
    .filter(({ leaderId }) => leaderId === cluster.serving()?.nodeId);
  return { world, cluster, cuts, tolerated: failuresTolerated(following, size) };
}

for (const size of [3, 5]) {
  t.test(`${size} nodes`, async (t) => {
    const seen = new Set<number>();
    const full = Math.floor((size - 1) / 2);
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      for (let first = 0; first < size; first += 1) {
        const { world, cluster, cuts, tolerated } = withBrokenLinks(seed, size);
        seen.add(tolerated);
        if (cuts === 0) t.equal(tolerated, full, 'an intact cluster has its full tolerance');
        for (let at = first; at < first + tolerated; at += 1)
          cluster.crash(cluster.nodes[at % size]!);
        if (tolerated > 0) t.ok(grants(world, cluster), `seed ${seed}, without node ${first + 1}`);
        cluster.close();
        if (tolerated === 0) break;
      }
    }
    t.equal(seen.size, full + 1, 'every tolerance has occurred');
  });
}
