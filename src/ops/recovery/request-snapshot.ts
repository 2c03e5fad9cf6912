/** Asks a running node to take a snapshot, and polls until it has one that is new enough. */

import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '../../collections/error-message.js';
import { REQUEST_DEADLINE_DEFAULT_MS } from '../../limits.js';
import type { PeerCredentials } from '../../net/peers/node-socket.js';
import { ConnectionLost } from '../../net/peers/peer-call.js';
import { fetchManifest } from '../../net/peers/snapshot-client.js';
import { NoSnapshotYet } from '../../net/peers/snapshot-fetch.js';
import { BACKUP_ROUND_MS } from '../../storage/limits.js';
import type { OnProgress } from '../../storage/progress.js';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import { storingNoPlainText } from '../../wire/peer/backup-hello.js';
import { identifyPeer } from './backup.js';
import { WaitNotes } from './wait-notes.js';

export interface CurrentSnapshot {
  readonly nodeId: number;
  readonly index: number;
  readonly bytes: number;
}

export interface DemandOptions {
  readonly clusterId?: string;
  readonly credentials?: PeerCredentials;
  /** How long the node may leave every poll unanswered. */
  readonly silenceMs?: number;
  readonly onNote?: (text: string) => void;
  readonly onProgress?: OnProgress;
  readonly nowMs?: () => number;
}

async function poll(
  address: Endpoint,
  leastIndex: number,
  { clusterId, credentials }: DemandOptions,
): Promise<CurrentSnapshot> {
  const { nodeId, hello } = await identifyPeer(address, clusterId, credentials);
  const task = { address, credentials, hello: storingNoPlainText(hello), leastIndex };
  const { index, chunks } = await fetchManifest({ ...task, isBackup: true });
  return { nodeId, index, bytes: chunks.reduce((sum, chunk) => sum + chunk.bytes, 0) };
}

/**
 * Resolves when the node at the peer port `address` has a snapshot of `leastIndex` or later. A poll
 * whose connection is lost is repeated: a busy node answers late, and a backup takes its place.
 * Rejects after `waitMs`, or at once if the node refuses or is not in the cluster `clusterId`.
 */
export async function demandSnapshot(
  address: Endpoint,
  leastIndex: number,
  waitMs: number,
  options: DemandOptions = {},
): Promise<CurrentSnapshot> {
  const { silenceMs = REQUEST_DEADLINE_DEFAULT_MS, nowMs = () => performance.now() } = options;
  const node = `the node at ${formatEndpoint(address)}`;
  const notes = new WaitNotes((text) => options.onNote?.(text), nowMs);
  const startedMs = nowMs();
  let answeredMs = startedMs;
  for (;;) {
    options.onProgress?.({ step: `waiting for a snapshot of ${node}` });
    try {
      return await poll(address, leastIndex, options);
    } catch (error) {
      const isAnswer = error instanceof NoSnapshotYet;
      if (isAnswer) answeredMs = nowMs();
      const mayAnswer = error instanceof ConnectionLost && nowMs() - answeredMs < silenceMs;
      if (!(isAnswer || mayAnswer) || nowMs() - startedMs >= waitMs) {
        const silence = `it has not answered for ${Math.round(nowMs() - answeredMs)} ms; last: `;
        const reason = `${error instanceof ConnectionLost ? silence : ''}${messageOf(error)}`;
        throw new Error(`Look at ${node}: ${reason}`, { cause: error });
      }
      const what = isAnswer ? `take a snapshot of index ${leastIndex}` : 'answer';
      notes.stillWaiting(`${node} to ${what}`);
    }
    await delay(BACKUP_ROUND_MS);
  }
}
