/**
 * Wires the components of a bootstrapped node together: replica, peer links, data directory and
 * client ports. The client ports open last, when the replica can answer.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { PRINCIPAL_BUILT_IN } from '../core/locks/command.js';
import type { Message } from '../core/raft/message.js';
import { MemberPoll } from '../gateway/health/member-poll.js';
import { dashboardAssets } from '../gateway/http/dashboard-assets.js';
import type { HttpEngine } from '../gateway/http/engines/engine.js';
import { type GatewayReplica, HttpGateway } from '../gateway/http/http-gateway.js';
import { whyNotReady, whyNotServing } from '../gateway/http/routes/node-routes.js';
import type { ConnectionHandlers } from '../net/client-socket.js';
import type { PeerServer } from '../net/peers/peer-server.js';
import { TcpServer } from '../net/tcp-server.js';
import type { IoThreads } from '../net/threads/io-threads.js';
import type { Logger } from '../observe/logger.js';
import { Metrics } from '../observe/metrics.js';
import type { NewestMembers } from '../replica/base/membership-view.js';
import { Replica } from '../replica/replica.js';
import { staggeredPolicy } from '../replica/snapshot/compaction-state.js';
import { openLossFile } from '../storage/loss-file.js';
import { FEATURE_LEVEL_TAIL } from '../storage/tail/write-ahead-tail.js';
import type { BootstrapRecord } from '../wire/disk/bootstrap-record.js';
import { ChangeLog } from './change-log.js';
import { MonotonicClock } from './clock.js';
import { collectSoon, youngCollector } from './collect-garbage.js';
import { levelToAnnounce } from './disk/directory-level.js';
import { type DiskDependencies, NodeDisk } from './disk/node-disk.js';
import { drawSeed, SystemEntropy } from './entropy.js';
import { allowedHttpNames } from './http-engine.js';
import { MEMORY_SCRUB_SLOTS_PER_TICK } from './limits.js';
import { memoryAvailable, stateBytesMaxFor } from './memory.js';
import { metricValuesOf, type NodeReadings } from './metric-values.js';
import { NodePeers } from './node-peers.js';
import type { FileBudget } from './open-files.js';
import { PeerContacts } from './peer-contacts.js';
import type { Replacement } from './replaced.js';
import { ExpiredLeader } from './security/expired-leader.js';
import { ReplicaSecurity } from './security/replica-security.js';
import type { TransportSecurity } from './security/transport-security.js';
import type { ServeOptions } from './serve-options.js';
import type { Readiness } from './service-notifier.js';
import { ShardLinks } from './shard-links.js';
import { Ticker } from './ticker.js';
import type { SpanExport } from './tracing/span-export.js';
import { TracedReplica, tracedLog } from './tracing/traced-replica.js';
import { TracedRequests } from './tracing/traced-requests.js';
import { TurnScheduler } from './turn-scheduler.js';
import { readVersion } from './version.js';

/** How long a stopping leader waits for its leadership transfer. */
const TRANSFER_MS_MAX = 2_000;
const TRANSFER_POLL_MS = 10;

const nowMs = (): number => performance.now();

export interface NodeDependencies extends DiskDependencies {
  readonly spans: SpanExport | null;
  /** Null for a node without an HTTP port. */
  readonly engine: HttpEngine | null;
  readonly threads: IoThreads | null;
  readonly files: FileBudget;
  /** Called when this node learns that it was removed from the cluster. */
  readonly onRemoved: () => void;
  /** Stops this node, which must not serve as it is set up. */
  readonly onRefused: (reason: string) => void;
  readonly replacement: Replacement;
}

function handlersOf(asked: GatewayReplica, traced: TracedRequests | null): ConnectionHandlers {
  return {
    onOpen: (connection) => asked.connectionOpened(connection),
    onFrame: (connection, bytes, start, end) => asked.receive(connection, bytes, start, end),
    ...(traced === null ? {} : { onFlush: (connection) => traced.onFlush(connection) }),
    onClose: (connection) => asked.connectionClosed(connection),
  };
}

