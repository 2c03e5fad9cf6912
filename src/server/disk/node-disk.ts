/**
 * Wires what a node does with its data directory besides the log: it watches the free space, makes
 * and sends snapshots, keeps the history and scrubs the files.
 */
import type { PeerServer } from '../../net/peers/peer-server.js';
import type { Logger } from '../../observe/logger.js';
import type { FetchedSnapshot } from '../../replica/ports.js';
import type { Replica } from '../../replica/replica.js';
import type { OpenedLogPort } from '../../storage/log/log.js';
import { SnapshotSender } from '../../storage/snapshots/snapshot-sender.js';
import type { BootstrapRecord } from '../../wire/disk/bootstrap-record.js';
import { WorkerPool } from '../../workers/pool.js';
import { drawSeeds } from '../entropy.js';
import type { NodePeers } from '../node-peers.js';
import type { TransportSecurity } from '../security/transport-security.js';
import type { ServeOptions } from '../serve-options.js';
import { DiskSpace, spaceDevice } from './disk-space.js';
import { type EncryptionStatus, reportEncryption } from './encryption.js';
import { NodeHistory } from './history.js';
import { NodeScrub } from './scrub.js';
import { firstScrubDelayMs, isNodeBehind } from './scrub-policy.js';
import { NodeSnapshots } from './snapshots.js';

const nowMs = (): number => performance.now();

export interface DiskDependencies {
  readonly opened: OpenedLogPort;
  readonly record: BootstrapRecord;
  readonly server: PeerServer;
  readonly start: FetchedSnapshot | null;
  readonly security: TransportSecurity;
  readonly logger: Logger;
}

export class NodeDisk {
  /** Null for a node that does not encrypt. */
  readonly encryption: EncryptionStatus | null;
  readonly space: DiskSpace;
  readonly history: NodeHistory;
  readonly snapshots: NodeSnapshots;
  readonly scrub: NodeScrub;

  /** @param replica is first called after the constructor, because the replica needs these parts */
  constructor(
    options: ServeOptions,
    { opened, record, server, start, security, logger }: DiskDependencies,
    peers: NodePeers,
    replica: () => Replica,
  ) {
    const { dataDirectory } = options;
    const { log, encryption } = opened;
    const { clusterId, settings } = record;
    const keys = encryption?.keys;
    const shared = {
      dataDirectory,
      keys,
      clusterId,
      settings,
      log,
      pool: new WorkerPool((reason) => logger.warn({ reason }, 'a snapshot waits for a thread')),
      logger,
    };
    const snapshotSender = new SnapshotSender(dataDirectory, start?.index ?? 0, nowMs, keys);
    server.snapshotSender = snapshotSender;
    server.onSnapshotWanted = (leastIndex) => replica().wantSnapshot(leastIndex);
    this.encryption = reportEncryption(dataDirectory, encryption, logger);
    this.space = new DiskSpace({
      device: spaceDevice(dataDirectory),
      hasBallast: options.hasBallast,
      snapshotBytes: () => replica().snapshotBytes,
      logger,
      nowMs,
    });
    this.history = new NodeHistory(
      { ...shared, bytesMax: options.historyBytesMax, freeBytesMin: () => this.space.wantedBytes },
      {
        onHistory: (...answer) => replica().onHistory(...answer),
        onSpans: (page) => replica().onSpans(page),
      },
    );
    this.snapshots = new NodeSnapshots(
      {
        ...shared,
        hashSeeds: drawSeeds(),
        snapshotSender,
        history: this.history,
        hello: peers.links.hello,
        credentials: () => security.credentials(),
        addressOf: (peer) => peers.addresses.peerOf(peer),
      },
      {
        onDraft: (draft) => replica().onDraft(draft),
        onKept: (index, firstIndex) => replica().onKept(index, firstIndex),
        onDiscarded: () => replica().onDiscarded(),
        onFetched: (snapshot) => replica().onFetched(snapshot),
      },
    );
    this.scrub = new NodeScrub({
      dataDirectory,
      keys,
      ...options.scrub,
      startMs: firstScrubDelayMs(options.nodeId),
      seal: () => log.seal(),
      repairHistory: (faults, request) => this.history.repair(faults, request),
      isBehind: () => isNodeBehind(replica()),
      hasSnapshotJob: () => this.snapshots.isBusy,
      logger,
    });
  }

  async close(): Promise<void> {
    this.history.close();
    this.scrub.close();
    this.space.close();
    await this.snapshots.close();
  }
}
