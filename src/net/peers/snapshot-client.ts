/**
 * Runs the steps of snapshot-fetch.ts over a dedicated connection. A node does this on a worker
 * thread, so that checksums and fsync do not block its event loop.
 */

import type { OptionalKeys } from '../../storage/encryption/cipher.js';
import type { OnProgress } from '../../storage/progress.js';
import type { SnapshotManifest } from '../../wire/disk/snapshot-manifest.js';
import {
  decodePeerHelloReply,
  encodePeerHello,
  type PeerHello,
  PeerKind,
  PeerVerdict,
} from '../../wire/peer/messages.js';
import { SNAPSHOT_ANSWER_MS_MAX } from '../limits.js';
import { NO_CREDENTIALS, type NodeEndpoint, type PeerCredentials } from './node-socket.js';
import { PeerCall } from './peer-call.js';
import { checksum } from './peer-socket.js';
import { askManifest, type Fetch, type FetchResult, fetchSteps } from './snapshot-fetch.js';

export interface FetchTask {
  readonly dataDirectory: string;
  readonly keys?: OptionalKeys;
  /** The peer address of the member to fetch from. */
  readonly address: NodeEndpoint;
  /** Default: none, in plain text. */
  readonly credentials?: PeerCredentials | undefined;
  /** The identity of the fetching side. */
  readonly hello: PeerHello;
  readonly leastIndex: number;
  /** True for a backup client. The member then takes a snapshot if it has none. */
  readonly isBackup?: boolean;
  /** Timeout for one reply. Default SNAPSHOT_ANSWER_MS_MAX. */
  readonly answerMsMax?: number;
  readonly onProgress?: OnProgress;
}

/** The node encrypts its data, and the backup would be stored in plain text. */
export class BackupNeedsKey extends Error {}

/** The cluster is at a feature level that the fetching side does not know. */
export class LevelUnknown extends Error {}

type ManifestTask = Omit<FetchTask, 'dataDirectory'>;

async function shakeHands(
  connection: PeerCall,
  { hello, isBackup = false }: ManifestTask,
): Promise<void> {
  const kind = isBackup ? PeerKind.BackupHello : PeerKind.FetchHello;
  const reply = await connection.ask(
    (out) => encodePeerHello(out, hello, checksum, kind),
    decodePeerHelloReply,
  );
  if (reply.verdict === PeerVerdict.BackupNeedsKey) throw new BackupNeedsKey(reply.text);
  if (reply.verdict === PeerVerdict.FeatureLevel) throw new LevelUnknown(reply.text);
  if (reply.verdict !== PeerVerdict.Welcome) throw new Error(`it refuses this node: ${reply.text}`);
}

/**
 * Resolves when the whole snapshot and its manifest are durable in `incoming-…`. After a failure
 * the fetched chunks stay for the next attempt.
 */
export function fetchSnapshot(task: FetchTask): Promise<FetchResult> {
  const { dataDirectory, hello, leastIndex, keys, onProgress } = task;
  const { clusterId } = hello;
  return runSteps(task, fetchSteps({ dataDirectory, clusterId, leastIndex, keys, onProgress }));
}

/** Fetches only the manifest. Rejects with NoSnapshotYet if there is none that is new enough. */
export function fetchManifest(task: ManifestTask): Promise<SnapshotManifest> {
  return runSteps(task, askManifest(task.hello.clusterId, task.leastIndex));
}

async function runSteps<T>(task: ManifestTask, steps: Fetch<T>): Promise<T> {
  const { address, credentials = NO_CREDENTIALS, answerMsMax = SNAPSHOT_ANSWER_MS_MAX } = task;
  const errorPrefix = `${address.host}:${address.port}: `;
  const connection = await PeerCall.open(address, { credentials, answerMsMax, errorPrefix });
  try {
    await shakeHands(connection, task);
    let step = steps.next();
    while (step.done !== true) {
      const request = step.value;
      const answer = await connection.ask((out) => request.encode(out), request.decode);
      step = steps.next(answer);
    }
    return step.value;
  } finally {
    connection.close();
  }
}
