/**
 * The replica of one shard on one node. Its handlers record input from clients, peers, disk and
 * timers and schedule a turn, which does the work. All I/O goes through ports.
 */

import type { ShardState } from '../core/locks/shards/shard-state.js';
import { type Entry, type Message, MessageKind } from '../core/raft/message.js';
import type { SyncStatus } from '../views/sync-status.js';
import { type TenantUsage, tenantsOf } from '../views/usage.js';
import type { StatusReply } from '../wire/client/query-reply.js';
import type { MemberRecord } from '../wire/disk/membership-record.js';
import { AccessGate } from './access/gate.js';
import { bind } from './access/review.js';
import { QUICK_MAJORITY } from './base/conditions.js';
import { isServing, leaderAddress, newestMembers, reachableMembers } from './base/context.js';
import type { CommittedMembers } from './base/members.js';
import type { NewestMembers } from './base/membership-view.js';
import type { ReplicaOptions } from './base/options.js';
import { isDiskBehind } from './batches/batching.js';
import type { Connection } from './connections/connection.js';
import { NOBODY } from './connections/identity.js';
import { ALL_RIGHTS } from './connections/rights.js';
import type { WaitWatchers } from './connections/wait-watchers.js';
import { admitFrame } from './dispatch/frames.js';
import { type HotSpots, readHotSpots } from './events/hot-spots.js';
import { onOlder, WATCH_READ_ID } from './events/watch-history.js';
import { mostAdvanced, transferLeadership } from './members/leader-transfer.js';
import type { Predecessor } from './members/predecessor.js';
import { carriesClock } from './members/voter-clocks.js';
import type { ReplicaMetrics } from './metrics.js';
import type {
  FetchedSnapshot,
  HistoryEvents,
  HistoryPage,
  LogEvents,
  SnapshotDraft,
  SnapshotEvents,
  SpanPage,
} from './ports.js';
import { freeResultsRoom } from './quotas/result-throttle.js';
import { onHistory } from './read/audit.js';
import { carriesCommit } from './read/freshness.js';
import { type Health, readHealth, readVerdict, roleOf, type Verdict } from './read/health.js';
import { onSpans } from './read/history.js';
import { type NodeReport, readReport } from './read/node-report.js';
import { usageOfAll } from './read/quota-use.js';
import { pendingAgeMs, readStatus, readSummary, type Summary } from './read/status.js';
import { readSyncStatus } from './read/sync-status.js';
import { onDiscarded, onDraft, onKept } from './snapshot/compaction.js';
import { onFetched } from './snapshot/install.js';
import { ReplicaState } from './state.js';
import { ShardSync } from './sync/shard-sync.js';
import { idleMs, onTick } from './timers.js';
import { notifyMembers, onLogDurable, runTurn } from './turn.js';
import { APPLY_READ, applyRead } from './write/apply.js';
import { beatIfBusy } from './write/heartbeats.js';

export class Replica implements LogEvents, SnapshotEvents, HistoryEvents {
  private readonly state: ReplicaState;
  private readonly sync: ShardSync;
  readonly access: AccessGate;

  constructor(options: ReplicaOptions) {
    this.state = new ReplicaState(options);
    this.sync = new ShardSync(this.state);
    this.access = new AccessGate(this.state);
  }

  /** Node id of the leader this node knows, 0 for none. */
  get leaderId(): number {
    return this.state.raft.leaderId;
  }

  get role(): Health['role'] {
    return roleOf(this.state);
  }

  get term(): number {
    return this.state.raft.term;
  }

  /** True when this node takes operations: leader, ready, not leaving. */
  get isServing(): boolean {
    return isServing(this.state);
  }

  /** True while commits are behind, so that a new operation waits for its batch to close. */
  get isPacing(): boolean {
    return this.state.pacer.isBehind;
  }

  /** `host:port` of the leader's client port, '' when no leader is known. */
  get leaderAddress(): string {
    return leaderAddress(this.state);
  }

  /** Whether a majority can rely on this node, and on which nodes it can. */
  verdict(): Verdict {
    return readVerdict(this.state);
  }

  /** The state that readiness is derived from. */
  health(): Health {
    return readHealth(this.state);
  }

  status(): StatusReply {
    return readStatus(this.state);
  }