export class Node {
  private readonly replica: Replica;
  private readonly turn = new TurnScheduler(() => this.runTurn());
  private readonly peers: NodePeers;
  private readonly clients: TcpServer;
  private readonly threads: IoThreads | null;
  private readonly disk: NodeDisk;
  private readonly metrics = new Metrics(() => metricValuesOf(this.replica, this.readings()));
  private readonly contacts = new PeerContacts(nowMs);
  private readonly shardLinks = new ShardLinks(
    () => this.security.credentials(),
    () => this.replica.access.isAuthEnabled,
    (text) => this.logger.warn({}, text),
  );
  private readonly callers: ReplicaSecurity;
  private readonly gateway: HttpGateway | null;
  /** Null when tracing is off. */
  private readonly traced: TracedRequests | null;
  private readonly ticker = new Ticker({
    onTicks: (ticks, lateMs) => this.onTicks(ticks, lateMs),
    turn: () => this.runTurn(),
    idleMs: () => this.replica.idleMs(),
  });
  private readonly nodeId: number;
  private readonly memoryBytesMax: number;
  private readonly files: FileBudget;
  private readonly version = readVersion();
  private readonly server: PeerServer;
  private readonly spans: SpanExport | null;
  private readonly security: TransportSecurity;
  private readonly logger: Logger;
  private readonly changes: ChangeLog;

  constructor(options: ServeOptions, dependencies: NodeDependencies) {
    const { opened, record, server, start, spans, security, logger } = dependencies;
    this.nodeId = options.nodeId;
    this.server = server;
    this.files = dependencies.files;
    this.spans = spans;
    this.security = security;
    this.logger = logger;
    this.memoryBytesMax = options.memoryBytesMax ?? memoryAvailable();
    this.changes = new ChangeLog(logger, record.members);
    const traced = spans === null ? null : new TracedRequests({ sink: spans, nowMs });
    this.traced = traced;
    const featureLevel = levelToAnnounce(options.featureLevelMax, opened.state, start, logger);
    this.peers = this.openPeers(options, dependencies, featureLevel);
    const disk = new NodeDisk(options, dependencies, this.peers, () => this.replica);
    this.disk = disk;
    const { links } = this.peers;
    const { onRefused } = dependencies;
    this.callers = new ReplicaSecurity(options, security, links, logger, record, onRefused);
    this.replica = new Replica({
      security: this.callers,
      onAccess: () => security.reviewSoon(),
      shard: 0,
      nodeId: this.nodeId,
      ...record,
      diskId: opened.identity.diskId,
      withAddresses: (member) => this.peers.addresses.current(member),
      onMembers: (now) => this.onMembers(now),
      featureLevel,
      onFeatureLevel: (level) => {
        this.peers.links.setFeatureLevel(level);
        if (!options.usesWriteAheadTail || level < FEATURE_LEVEL_TAIL) return;
        void opened.log.useTail().then(() => logger.info({}, 'the write-ahead tail is in use'));
      },
      seed: drawSeed(),
      timers: options.timers,
      stateBytesMax: stateBytesMaxFor(this.memoryBytesMax),
      connectionsMax: this.files.places.greatest('client'),
      relaysMax: this.files.dials.relays.max,
      onGarbage: collectSoon,
      onApplied: youngCollector(),
      onSlowDisk: (to) => logger.warn({ to }, 'the disk is slow: transferring leadership'),
      log: traced === null ? opened.log : tracedLog(opened.log, traced),
      logState: opened.state,
      losses: openLossFile(options.dataDirectory, record.clusterId, (why) => logger.error({}, why)),
      snapshots: disk.snapshots,
      history: disk.history,
      compaction: { ...staggeredPolicy(options.nodeId), ...options.compaction },
      start,
      peers: this.peers.links,
      shardLinks: this.shardLinks,
      clock: new MonotonicClock(),
      unixMs: () => Date.now(),
      entropy: new SystemEntropy(),
      turn: this.turn,
      freeMib: () => disk.space.freeMib,
      lacksInodes: () => disk.space.lacksInodes,
      version: this.version,
      awaitedVoters: () => this.peers.firstLinks.awaited,
      httpPort: options.http?.port,
      transportStatus: () => ({ ...security.status(), encrypted: disk.encryption !== null }),
    });
    opened.log.setEvents(this.replica);
    const asked = traced === null ? this.replica : new TracedReplica(this.replica, traced);
    const handlers = handlersOf(asked, traced);
    const port = { ...options.client, principal: PRINCIPAL_BUILT_IN, policy: security };
    this.threads = dependencies.threads;
    const { dialRelay } = this.peers;
    this.clients = new TcpServer({ ...port, handlers, threads: this.threads, dialRelay });
    this.gateway = this.openGateway(options, dependencies, asked, handlers);
  }

