/**
 * The reads of the lock state machine. No method here changes the replicated state.
 * LockMachine extends this class instead of holding one, so a read costs no further call.
 */

import type { IdWords } from '../../schema/rows/define.js';
import type { Settings } from '../../schema/settings.js';
import type { AccessTable } from './access/access-table.js';
import {
  firstTrusted,
  hasGrantedSinceRestore,
  isWaitingAfterRestore,
} from './access/restore-mark.js';
import type { Command } from './command.js';
import { recallResult } from './dedup/requests.js';
import type { LockEvent } from './event.js';
import { greatestTtl } from './grace-length.js';
import type { Completion } from './grants/completion.js';
import type { MachineState, MembersReading } from './machine-state.js';
import type { Outcome } from './outcome.js';
import { Claimants } from './queries/claimants.js';
import { Claims } from './queries/claims.js';
import type { ListedSession, ListedWait } from './queries/inventory.js';
import { listSessions, listWaits, type Page, type PageBounds } from './queries/inventory.js';
import { LockSearch, type SearchCriteria, sessionsOf } from './queries/lock-search.js';
import {
  isHolder,
  type LockPage,
  type LockReading,
  listLocks,
  type RuleReading,
  readLock,
  readRule,
  readRules,
} from './queries/lock-state.js';
import {
  idEndedBy,
  type LeaseReading,
  type LookupState,
  listOwnLeases,
  lookupFree,
  lookupSequence,
  type OwnLeasePage,
  readLease,
} from './queries/lookups.js';
import {
  isSecretOf,
  namesInSession,
  readSession,
  type SessionGrowth,
  type SessionReading,
  sessionGrowth,
} from './queries/sessions.js';
import { fullGraceMs } from './restart-grace.js';
import type { ShardState } from './shards/shard-state.js';
import { sharedConfig } from './shards/shared-config.js';
import { idleBytes, metadataGrowth, stateBytes } from './tables/state-size.js';
import { NONE } from './tables/table.js';
import type { Usage } from './tables/usage.js';

const NO_NAME = new Uint8Array(0);

/** How many records of each kind there are, for status and metrics. */
export interface MachineCounts {
  readonly locks: number;
  readonly leases: number;
  readonly waits: number;
  readonly sessions: number;
  readonly results: number;
  readonly disabled: number;
}

export class MachineReader {
  constructor(protected readonly state: MachineState) {}

  get revision(): number {
    return this.state.revision;
  }
  /** Stamp of the last entry applied: cluster time in ms. */
  get now(): number {
    return this.state.now;
  }
  get appliedIndex(): number {
    return this.state.appliedIndex;
  }
  get settings(): Readonly<Settings> {
    return this.state.settings;
  }
  /** The active feature level, which decides what may be logged and how it is applied (I11). */
  get featureLevel(): number {
    return this.state.featureLevel;
  }
  /** The newest committed membership record; null until the membership first changes. */
  get members(): MembersReading | null {
    return this.state.members;
  }
  /**
   * True while any record has a deadline. An idle leader then logs empty entries to advance time.
   */
  get hasDeadlines(): boolean {
    const { leases, waits, sessions, freeResults, shards, now } = this.state;
    if (this.state.grantsFrom > 0) return true;
    if (now < shards.detourUntil || now < shards.pausedUntil) return true;
    return (
      leases.count > 0 || waits.count > 0 || sessions.count > 0 || freeResults.retentions.count > 0
    );
  }
  /** False when more was overdue than the last entry could end. */
  get isDrained(): boolean {
    return this.state.isDrained;
  }
  get counts(): MachineCounts {
    const { locks, leases, waits, sessions, results, freeResults, disabled } = this.state;
    return {
      locks: locks.count,
      leases: leases.liveCount,
      waits: waits.count - waits.setEntryCount,
      sessions: sessions.count,
      results: results.count + freeResults.count,
      disabled: disabled.count,
    };
  }

