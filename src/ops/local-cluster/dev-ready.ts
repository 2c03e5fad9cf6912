/** Waits until the cluster of `holdfast dev` can be used at the addresses that it prints. */
import { setTimeout as delay } from 'node:timers/promises';
import { dialSocket } from '../../net/dial.js';
import type { Endpoint } from '../../wire/client/transport.js';
import type { CommandCredentials } from '../cluster/credentials.js';
import { findLeader } from '../cluster/node-status.js';
import type { LocalNode } from './layout.js';

const POLL_MS = 100;
/** A node that hangs at its start holds up the others' cluster for this long. */
const STRAGGLER_MS_MAX = 60_000;

/** Resolves with the leader's id once it serves, or with null if `isOver` returns true first. */
export async function waitForLeader(
  nodes: readonly LocalNode[],
  credentials: CommandCredentials | undefined,
  isOver: () => boolean,
): Promise<number | null> {
  const endpoints = nodes.map((node) => node.client);
  while (!isOver()) {
    const leader = await findLeader(endpoints, credentials);
    if (leader !== null) return leader;
    await delay(POLL_MS);
  }
  return null;
}

function isListening(endpoint: Endpoint): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = dialSocket(endpoint, () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', () => resolve(false));
  });
}

/** A majority can elect a leader while the other nodes are still starting. */
export async function waitForListeners(
  nodes: readonly LocalNode[],
  isRunning: (nodeId: number) => boolean,
): Promise<void> {
  const deadline = performance.now() + STRAGGLER_MS_MAX;
  for (const { nodeId, client } of nodes) {
    while (isRunning(nodeId) && performance.now() < deadline && !(await isListening(client))) {
      await delay(POLL_MS);
    }
  }
}