  private openPeers(
    options: ServeOptions,
    { opened, record, server, logger, onRemoved, replacement }: NodeDependencies,
    featureLevel: number,
  ): NodePeers {
    return new NodePeers(
      options,
      record,
      logger,
      {
        diskId: opened.identity.diskId,
        featureLevel,
        server,
        credentials: () => this.security.credentials(),
        storage: () => this.security.storage,
        hearsLeader: () => whyNotServing(this.replica.health()) === '',
        onMessage: (message) => this.onMessage(message),
        onPeerState: (nodeId, isUp) => isUp || this.clients.closeRelaysOf(nodeId),
        onNewerMembers: (reported) => this.replica.learnMembers(reported),
        onRemoved,
        judgeOldCluster: (id) => this.replica.predecessor.judge(id),
        onVerdict: (verdict) => replacement.onVerdict(verdict, this.changes.wasReady),
      },
      this.files.dials.relays,
    );
  }

  get readiness(): Readiness {
    const health = this.replica.health();
    const isCatchingUp =
      health.leaderId !== 0 && !health.isCertificateExpired && !health.hasLostEntries;
    return { reason: whyNotReady(health), isCatchingUp };
  }

  /** The ids of the newest members that this node knows. */
  get memberIds(): number[] {
    return this.replica.members.records.map(({ nodeId }) => nodeId);
  }

  /** The record for a joining node, with the committed members. */
  currentRecord({ startsClosed, ...record }: BootstrapRecord): BootstrapRecord {
    const { members, membersIndex } = this.replica.members.committed;
    return {
      ...record,
      // Older tools cannot read this flag, and it has no effect after the first token.
      ...(startsClosed && this.replica.access.isClosed && { startsClosed }),
      membersIndex,
      members: members.map((each) => this.peers.addresses.current(each)),
    };
  }

  private onMembers(newest: NewestMembers): void {
    this.peers.onMembers(newest);
    this.changes.onMembers(newest.committed.members);
    this.security.reviewSoon();
  }

  private onMessage(message: Message): void {
    this.contacts.onHeard(message.from);
    this.ticker.catchUp();
    this.replica.onMessage(message);
  }

  private runTurn(): void {
    this.ticker.catchUp();
    this.traced?.onTurn();
    this.replica.turn();
    this.changes.onTurn(this.replica);
    this.ticker.review();
  }

  private onTicks(ticks: number, lateMs: number): void {
    this.metrics.loopDelays.record(ticks, lateMs);
    this.replica.runTimers();
    this.changes.onTick(this.replica);
    if (this.changes.isReady) this.peers.firstLinks.end();
    const records = this.replica.scrubMemory(ticks * MEMORY_SCRUB_SLOTS_PER_TICK);
    if (records > 0) this.logger.error({ records }, 'memory is damaged: start this node again');
  }