  get claimants(): Claimants {
    return new Claimants(this.state);
  }
  get claims(): Claims {
    return new Claims(this.state);
  }
  /** An estimate of the memory that the tables take. It may differ a little between nodes. */
  get stateBytes(): number {
    return stateBytes(this.state);
  }
  /** The bytes of the pages that hold this node's strings. */
  get stringBytesHeld(): number {
    return this.state.store.bytesHeld;
  }
  /** A walk over a table's slots may have missed a record if this count has changed meanwhile. */
  movesOf(table: 'locks' | 'sessions' | 'waits'): number {
    return this.state[table].moves;
  }
  get idleBytes(): number {
    return idleBytes(this.state);
  }
  /** True if there is a rule for exactly the name or prefix of this command. */
  isDisabled({ bytes, nameOffset, nameBytes, isPrefix }: Command): boolean {
    return this.state.disabled.find(bytes, nameOffset, nameBytes, isPrefix) !== undefined;
  }
  /** The principal that made each rule of the disabled names. */
  get disablers(): number[] {
    const { disabled } = this.state;
    return Array.from({ length: disabled.count }, (_, at) => disabled.at(at).principal);
  }
  metadataGrowth(renewal: Command): number {
    return metadataGrowth(this.state, renewal);
  }

  /** Cluster time before which nothing is granted, 0 for no such time. */
  get grantsFrom(): number {
    return this.state.grantsFrom;
  }

  /** The length of a grace period that begins again. */
  get fullGraceMs(): number {
    return fullGraceMs(this.state);
  }

  /** The lowest principal that a restored cluster admits until it is opened; otherwise 0. */
  get firstTrusted(): number {
    return firstTrusted(this.state);
  }

  get isWaitingAfterRestore(): boolean {
    return isWaitingAfterRestore(this.state);
  }

  get hasGrantedSinceRestore(): boolean {
    return hasGrantedSinceRestore(this.state);
  }

  /** The largest TTL in the state, ms. */
  get greatestTtlMs(): number {
    return greatestTtl(this.state, 'backup');
  }

  /** What this shard adds to the estimate of a rejoin, ms. */
  get rejoinEstimateMs(): number {
    return greatestTtl(this.state, 'rejoin');
  }

  /**
   * Writes the `name` of an event to `target` at `at`, which must have NAME_BYTES_MAX bytes free.
   * Returns its length, 0 if the event has no lock.
   */
  copyName(name: number, target: DataView, at: number): number {
    return name === 0 ? 0 : this.state.store.copyTo(name, target, at);
  }

  /** A copy of the lock name an event is about. */
  eventName(event: LockEvent): Uint8Array {
    return event.name === 0 ? NO_NAME : this.state.store.copyOf(event.name);
  }

  /** A copy of the free-form request id of a wait that has just ended; null for a sequence. */
  requestIdOf({ freeResult }: Completion): Uint8Array | null {
    if (freeResult === NONE) return null;
    const { id, idBytes } = this.state.freeResults.load(freeResult);
    return id.slice(0, idBytes);
  }

  /** The lock's holder and first `queueMax` waiters, or null when it has no record. */
  get(bytes: Uint8Array, offset: number, length: number, queueMax: number): LockReading | null {
    return readLock(this.state, bytes, offset, length, queueMax);
  }

  isHolder(name: Uint8Array, token: number): boolean {
    return isHolder(this.state, name, token);
  }

  /** A page of the leases of the session in `slot`, with their ids. */
  listOwnLeases(slot: number, afterToken: number): OwnLeasePage {
    return listOwnLeases(this.state, slot, afterToken);
  }

  /** The oldest rule that disables the lock of this name, or null. */
  readRule(bytes: Uint8Array, offset: number, length: number): RuleReading | null {
    return readRule(this.state, bytes, offset, length);
  }

  /** Every rule that disables a name or prefix, oldest first. */
  readRules(): RuleReading[] {
    return readRules(this.state);
  }

  /** Held or waited-for locks under disjoint prefixes, in byte order: see listLocks. */
  list(
    prefixes: readonly Uint8Array[],
    cursor: Uint8Array | null,
    limit: number,
    visitsMax: number,
  ): LockPage {
    return listLocks(this.state, prefixes, cursor, limit, visitsMax);
  }

