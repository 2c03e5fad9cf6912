/**
 * The replicated lock state of one shard (tables and counters), and scratch space for the entry
 * being applied. The replicated part is a function of the log alone.
 */

import { ByteStore } from '../../collections/byte-store.js';
import { DeadlineHeap } from '../../collections/deadline-heap.js';
import { RecordHash } from '../../collections/digest.js';
import { emptyList } from '../../collections/empty-list.js';
import { sipHash128 } from '../../collections/sip-hash.js';
import { NAME_SET_MAX } from '../../limits.js';
import type { LeaseOptions } from '../../schema/rows/lease-options.js';
import type { Settings } from '../../schema/settings.js';
import type { HashSlotSet } from '../../schema/shards/hash-slot.js';
import { AccessTable } from './access/access-table.js';
import { LockRights } from './access/lock-rights.js';
import { EventBatch } from './event.js';
import { CompletionBatch } from './grants/completion.js';
import { Jobs } from './jobs.js';
import { ShardState } from './shards/shard-state.js';
import { DigestMode } from './tables/digest-column.js';
import { DisabledNames } from './tables/disabled-names.js';
import { EndedLeases } from './tables/ended-leases.js';
import { FreeResultTable } from './tables/free-result-table.js';
import { LeaseTable } from './tables/lease-table.js';
import { LockTable } from './tables/lock-table.js';
import { MemoryScrub } from './tables/memory-scrub.js';
import { OwnerTable } from './tables/owner-table.js';
import { ResultTable } from './tables/result-table.js';
import { SessionTable } from './tables/session-table.js';
import { NONE, type Table } from './tables/table.js';
import { type PrincipalCounts, Usage } from './tables/usage.js';
import { WaitTable } from './tables/wait-table.js';

/** Domain separation for ids that are derived from the same draw number. */
export const DrawPurpose = { Lease: 1, Session: 2, SessionSecret: 3, ShardSecret: 4 } as const;
export type DrawPurpose = (typeof DrawPurpose)[keyof typeof DrawPurpose];

/** The committed membership record and the index of its entry. Immutable. */
export interface MembersReading {
  readonly record: Uint8Array;
  readonly index: number;
}

/** The acquire that is being applied, after defaults and policies. The record is reused. */
class AcquireRequest {
  ttlMs = 0;
  waitMs = 0;
  /** Null for an ordinary exclusive lock. */
  options: LeaseOptions | null = null;
  /** The slot of each name's lock, or NONE. */
  readonly locks = new Int32Array(NAME_SET_MAX);
}

/** What a `shard_give` has found out about its prefix. */
export interface HashSlotScan {
  /** The slots in which a lock has a holder, a waiter or a delay. */
  readonly busy: HashSlotSet;
  readonly detourMs: number;
  /** These slots have results that `not_after` keeps, and so need a detour of `keptMs` too. */
  readonly kept: HashSlotSet;
  readonly keptMs: number;
}

export interface Sender {
  readonly index: number;
  readonly position: number;
  readonly tokenId: string;
  readonly bindingName: string;
  readonly isSentOnce: boolean;
}

export class MachineState {
  /** The digest key in hexadecimal, which is the cluster's id. */
  readonly clusterId: string;
  readonly store = new ByteStore();
  readonly hash: RecordHash;
  readonly locks: LockTable;
  readonly leases: LeaseTable;
  readonly sessions: SessionTable;
  readonly waits: WaitTable;
  readonly results: ResultTable;
  readonly freeResults: FreeResultTable;
  readonly owners: OwnerTable;
  readonly tables: readonly Table[];
  readonly ended: EndedLeases;
  readonly disabled: DisabledNames;
  readonly access: AccessTable;
  readonly shards = new ShardState();
  /** Local to this node; its position affects no outcome. */
  readonly memoryScrub: MemoryScrub;
  readonly lockRights = new LockRights();
  readonly usage = new Usage();

  /** The last revision handed out. */
  revision = 0;
  /** Floor F: the highest last revision of any idle lock that was deleted. */
  idleFloor = 0;
  sessionNumber = 0;
  /** Cluster time before which nothing is granted after a restore; 0 for none. */
  grantsFrom = 0;
  /** What may be logged (feature-levels.ts); it never falls. */
  featureLevel = 1;
  /** The newest committed membership record; null until the membership first changes. */
  members: MembersReading | null = null;
  /** Free locks whose waiters wait for the grace to end, ordered by their first waiter's ticket. */
  readonly reserved = new DeadlineHeap();
  /** Index of the last entry applied. */
  appliedIndex = 0;
  /** Stamp of the last entry applied: cluster time in ms. */
  now = 0;
  /** True if the last sweep expired everything overdue, so that lazy expiry can be skipped. */
  isDrained = true;

