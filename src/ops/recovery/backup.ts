/**
 * Takes a backup by fetching a snapshot from a running node. The directory gets its final name only
 * after every byte is on disk and the loaded state matches the node's digest.
 */

import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import { hexOf } from '../../collections/bytes.js';
import { messageOf } from '../../collections/error-message.js';
import { MS_PER_S } from '../../collections/units.js';
import { ID_BYTES } from '../../limits.js';
import { askIdentity } from '../../net/peers/bootstrap-client.js';
import { CredentialsRefused, type PeerCredentials } from '../../net/peers/node-socket.js';
import { BackupNeedsKey, fetchSnapshot, LevelUnknown } from '../../net/peers/snapshot-client.js';
import { type FetchResult, NoSnapshotYet } from '../../net/peers/snapshot-fetch.js';
import { FEATURE_LEVEL_MAX } from '../../schema/commands.js';
import { readRecord } from '../../server/bootstrap/bootstrap-peers.js';
import { readVersion } from '../../server/version.js';
import {
  checkBackup,
  stateOfManifest,
  writeBackupRecord,
} from '../../storage/backup/backup-directory.js';
import type { BackupRecord } from '../../storage/backup/backup-record.js';
import type { DataKeys } from '../../storage/encryption/cipher.js';
import { withNewDataKey, wrapKeys, writeKeysFile } from '../../storage/encryption/keys-file.js';
import type { MasterKeys } from '../../storage/encryption/master-key.js';
import { BACKUP_ROUND_MS } from '../../storage/limits.js';
import { LogError, LogErrorCode } from '../../storage/log/log-error.js';
import type { OnProgress } from '../../storage/progress.js';
import { incomingPath } from '../../storage/snapshots/snapshot-directory.js';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import type { BootstrapRecord } from '../../wire/disk/bootstrap-record.js';
import { storingNoPlainText } from '../../wire/peer/backup-hello.js';
import { PEER_VERSION } from '../../wire/peer/messages.js';
import { RestoreRefused } from './restore-refused.js';
import { fromFirstAnswering } from './silent-peers.js';
import type { Placement } from './taken-addresses.js';
import { WaitNotes } from './wait-notes.js';
import { demandEmpty, isDiskFailure, writeWhole } from './whole-directory.js';

export interface BackupPlan {
  /** The directory to create. */
  readonly to: string;
  /** Peer addresses, tried in order until one supplies a snapshot. */
  readonly peers: readonly Endpoint[];
  readonly credentials?: PeerCredentials;
  /** The backup must cover the log up to this index. */
  readonly leastIndex: number;
  /** The cluster to back up, as 32 hexadecimal digits. If absent, any cluster is accepted. */
  readonly clusterId?: string;
  /** If true, a peer of another cluster fails the backup. Otherwise it is skipped. */
  readonly arePeersNamed?: boolean;
  /** How long to wait for a snapshot. */
  readonly waitMs: number;
  /** A shorter timeout that applies until some node of the cluster has answered. */
  readonly reachMs?: number;
  /** With these the backup is encrypted. A node that encrypts gives none without them. */
  readonly masterKeys?: MasterKeys | null;
  /** Called when the backup has to wait, and then from time to time. */
  readonly onNote: (text: string) => void;
  readonly onProgress?: OnProgress;
  /** Called with the layout in the saved state, once that is verified. */
  readonly onPlacement?: (placement: Placement) => void;
}

/** How many polling rounds one node gets to take its snapshot before the next node is asked. */
const ROUNDS_EACH = 50;
/** A backup contains lease ids and session secrets, so only its owner may read it. */
const OWNER_ONLY = 0o700;

interface Given {
  readonly nodeId: number;
  readonly bootstrapRecord: BootstrapRecord;
  readonly fetched: FetchResult;
}

/**
 * Identifies the node at a peer port, and builds the handshake that it accepts from a non-member.
 */
export async function identifyPeer(
  address: Endpoint,
  clusterId?: string,
  credentials?: PeerCredentials,
) {
  const { nodeId, record } = await askIdentity(address, undefined, credentials);
  if (record === null) throw new Error('it is not bootstrapped');
  const bootstrapRecord = readRecord(record);
  const found = hexOf(bootstrapRecord.clusterId);
  if (clusterId !== undefined && found !== clusterId) {
    const text = `${formatEndpoint(address)} is of cluster ${found}, the endpoints of ${clusterId}`;
    throw new RestoreRefused('NO_SNAPSHOT', text);
  }
  const hello = {
    version: PEER_VERSION,
    featureLevel: FEATURE_LEVEL_MAX,
    nodeId: 0,
    clusterId: bootstrapRecord.clusterId,
    diskId: new Uint8Array(ID_BYTES),
  };
  return { nodeId, bootstrapRecord, hello };
}

const PEERS_ADVICE = 'Name peer addresses that can be reached from here with --peers';

function keyNeededBy(address: string): LogError {
  const text =
    `The node at ${address} encrypts its data, so its backup must be encrypted too. Give a key ` +
    'with --encryption-key-file or --encryption-key-command; it need not be the node’s.';
  return new LogError(LogErrorCode.KeyMissing, text);
}