  /** Hashes one turn's share of the changed records. True once status() is cheap to call. */
  tryFlushDigest(): boolean {
    const { applying, digestWork, machine, options } = this.state;
    options.turn.soon();
    return !applying.isInEntry && digestWork.tryFlush(machine);
  }

  /** The status without the digest, for frequent polling. */
  summary(): Summary {
    return readSummary(this.state);
  }

  /** The newest members, at their current addresses. */
  get reachableMembers(): MemberRecord[] {
    return reachableMembers(this.state);
  }

  report(): NodeReport {
    return readReport(this.state);
  }

  /** The newest members that this node knows of. */
  get members(): NewestMembers {
    return newestMembers(this.state);
  }

  get predecessor(): Predecessor {
    return this.state.predecessor;
  }

  /** This node's copy of the shard map. */
  get shards(): ShardState {
    return this.state.machine.shards;
  }

  /** How far the other shards have this one's configuration, by this node's state. */
  syncStatus(): SyncStatus {
    return readSyncStatus(this.state, ALL_RIGHTS);
  }

  /** The feature level in force, as far as this node has applied the log. */
  get featureLevel(): number {
    return this.state.machine.featureLevel;
  }

  /** Takes committed members reported by another node. Calls onMembers before it returns. */
  learnMembers(reported: CommittedMembers): void {
    this.state.membershipView.learn(reported);
    notifyMembers(this.state);
  }

  /** Read-only for the caller. */
  get meters(): ReplicaMetrics {
    return this.state.meters;
  }

  get relays(): { readonly openCount: number; readonly openedTotal: number } {
    return this.state.relays;
  }

  get waitWatchers(): WaitWatchers {
    return this.state.waitWatchers;
  }

  /** `filled` is the fraction of their bound that the free-form results take. */
  get storedResults(): { readonly filled: number; readonly retentionMs: number } {
    const { usage, settings } = this.state.machine;
    const filled = usage.freeResults / freeResultsRoom(this.state);
    return { filled, retentionMs: settings.resultRetentionMs };
  }

  hotSpots(): HotSpots {
    return readHotSpots(this.state.events);
  }

  /** The usage of each tenant, the largest first. */
  tenantUsage(): TenantUsage[] {
    return tenantsOf(usageOfAll(this.state.machine));
  }

  /** Bytes of the newest snapshot, 0 for none. */
  get snapshotBytes(): number {
    return this.state.compaction.snapshotBytes;
  }

  /** Age of the oldest undecided operation. */
  get pendingAgeMs(): number {
    return pendingAgeMs(this.state);
  }

  connectionOpened(connection: Connection): void {
    this.state.lastConnectionNumber += 1;
    connection.number = this.state.lastConnectionNumber;
    // The gateway's connections need no handshake, and come with their credential.
    const identity = connection.hasHandshake ? this.access.identify(connection.credential) : null;
    this.state.connections.add(connection);
    if (identity !== null) bind(this.state, connection, identity);
  }

  connectionClosed(connection: Connection): void {
    this.onSocketWork();
    this.state.connections.delete(connection);
    this.state.access.unreviewed.delete(connection);
    this.state.attachments.detach(connection);
    this.state.watches.removeAll(connection);
    this.state.waitWatchers.remove(connection);
    this.state.relays.onClosed(connection);
    bind(this.state, connection, NOBODY);
  }

  /**
   * Handles one frame body, which is borrowed for the call. Returns false on a protocol error; the
   * error reply is then in the connection's out buffer.
   */
  receive(connection: Connection, bytes: Uint8Array, start: number, end: number): boolean {
    const isSound = admitFrame(this.state, connection, bytes, start, end);
    this.state.options.turn.soon();
    return isSound;
  }

