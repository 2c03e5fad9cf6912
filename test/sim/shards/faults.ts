/** The faults of nodes, networks and client processes, which come on top of a theme's script. */
import { pick } from '../client/plan.js';
import type { ShardsScene } from './scene.js';
import type { User } from './user.js';

const FAULT_MS_MAX = 1_200;
const KINDS = ['leader crash', 'leader pause', 'shard stop', 'cut-off', 'client pause'] as const;

/** Resolves when the workload is over and everything is healed. */
export async function injectFaults(scene: ShardsScene, users: readonly User[]): Promise<void> {
  const { world } = scene;
  let healedUs = 0;
  while (!(await scene.until(world.between(100, 2_000), () => !scene.isWorkloadOn))) {
    const site = pick(world, [...scene.shards.values()]);
    const { cluster } = site;
    const leader = cluster.serving() ?? pick(world, cluster.nodes);
    const { process } = users.length > 0 ? pick(world, users) : { process: scene.newProcess() };
    const [kind, forMs] = [pick(world, KINDS), world.between(20, FAULT_MS_MAX)];
    scene.fault(kind, `${kind === 'client pause' ? `p${process.id}` : site.name} for ${forMs} ms`);
    healedUs = Math.max(healedUs, world.nowUs + forMs * 1_000);
    if (kind === 'leader crash') scene.crash(site, [leader], forMs);
    else if (kind === 'shard stop') scene.crash(site, cluster.nodes, forMs);
    else if (kind === 'cut-off') scene.cutOff(site, forMs);
    else if (kind === 'leader pause') {
      cluster.pause(leader);
      world.after(forMs * 1_000, () => cluster.resume(leader));
    } else if (process.isRunning) process.stopFor('pause', forMs * 1_000);
  }
  Object.assign(scene.conditions, { lostAnswerShare: 0, lateRequestShare: 0 });
  for (const { cluster } of scene.sites) cluster.network.heal();
  await scene.until(2 * FAULT_MS_MAX, () => world.nowUs > healedUs);
}
