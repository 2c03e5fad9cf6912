/** Asks a running node to take a snapshot, and polls until it has one that is new enough. */

import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '../../collections/error-message.js';
import type { PeerCredentials } from '../../net/peers/node-socket.js';
import { fetchManifest } from '../../net/peers/snapshot-client.js';
import { NoSnapshotYet } from '../../net/peers/snapshot-fetch.js';
import { BACKUP_ROUND_MS } from '../../storage/limits.js';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import { storingNoPlainText } from '../../wire/peer/backup-hello.js';
import { identifyPeer } from './backup.js';

export interface CurrentSnapshot {
  readonly nodeId: number;
  readonly index: number;
  readonly bytes: number;
}

/**
 * Resolves when the node at the peer port `address` has a snapshot of `leastIndex` or later.
 * Rejects after `waitMs`, or at once if the node is unreachable or not in the cluster `clusterId`.
 */
export async function demandSnapshot(
  address: Endpoint,
  leastIndex: number,
  waitMs: number,
  clusterId?: string,
  credentials?: PeerCredentials,
): Promise<CurrentSnapshot> {
  const untilMs = performance.now() + waitMs;
  for (;;) {
    try {
      const { nodeId, hello } = await identifyPeer(address, clusterId, credentials);
      const task = {
        address,
        credentials,
        hello: storingNoPlainText(hello),
        leastIndex,
        isBackup: true,
      };
      const { index, chunks } = await fetchManifest(task);
      return { nodeId, index, bytes: chunks.reduce((sum, chunk) => sum + chunk.bytes, 0) };
    } catch (error) {
      if (!(error instanceof NoSnapshotYet) || performance.now() >= untilMs) {
        const reason = messageOf(error);
        const text = `Look at the node at ${formatEndpoint(address)}: ${reason}`;
        throw new Error(text, { cause: error });
      }
    }
    await delay(BACKUP_ROUND_MS);
  }
}