/** Polls the peers in turn. Chunks that were already fetched are kept for the next attempt. */
async function fetchAny(draft: string, plan: BackupPlan, keys: DataKeys | null): Promise<Given> {
  const { leastIndex, waitMs, reachMs = waitMs, clusterId, credentials } = plan;
  const startedMs = performance.now();
  const peers = await fromFirstAnswering(plan.peers, credentials);
  const notes = new WaitNotes(plan.onNote);
  let isReached = false;
  for (let round = 0; ; round += 1) {
    plan.onProgress?.({ step: 'waiting for a snapshot' });
    const reasons: string[] = [];
    let refusals = 0;
    const turned = Math.floor(round / ROUNDS_EACH) % peers.length;
    for (const address of [...peers.slice(turned), ...peers.slice(0, turned)]) {
      const name = formatEndpoint(address);
      try {
        const { nodeId, bootstrapRecord, hello } = await identifyPeer(
          address,
          clusterId,
          credentials,
        );
        isReached = true;
        const task = {
          dataDirectory: draft,
          address,
          credentials,
          hello,
          leastIndex,
          isBackup: true,
        };
        const encrypted = keys && { keys, hello: storingNoPlainText(hello) };
        const fetched = await fetchSnapshot({ ...task, ...encrypted, onProgress: plan.onProgress });
        return { nodeId, bootstrapRecord, fetched };
      } catch (error) {
        if (isDiskFailure(error)) throw error;
        if (error instanceof BackupNeedsKey) throw keyNeededBy(name);
        if (error instanceof LevelUnknown) throw new RestoreRefused('BACKUP_NEWER', error.message);
        if (error instanceof RestoreRefused && plan.arePeersNamed === true) throw error;
        const text = messageOf(error);
        reasons.push(text.startsWith(name) ? text : `${name}: ${text}`);
        if (error instanceof CredentialsRefused) refusals += 1;
        // This node is now taking a snapshot, so do not make another node take one too.
        if (error instanceof NoSnapshotYet) break;
      }
    }
    if (refusals === peers.length)
      throw new HoldfastError(ErrorCode.Forbidden, { message: reasons.join('; ') });
    if (performance.now() - startedMs >= (isReached ? waitMs : reachMs)) {
      const what = `no node gave a snapshot of index ${leastIndex} or later in time`;
      const advice = isReached ? '' : `. ${PEERS_ADVICE}`;
      throw new RestoreRefused('NO_SNAPSHOT', `${what}: ${reasons.join('; ')}${advice}`);
    }
    const why = isReached ? '' : `: ${reasons.join('; ')}`;
    if (round === 1) plan.onNote(`waiting for a snapshot of index ${leastIndex}${why}`);
    else notes.stillWaiting(`a snapshot of index ${leastIndex}: ${reasons.join('; ')}`);
    await delay(BACKUP_ROUND_MS);
  }
}

/**
 * Writes a backup to `to`, and resolves when it is complete, durable and verified. Rejects with
 * RestoreRefused FOLDER_NOT_EMPTY, NO_SNAPSHOT, BACKUP_NEWER, BACKUP_DAMAGED or SYSTEM, or with
 * LogError KEY_MISSING, leaving nothing behind.
 */
export async function takeBackup(plan: BackupPlan): Promise<BackupRecord> {
  demandEmpty('--to', plan.to);
  const takenAt = Math.floor(Date.now() / MS_PER_S);
  const { masterKeys = null } = plan;
  const keys = masterKeys && withNewDataKey();
  let taken: BackupRecord | null = null;
  await writeWhole(plan.to, async (draft) => {
    fs.mkdirSync(path.join(draft, 'snapshots'));
    const { nodeId, bootstrapRecord, fetched } = await fetchAny(draft, plan, keys);
    const directory = incomingPath(draft, fetched.manifest.index);
    fs.chmodSync(directory, OWNER_ONLY);
    const members = bootstrapRecord.members.map(({ nodeId: id, peer, client }) => {
      return { nodeId: id, peer, client };
    });
    const state = stateOfManifest(fetched.manifest);
    const encrypted = masterKeys && { keyFingerprint: masterKeys.current.fingerprint };
    const record = { ...state, nodeId, members, version: readVersion(), takenAt, ...encrypted };
    if (masterKeys && keys) writeKeysFile(directory, wrapKeys(keys, masterKeys.current));
    writeBackupRecord(directory, record);
    const { faults, machine } = checkBackup(directory, masterKeys, plan.onProgress);
    const [fault] = faults;
    if (fault !== undefined) {
      const cluster = hexOf(bootstrapRecord.clusterId);
      const message = `Take it again: what node ${nodeId} of cluster ${cluster}`;
      const text = `${message} gave is damaged: ${path.basename(fault.file)} ${fault.found}`;
      throw new RestoreRefused('BACKUP_DAMAGED', text);
    }
    if (machine !== null) plan.onPlacement?.(machine.shards);
    taken = record;
    return directory;
  });
  if (taken === null) throw new Error('a backup was written without its record');
  return taken;
}