  /** A message of another replica. */
  onMessage(message: Message): void {
    const { state } = this;
    // While the disk is behind, drop the entries; the leader will resend them.
    if (message.entries.length > 0 && isDiskBehind(state)) {
      state.counters.appends_dropped += 1;
      return;
    }
    if (message.kind === MessageKind.HeartbeatReply) {
      state.freeSpace.onReport(message.from, message.freeMiB);
      state.conditions.onReport(message.from, message.hintTerm, message.term);
      state.predecessor.onReport(message.from, message.hintTerm);
      if (message.index > 0) state.predecessor.onUnloggedCall(message.index, message.commit);
      state.throttle.onReport(message.from, message.hintIndex, state.options.clock.nowUs());
    }
    if (carriesClock(message)) {
      state.voterClocks.onReport(message.from, message.logTerm, state.options.clock.nowUs());
    }
    state.raft.step(message);
    const isOfTerm = message.term === state.raft.term;
    if (isOfTerm && carriesCommit(message)) {
      state.conditions.hasQuickMajority = message.hintTerm === QUICK_MAJORITY;
    }
    // A node that drops entries falls behind, however often it hears the leader.
    if (isOfTerm && carriesCommit(message) && !isDiskBehind(state)) {
      state.lastCommitUs = state.options.clock.nowUs();
      state.freshness.onLeaderMessage(message, state.appliedIndex, state.lastCommitUs);
    } else if (isOfTerm && message.kind === MessageKind.SnapshotOffer) {
      state.freshness.onOffer(message, state.appliedIndex);
    }
    state.options.turn.soon();
  }

  onDurable(appendId: number): void {
    onLogDurable(this.state, appendId);
    this.state.options.turn.soon();
  }

  onRead(readId: number, entries: readonly Entry[]): void {
    const { state } = this;
    const purpose = state.logReads.get(readId);
    state.logReads.delete(readId);
    if (purpose === undefined) return;
    if (purpose === APPLY_READ) applyRead(state, entries);
    else state.raft.onEntriesRead(purpose, entries);
    state.options.turn.soon();
  }

  onDraft(draft: SnapshotDraft | null): void {
    onDraft(this.state, draft);
    this.state.options.turn.soon();
  }

  onKept(index: number, firstIndex: number): void {
    onKept(this.state, index, firstIndex);
    this.state.options.turn.soon();
  }

  onDiscarded(): void {
    onDiscarded(this.state);
    this.state.options.turn.soon();
  }

  onFetched(snapshot: FetchedSnapshot | null): void {
    onFetched(this.state, snapshot);
    this.state.options.turn.soon();
  }

  onHistory(readId: number, page: HistoryPage | null, resumesAt = 0): void {
    if (readId === WATCH_READ_ID) onOlder(this.state, page);
    else onHistory(this.state, readId, page, resumesAt);
    this.state.options.turn.soon();
  }

  onSpans(page: SpanPage): void {
    onSpans(this.state, page);
    this.state.options.turn.soon();
  }

  /** The tick timer fired; it need not be punctual. A turn must follow. */
  runTimers(): void {
    onTick(this.state, this.state.options.clock.nowUs());
    this.sync.onTick();
  }

  /** Call for any work on a socket, even inside a turn. Sends heartbeats if the tick is overdue. */
  onSocketWork(): void {
    beatIfBusy(this.state, this.state.options.clock.nowUs());
  }

  /** How long no tick is needed, in ms, unless there is input before; 0 unless the node is idle. */
  idleMs(): number {
    return idleMs(this.state, this.state.options.clock.nowUs());
  }

  /** Checks up to `slotsMax` more records in memory. Returns how many were corrupt. */
  scrubMemory(slotsMax: number): number {
    const flipped = this.state.machine.scrubMemory(slotsMax);
    this.state.counters.records_flipped += flipped;
    return flipped;
  }

  /** Makes a snapshot of `leastIndex` or later as soon as that is applied, for a backup. */
  wantSnapshot(leastIndex: number): void {
    const { compaction, options } = this.state;
    // Overwrite instead of taking the maximum. The backup command polls, so its next poll replaces
    // an index that was set too high.
    compaction.wantedIndex = leastIndex;
    options.turn.soon();
  }

  turn(): void {
    runTurn(this.state);
  }

  /** Begins a transfer to the most up-to-date of these voters. Returns that one, or 0 for none. */
  transferToOneOf(nodeIds: readonly number[]): number {
    const { state } = this;
    const target = isServing(state) ? mostAdvanced(state, (id) => nodeIds.includes(id)) : 0;
    if (target === 0 || !state.raft.transfer(target)) return 0;
    state.options.turn.soon();
    return target;
  }

  /**
   * Stops admitting operations and transfers leadership, which avoids an election timeout.
   * Operations already admitted continue.
   */
  beginShutdown(): void {
    const { state } = this;
    state.isShuttingDown = true;
    transferLeadership(state);
    state.options.turn.soon();
  }
}