  /** A scan for one sorted page of locks. It may be continued after further entries. */
  search(criteria: SearchCriteria): LockSearch {
    return new LockSearch(this.state, criteria);
  }

  /** The sessions of the holder and the waiters of a lock that was just read. */
  sessionsOf(lock: LockReading): (IdWords | null)[] {
    return sessionsOf(this.state, lock);
  }

  /** A page of the live sessions of all principals. */
  listSessions(bounds: PageBounds): Page<ListedSession> {
    return listSessions(this.state, bounds);
  }

  /** A page of the waits of all locks. */
  listWaits(bounds: PageBounds): Page<ListedWait> {
    return listWaits(this.state, bounds);
  }

  /** The session with this id, if `principal` owns it; four words of 32 bits. */
  findSession(
    principal: number,
    id0: number,
    id1: number,
    id2: number,
    id3: number,
  ): SessionReading | null {
    return readSession(this.state, principal, this.state.sessions.find(id0, id1, id2, id3));
  }

  /**
   * Slot of the session with this id, of any principal, or -1. On the hot path: does not allocate.
   */
  sessionSlot(id0: number, id1: number, id2: number, id3: number): number {
    return this.state.sessions.find(id0, id1, id2, id3);
  }

  idEndedBy(command: Command): string | null {
    return idEndedBy(this.state, command);
  }

  mayUseSession(slot: number, principal: number): boolean {
    return this.state.access.mayUse(this.state.sessions.principal[slot] as number, principal);
  }

  /** The number of the session in a slot, which detects that the slot has been reused. */
  sessionNumberAt(slot: number): number {
    return this.state.sessions.number[slot] as number;
  }

  sessionPartsAt(slot: number): Uint8Array {
    return this.state.sessions.partsOf(slot);
  }

  isSecretOf(
    slot: number,
    secret0: number,
    secret1: number,
    secret2: number,
    secret3: number,
  ): boolean {
    return isSecretOf(this.state, slot, [secret0, secret1, secret2, secret3]);
  }

  /** Looks up a session's sequence; fills `outcome` when it is done or queued. */
  lookupSequence(slot: number, sequence: number, outcome: Outcome): LookupState {
    outcome.reset();
    return lookupSequence(this.state, slot, sequence, outcome);
  }

  /** Looks up a principal's free-form id; fills `outcome` when it is done or queued. */
  lookupFree(principal: number, id: Uint8Array, outcome: Outcome): LookupState {
    outcome.reset();
    return lookupFree(this.state, principal, id, outcome);
  }

  /** Looks up the result of a command whose entry this node skipped: see recallResult. */
  recall(command: Command, outcome: Outcome): boolean {
    outcome.reset();
    return recallResult(this.state, command, outcome);
  }

  /** Looks up a principal's lease, live or ended. */
  readLease(principal: number, id0: number, id1: number, id2: number, id3: number): LeaseReading {
    return readLease(this.state, principal, id0, id1, id2, id3);
  }

  /** True if this owner has a lease or a wait. */
  hasOwner(principal: number, owner: Uint8Array): boolean {
    return this.state.owners.find(principal, owner) !== NONE;
  }

  namesInSession(slot: number, countMax: number): number {
    return namesInSession(this.state, slot, countMax);
  }

  /** True while the wait with this ticket is queued. */
  hasWait(place: number): boolean {
    return this.state.waits.findPlace(place) !== NONE;
  }

  /** Read-only for the caller, as are `shards` and `usage`. */
  get access(): AccessTable {
    return this.state.access;
  }

  get shards(): ShardState {
    return this.state.shards;
  }

  get clusterId(): string {
    return this.state.clusterId;
  }

  get hasGranted(): boolean {
    return this.state.hasGranted;
  }

  /** The configuration that all shards share. Tokens that expire by `unixMs` are left out. */
  sharedConfig(unixMs: number): string[] {
    return sharedConfig(this.state, unixMs);
  }

  get usage(): Usage {
    return this.state.usage;
  }

  /** How a command changes the stored results of the session in `slot`. */
  sessionGrowth(slot: number, command: Command): SessionGrowth {
    return sessionGrowth(this.state, slot, command);
  }
}
