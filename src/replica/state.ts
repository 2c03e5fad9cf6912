/** The in-memory state of a replica. Each part sees only the fields that its context.ts lists. */

import { assert } from '../collections/assert.js';
import { hexOf, wordsOf } from '../collections/bytes.js';
import { Command } from '../core/locks/command.js';
import { LockMachine } from '../core/locks/lock-machine.js';
import { Outcome } from '../core/locks/outcome.js';
import type { LogPosition } from '../core/raft/log.js';
import type { Message } from '../core/raft/message.js';
import { Raft } from '../core/raft/raft.js';
import { FrameReader } from '../wire/client/frame.js';
import { ENTROPY_BYTES, EntryReader, EntryWriter } from '../wire/disk/entry.js';
import { AccessState } from './access/access-state.js';
import { ApplyProgress } from './base/apply-progress.js';
import { Conditions } from './base/conditions.js';
import { DiskDelay } from './base/disk-delay.js';
import { FreeSpace } from './base/free-space.js';
import { knownMembers, membersInEntry, membersOfState } from './base/members.js';
import { MembershipView, type NewestMembers } from './base/membership-view.js';
import type { ReplicaOptions } from './base/options.js';
import { RunCounts } from './base/run-counts.js';
import { ClusterClock } from './batches/cluster-clock.js';
import { Pacer } from './batches/pacer.js';
import { type PendingBatch, PendingBatches } from './batches/pending.js';
import { Shedder } from './batches/shedder.js';
import { Throttle } from './batches/throttle.js';
import { Attachments } from './connections/attachments.js';
import type { Connection } from './connections/connection.js';
import { RelayTable } from './connections/relay-table.js';
import { WaitWatchers } from './connections/wait-watchers.js';
import { createCounters } from './counters.js';
import { EventRing } from './events/event-ring.js';
import { Watches } from './events/watch-table.js';
import type { WaitingChange } from './members/context.js';
import { Predecessor } from './members/predecessor.js';
import { VoterClocks } from './members/voter-clocks.js';
import { ReplicaMetrics } from './metrics.js';
import type { FetchedSnapshot, LogState } from './ports.js';
import { Accounts } from './quotas/accounts.js';
import { WorkMeter } from './quotas/operation-work.js';
import { Shrinker } from './quotas/shrinker.js';
import { AuditReads } from './read/audit-reads.js';
import { Freshness } from './read/freshness.js';
import { HistoryQueries } from './read/history-queries.js';
import { PendingReads } from './read/pending-reads.js';
import { SharedConfigCache } from './read/shared-config-cache.js';
import { Compaction, DEFAULT_POLICY } from './snapshot/compaction-state.js';
import { DigestWork } from './snapshot/digest-work.js';

/** Messages that leave once the append with this id is durable. */
export interface HeldMessages {
  readonly appendId: number;
  /** ClockPort µs of the turn that issued the append request. */
  readonly sinceUs: number;
  readonly messages: readonly Message[];
}

export class ReplicaState {
  readonly raft: Raft;
  /** The state at `appliedIndex`. An install replaces it, so do not cache the reference. */
  machine: LockMachine;
  readonly compaction: Compaction;
  readonly digestWork: DigestWork;
  readonly access: AccessState;
  readonly predecessor: Predecessor;
  readonly accounts = new Accounts();
  readonly work = new WorkMeter();
  readonly shrinker = new Shrinker();
  readonly counters = createCounters();
  readonly runs: RunCounts;
  readonly meters = new ReplicaMetrics();
  readonly attachments = new Attachments();
  readonly waitWatchers: WaitWatchers = new WaitWatchers(this);
  /** In the order of their numbers. */
  readonly connections = new Set<Connection>();
  lastConnectionNumber = 0;

  /** Reused records of the hot path. */
  readonly frame = new FrameReader();
  readonly command = new Command();
  readonly outcome = new Outcome();
  readonly entryReader = new EntryReader();
  readonly entropy = new Uint8Array(ENTROPY_BYTES);
  readonly keySecret: string;

  /** The open batch and its callers, position by position. */
  readonly writer = new EntryWriter();
  open: PendingBatch;
  readonly pending = new PendingBatches();
  readonly pacer = new Pacer();
  readonly shedder = new Shedder();
  readonly throttle = new Throttle();
  readonly clusterClock = new ClusterClock();
  readonly freeSpace = new FreeSpace();
  readonly diskDelay = new DiskDelay();
  readonly conditions = new Conditions();
  readonly voterClocks = new VoterClocks();
  waitingChange: WaitingChange | null = null;
  overdueChange: WaitingChange | null = null;
  /** The last term in which this node, as the leader, reported that every member encrypts. */
  encryptionReportTerm = 0;
  readonly reads = new PendingReads();
  readonly events = new EventRing();
  readonly watches = new Watches();
  readonly sharedConfig = new SharedConfigCache();
  readonly relays = new RelayTable();
  readonly replaced = new Map<Connection, number>();
  readonly audits = new AuditReads();
  readonly histories = new HistoryQueries();