  readonly events = new EventBatch();
  readonly completions = new CompletionBatch();
  readonly jobs = new Jobs();
  /** Locks that await a hand-over (hand-over.ts). Empty when no job runs. */
  readonly locksToGrant: number[] = [];
  /** Locks and sessions that lazy expiry has walked in this entry; nothing in them is overdue. */
  readonly checkedLocks = new Set<number>();
  readonly checkedSessions = new Set<number>();

  /** Names of events that belong to no record: released when the next entry begins. */
  private readonly passingNames: number[] = [];

  /** The entry's 128 random bits, and how many ids were drawn from them. */
  readonly entropy = new Int32Array(4);
  draws = 0;
  /** Result of draw(). */
  readonly drawn = new Int32Array(4);

  readonly acquire = new AcquireRequest();
  /** The session of the command being applied, or NONE. */
  currentSession = NONE;
  /** Digest of the parameters of the command being applied. */
  parameters0 = 0;
  parameters1 = 0;
  /**
   * What a command that is applied again (jobs.ts) must know of its first attempt: it passed the
   * window check, its ack covers a pending wait, it expelled this session, or it scanned the slots.
   */
  isWindowChecked = false;
  isAckRefused = false;
  expelledSession = NONE;
  hashSlotScan: HashSlotScan | null = null;
  /** The last `sender` operation. It concerns only the next operation of the same entry. */
  sender: Sender | null = null;

  constructor(
    readonly settings: Settings,
    digestKey: Uint32Array,
    hashSeeds: Uint32Array,
    digestMode: DigestMode = DigestMode.Incremental,
  ) {
    this.clusterId = Array.from(digestKey, (word) => word.toString(16).padStart(8, '0')).join('');
    this.hash = new RecordHash(
      digestKey[0] as number,
      digestKey[1] as number,
      digestKey[2] as number,
      digestKey[3] as number,
    );
    const seed0 = hashSeeds[0] as number;
    const seed1 = hashSeeds[1] as number;
    this.locks = new LockTable(this.store, this.hash, seed0, seed1);
    this.leases = new LeaseTable(this.store, this.hash);
    this.sessions = new SessionTable(this.store, this.hash);
    this.waits = new WaitTable(this.store, this.hash);
    this.results = new ResultTable(this.store, this.hash, seed0);
    this.freeResults = new FreeResultTable(this.store, this.hash, seed0, seed1, this.usage);
    this.owners = new OwnerTable(this.store, this.hash, seed0, seed1);
    this.ended = new EndedLeases(this.hash, settings.endedLeasesMax);
    this.disabled = new DisabledNames(this.store);
    this.access = new AccessTable(this.hash);
    this.tables = [
      this.locks,
      this.leases,
      this.sessions,
      this.waits,
      this.results,
      this.freeResults,
      this.owners,
    ];
    for (const { digest } of this.tables) digest.mode = digestMode;
    this.memoryScrub = new MemoryScrub(this.tables);
    for (const claims of [this.leases, this.waits]) {
      claims.locks = this.locks;
      claims.sessions = this.sessions;
      claims.owners = this.owners;
    }
    this.results.sessions = this.sessions;
    this.results.jobs = this.jobs;
    this.results.usage = this.usage;
  }

  /** True after any grant or restore. A granted lock keeps a record, or has raised `idleFloor`. */
  get hasGranted(): boolean {
    return this.locks.count > 0 || this.idleFloor > 0;
  }

  nextRevision(): number {
    this.revision += 1;
    return this.revision;
  }

  countsOf(principal: number): PrincipalCounts {
    return this.usage.of(principal);
  }

  setEntropy(word0: number, word1: number, word2: number, word3: number): void {
    this.entropy[0] = word0;
    this.entropy[1] = word1;
    this.entropy[2] = word2;
    this.entropy[3] = word3;
    this.draws = 0;
  }

  /** Starts a new draw number; draw() then gives one id for each purpose. */
  nextDraw(): void {
    this.draws += 1;
  }

  /** Four unguessable signed words: SipHash-2-4 of the draw, keyed by the entry's random bits. */
  draw(purpose: DrawPurpose): Int32Array {
    this.drawInto(this.draws, purpose, this.drawn, 0);
    return this.drawn;
  }

  /** Writes what `draw` gives at the draw `number` of this entry, to `at` in `out`. */
  drawInto(number: number, purpose: DrawPurpose, out: Int32Array, at: number): void {
    const key = this.entropy;
    sipHash128(key[0]!, key[1]!, key[2]!, key[3]!, number, purpose, out, at);
  }

  /** Keeps a name that no record owns until the next entry begins. */
  letPass(name: number): number {
    this.passingNames.push(name);
    return name;
  }

  /** Releases the names that were kept for the previous entry's events. */
  releasePassingNames(): void {
    for (let i = 0; i < this.passingNames.length; i += 1) {
      this.store.release(this.passingNames[i] as number);
    }
    emptyList(this.passingNames);
  }

  /** A copy of some bytes of a command, or 0 when they are absent. */
  keep(bytes: Uint8Array, offset: number, length: number): number {
    return offset < 0 ? 0 : this.store.store(bytes, offset, length);
  }
}