  private readings(): NodeReadings {
    const { spans, traced, contacts, version, peers } = this;
    const { space, history, scrub, encryption } = this.disk;
    const counts = spans?.counts ?? null;
    return {
      space,
      historyBytes: history.bytes,
      hasHistoryFailed: history.hasFailed,
      spans: counts && { ...counts, dropped: counts.dropped + (traced?.unfollowed ?? 0) },
      silencesMs: contacts.silencesMs(),
      roundTripsMs: peers.links.roundTripsMs(),
      version,
      isReady: whyNotReady(this.replica.health()) === '',
      memoryBytesMax: this.memoryBytesMax,
      filesMax: this.files.limit,
      notesDropped: this.callers.notesDropped,
      relays: this.replica.relays,
      threadConnections: this.threads?.connectionCounts ?? [],
      hasZoneMajority: peers.zones.majority !== null,
      scrub: scrub.status,
      encryption,
      transport: this.security.readings(),
      workloads: this.callers.verifier,
    };
  }

  private openGateway(
    options: ServeOptions,
    { engine }: NodeDependencies,
    replica: GatewayReplica,
    handlers: ConnectionHandlers,
  ): HttpGateway | null {
    if (options.http === null || engine === null) return null;
    return new HttpGateway({
      ...options.http,
      nodeId: options.nodeId,
      ...this.peers.forwarding,
      dials: this.files.dials,
      connectionsMax: () => this.files.places.provenMax('http'),
      onFull: (address) => this.security.onRefused('http', 'full', address),
      version: this.version,
      engine,
      names: allowedHttpNames(options),
      prefix: options.httpPrefix,
      logger: this.logger,
      replica,
      handlers,
      shards: () => this.replica.shards,
      ownShard: () => this.replica.shards.self,
      meter: this.metrics,
      onSocketWork: () => this.replica.onSocketWork(),
      scrub: this.disk.scrub,
      zones: this.peers.zones,
      unreachedVoters: () => this.peers.unreachedVoters,
      silentMembers: () => this.peers.links.silentMembers,
      memberPoll: new MemberPoll(this.replica, this.peers.forwarding),
      assets: dashboardAssets(options.dashboardAdmin),
    });
  }

  async open(): Promise<void> {
    if (this.threads !== null) this.threads.mayDefer = () => this.replica.isPacing;
    const expiredLeader = new ExpiredLeader(this.replica, this.nodeId, this.logger);
    this.security.attach({
      access: () => this.replica.access,
      appliedIndex: () => this.replica.summary().appliedIndex,
      isMember: (nodeId) => this.peers.addresses.peerOf(nodeId) !== null,
      review: () => {
        this.peers.links.reviewTls();
        this.server.revalidateBackups();
      },
      warnings: () => this.callers.warnings,
      onSocketWork: () => this.replica.onSocketWork(),
      checkExpiries: () => {
        this.callers.check();
        this.server.revalidateBackups();
        const { certificate, isCertificateExpired } = this.security;
        if (certificate && isCertificateExpired) void expiredLeader.handOver(certificate.pem.ca);
      },
    });
    await this.disk.space.start();
    this.callers.start(this.replica, this.peers.forwarding);
    await this.clients.listen();
    this.server.onForwarder = (socket) => this.clients.serve(socket);
    await this.gateway?.listen();
    this.onMembers(this.replica.members);
    this.peers.start(this.replica.featureLevel);
    this.ticker.start();
    this.turn.soon();
    this.disk.scrub.start();
  }

  async close(): Promise<void> {
    if (this.ticker.isRunning) await this.transferLeadership();
    this.gateway?.close();
    this.callers.close();
    this.shardLinks.close();
    this.server.onForwarder = null;
    await this.clients.close();
    this.ticker.stop();
    this.turn.close();
    this.peers.links.close();
    this.server.snapshotSender = null;
    await this.disk.close();
  }

  /** Transfers leadership before stopping, so that clients see no election timeout. */
  private async transferLeadership(): Promise<void> {
    this.replica.beginShutdown();
    const started = performance.now();
    while (this.replica.leaderId === this.nodeId && this.replica.members.records.length > 1) {
      if (performance.now() - started > TRANSFER_MS_MAX) return;
      await delay(TRANSFER_POLL_MS);
    }
  }
}