  /** Connections with replies of this turn. */
  readonly dirty: Connection[] = [];
  readonly held: HeldMessages[] = [];
  /** The last append that the log reported durable. */
  durableAppendId = 0;
  lastAppendId = 0;

  /** Highest index that apply has been through. */
  appliedIndex = 0;
  applying = new ApplyProgress();
  /** Set while the log thread reads entries that apply needs and memory no longer holds. */
  isApplyReading = false;
  lastReadId = 0;
  /** What each outstanding log read is for: a follower's node id, or APPLY_READ. */
  readonly logReads = new Map<number, number>();

  /** ClockPort µs of this turn's start, and of the last proposal, wait keep-alive and tick. */
  nowUs = 0;
  lastProposedUs = 0;
  lastKeptUs = 0;
  lastTickUs = 0;
  /** When heartbeats were last sent without a tick. */
  lastBusyBeatUs = 0;
  /** When this node last heard the leader or saw its commit index move, even while far behind. */
  lastCommitUs = 0;
  lastCommitIndex = 0;
  readonly freshness = new Freshness();

  /** A leader's: the feature level of its newest entry, which is in force once that is applied. */
  loggedLevel = 0;
  /** The level last passed to onFeatureLevel. */
  notifiedLevel = 0;

  /** The term that this node leads, as the last turn saw it; 0 when it leads none. */
  ledTerm = 0;
  /** ClockPort µs at which this node became the leader of that term. */
  ledSinceUs = 0;
  isShuttingDown = false;
  readonly membershipView: MembershipView;
  /** The members last passed to onMembers. */
  notifiedMembers: NewestMembers | null = null;

  constructor(readonly options: ReplicaOptions) {
    const { logState } = options;
    this.runs = new RunCounts(options.usesRuns ?? true);
    this.membershipView = new MembershipView(options);
    this.digestWork = new DigestWork(options.clock);
    const start = options.start ?? null;
    const base = findBase(logState, start);
    this.raft = new Raft({
      nodeId: options.nodeId,
      members:
        membersOfState(start?.machine.members ?? null, options) ??
        knownMembers(options.members, options),
      readMembers: (data) => membersInEntry(data, options),
      membershipEntries: logState.memberships.filter(({ index }) => index > base.index),
      seed: options.seed,
      timers: options.timers,
      hardState: logState.hardState,
      loss: options.losses?.stored,
      commitIndex: Math.max(start?.index ?? 0, Math.min(logState.commitIndex, logState.lastIndex)),
      baseIndex: base.index,
      baseTerm: base.term,
      lastIndex: logState.lastIndex,
      termStarts: logState.termStarts,
      tail: logState.tail,
    });
    options.entropy.fill16(this.entropy, 0);
    this.keySecret = hexOf(this.entropy);
    const seeds = wordsOf(this.entropy).subarray(0, 2);
    this.machine =
      start?.machine ?? new LockMachine(options.settings, wordsOf(options.clusterId), seeds);
    this.appliedIndex = this.machine.appliedIndex;
    this.access = new AccessState(this.machine.access, options.nodeId, options.security);
    this.predecessor = new Predecessor(() => this.machine, options.clock);
    this.events.begin(this.machine.revision + 1);
    this.watches.seen = this.events.next;
    this.compaction = new Compaction(options.compaction ?? DEFAULT_POLICY);
    if (start !== null) this.compaction.onSnapshot(start.index, start.bytes);
    this.open = this.pending.take();
    this.writer.open();
    this.nowUs = options.clock.nowUs();
    this.lastTickUs = this.nowUs;
  }
}

/**
 * The base of Raft's log, which needs a known term: 0, 0 for a log that starts at index 1, the
 * snapshot if the log starts right after it, and otherwise the first stored entry.
 */
function findBase(logState: LogState, start: FetchedSnapshot | null): LogPosition {
  const { firstIndex, lastIndex, termStarts } = logState;
  if (firstIndex === 1) return { index: 0, term: 0 };
  assert(start !== null && firstIndex <= start.index + 1, 'start: no gap after the snapshot');
  assert(lastIndex >= start.index, 'start: the log reaches the snapshot');
  if (firstIndex > start.index) return { index: start.index, term: start.term };
  return { index: firstIndex, term: (termStarts[0] as LogPosition).term };
}
