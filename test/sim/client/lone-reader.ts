/**
 * The last scene of a seed that has a poller. A new client only reads, so no renewal tests its
 * connection and no session makes it seek a leader. It must still leave a connection that has died.
 */
import { LATE_MS } from '../../../src/client/bounds.js';
import type { Program } from './program.js';
import type { Scene } from './scene.js';

/** Each read has failed before the client would ping the node because of it. */
const DEADLINE_MS = Math.floor((2 * LATE_MS) / 3);
/** The leader steps down in this time, and the idle client's search for the next one fails. */
const LEADERLESS_MS = 3_000;
const ELECTION_MS_MAX = 5_000;
const RECOVERY_MS_MAX = 15_000;

async function interruptLeadership(scene: Scene): Promise<void> {
  const { cluster } = scene;
  scene.note('FAULT no node reaches another');
  for (const from of cluster.nodes) {
    for (const to of cluster.nodes) cluster.network.cutLink(from.nodeId, to.nodeId);
  }
  await scene.run(LEADERLESS_MS);
  cluster.network.healLinks();
  await scene.run(ELECTION_MS_MAX, () => cluster.serving() !== undefined);
}

/** Adds a probe to the history for each read that `reader` must complete. */
export async function runLoneReader(scene: Scene, reader: Program): Promise<void> {
  const { history, world } = scene;
  const mustRead = async (when: string): Promise<void> => {
    reader.readOnce(DEADLINE_MS);
    const isDone = await scene.run(RECOVERY_MS_MAX, () => reader.isIdle);
    history.probes.push({ processId: reader.process.id, what: `read a lock ${when}`, isDone });
  };
  const killConnections = (): void => {
    scene.note(`FAULT connections silently dead (client ${reader.process.id})`);
    for (const socket of reader.network.sockets) socket.blackHole(world.chance(0.5));
  };
  await mustRead('after it had connected');
  killConnections();
  await mustRead('after its connection to the leader had died');
  await interruptLeadership(scene);
  killConnections();
  await mustRead('after its connection to a follower had died');
}
