/** What a replica is given when it starts: its identity, its stored state and its ports. */

import type { RaftTimers } from '../../core/raft/state.js';
import type { Settings } from '../../schema/settings.js';
import type { TransportStatus } from '../../wire/client/query-reply.js';
import type { MemberRecord } from '../../wire/disk/membership-record.js';
import type {
  ClockPort,
  EntropyPort,
  FetchedSnapshot,
  HistoryPort,
  LogPort,
  LogState,
  LossPort,
  PeerPort,
  SecurityPort,
  ShardLinkPort,
  SnapshotPort,
  TurnPort,
} from '../ports.js';
import type { NewestMembers } from './membership-view.js';

export interface ReplicaOptions {
  readonly shard: 0;
  readonly nodeId: number;
  /** 16 random bytes, drawn at bootstrap. */
  readonly clusterId: Uint8Array;
  /** 16 random bytes of this node's data directory. */
  readonly diskId: Uint8Array;
  /** The members in this node's bootstrap record, and their entry's index. */
  readonly members: readonly MemberRecord[];
  readonly membersIndex: number;
  /** The record with the addresses at which the member is reached now; by default its own. */
  withAddresses?(member: MemberRecord): MemberRecord;
  /** Called with the newest known members at the start and on every change. */
  onMembers?(newest: NewestMembers): void;
  readonly settings: Settings;
  /** The highest feature level that this node announces. */
  readonly featureLevel: number;
  /** Called with the feature level in force at the start and when it rises. */
  onFeatureLevel?(level: number): void;
  /** Seed of election time-outs and read numbers: another one at each start (see raft.ts). */
  readonly seed: number;
  readonly timers?: RaftTimers | undefined;
  /** This node begins to transfer leadership to `target`, because its own disk is slow. */
  onSlowDisk?(target: number): void;
  readonly log: LogPort;
  readonly logState: LogState;
  /** Stores that this node has lost entries. Without it, a restart forgets the loss. */
  readonly losses?: LossPort;
  /** Without it the log grows without bound, and no node can be re-seeded. */
  readonly snapshots?: SnapshotPort | null;
  /** Reads events that are no longer in memory; without one they cannot be shown. */
  readonly history?: HistoryPort | null;
  /** When a snapshot is made and what of the log stays; the limits by default. */
  readonly compaction?: CompactionPolicy;
  /** Steps after which a turn pauses an entry or an access review; no limit by default. */
  readonly applyStepsMax?: number;
  /** False sends every operation down the general path. Tests compare the two paths with it. */
  readonly usesRuns?: boolean;
  /** As leader, this node adds no lock state beyond this size. No bound by default. */
  readonly stateBytesMax?: number | undefined;
  /** CONNECTIONS_MAX and RELAYS_MAX, or less if the limit on open files is low. */
  readonly connectionsMax?: number;
  readonly relaysMax?: number;
  /** When sparse tables shrink; DEFAULT_SHRINKING by default. */
  readonly shrinking?: ShrinkPolicy | undefined;
  /** Called when much memory waits only for the garbage collector. */
  onGarbage?(): void;
  /** Called with the size of each entry that was applied. */
  onApplied?(entryBytes: number): void;
  /** The snapshot that this node starts from, null for index 0. */
  readonly start?: FetchedSnapshot | null;
  readonly peers: PeerPort;
  /** Without it this node asks no other shard for changes. */
  readonly shardLinks?: ShardLinkPort | undefined;
  readonly clock: ClockPort;
  /** The wall clock in ms since 1970. Without it, no election raises the revision counter. */
  unixMs?(): number;
  readonly entropy: EntropyPort;
  readonly turn: TurnPort;
  /** Called at the start, and whenever `Replica.access` may have changed. */
  onAccess?(): void;
  /** Without it no token is valid. */
  readonly security?: SecurityPort;
  /** Free space on the disk of the log in MiB, 0 when it is not known; asked at each tick. */
  freeMib?(): number;
  /** True if the disk is low because it has too few inodes. */
  lacksInodes?(): boolean;
  /** The node's HTTP port, which `shard add` puts into the layout. */
  readonly httpPort?: number | undefined;
  /** The voters whose links delay this node's first readiness. */
  readonly awaitedVoters?: () => readonly number[];
  /** Holdfast's version, for the node's report. */
  readonly version?: string;
  /** The state of the node's ports, for its status. */
  transportStatus?(): TransportStatus;
}

export interface CompactionPolicy {
  /** Entries, or bytes of entries, applied since the last snapshot after which one is made. */
  readonly entries: number;
  readonly logBytes: number;
  /** A log that spans this much cluster time gets a snapshot at fewer bytes; absent: never. */
  readonly spanMs?: number;
  /** Under heavy load, the fraction of logBytes that triggers the first snapshot; default 1. */
  readonly firstShare?: number;
  /** Entries before a snapshot that stay in the log. */
  readonly tailEntries: number;
}

export interface ShrinkPolicy {
  /** The time from the end of a pass to the next one. */
  readonly everyMs: number;
  /** A table may keep this many rows more than it needs. */
  readonly spareRows: number;
  /** If set, a table shrinks only if it has been sparse ever since the last pass. */
  readonly isPatient?: boolean;
}
