/**
 * One record per request id: pending while its wait is queued, then its stable result (I6). Records
 * are found by (session, sequence) or (principal, free-form id). A client acknowledges its results
 * in order, so a session's records are indexed only when another than its oldest or newest is
 * sought.
 */
import type { ByteStore } from '../../../collections/byte-store.js';
import { DeadlineWheel } from '../../../collections/deadline-wheel.js';
import type { RecordHash } from '../../../collections/digest.js';
import { HashIndex, hashBytes, hashPair } from '../../../collections/hash-index.js';
import { relinkSlot } from '../../../collections/slot-list.js';
import { CommandKind } from '../../../schema/commands.js';
import { OutcomeCode } from '../../../schema/errors.js';
import type { Command } from '../command.js';
import type { Jobs } from '../jobs.js';
import type { Outcome } from '../outcome.js';
import type { Run } from '../runs/run.js';
import type { SessionTable } from './session-table.js';
import { CAPACITY_INITIAL, NONE, Table } from './table.js';
import { RESULT_UNIT_SHIFT, type Usage } from './usage.js';

const TAG_RESULT = 5;
/** A session's results are scanned linearly up to this count, and indexed above it. */
const WALKED_MAX = 8;
/** Above this count they are indexed without a lookup, so that indexing is never a long job. */
const UNINDEXED_MAX = 2_048;

export const ResultState = {
  /** The request's wait is queued. */
  Pending: 0,
  Final: 1,
  /** Sequence only: acknowledged above the floor; the result itself is dropped. */
  Acknowledged: 2,
} as const;

export class ResultTable extends Table {
  state = new Uint8Array(CAPACITY_INITIAL);
  principal = new Uint32Array(CAPACITY_INITIAL);
  /** Session slot for a sequence, NONE for a free-form id. */
  session = new Int32Array(CAPACITY_INITIAL);
  sequence = new Float64Array(CAPACITY_INITIAL);
  /** Byte handle of the free-form id, 0 for a sequence. */
  free = new Uint32Array(CAPACITY_INITIAL);
  /** Digest of the parameters. Ignored if anyParameters is set (cancelled before it arrived). */
  digest0 = new Int32Array(CAPACITY_INITIAL);
  digest1 = new Int32Array(CAPACITY_INITIAL);
  anyParameters = new Uint8Array(CAPACITY_INITIAL);
  notAfter = new Float64Array(CAPACITY_INITIAL);
  /** With `notAfter`, from feature level 10: the hash slot of all its names; otherwise -1. */
  hashSlot = new Int32Array(CAPACITY_INITIAL);
  /** Wait slot while pending, else NONE. */
  wait = new Int32Array(CAPACITY_INITIAL);
  /** Rises with each record: breaks ties of retention. */
  ordinal = new Float64Array(CAPACITY_INITIAL);
  private previousInSession = new Int32Array(CAPACITY_INITIAL);
  nextInSession = new Int32Array(CAPACITY_INITIAL);

  code = new Uint8Array(CAPACITY_INITIAL);
  kind = new Uint8Array(CAPACITY_INITIAL);
  cause = new Uint8Array(CAPACITY_INITIAL);
  entryTime = new Float64Array(CAPACITY_INITIAL);
  /** id, secret: eight words a record. */
  words = new Int32Array(CAPACITY_INITIAL * 8);
  token = new Float64Array(CAPACITY_INITIAL);
  revision = new Float64Array(CAPACITY_INITIAL);
  deadline = new Float64Array(CAPACITY_INITIAL);
  ttlMs = new Float64Array(CAPACITY_INITIAL);
  holderSince = new Float64Array(CAPACITY_INITIAL);
  holderPrincipal = new Uint32Array(CAPACITY_INITIAL);
  blob = new Uint32Array(CAPACITY_INITIAL);

  readonly retentions = new DeadlineWheel((slot) => this.ordinal[slot] as number);
  private readonly bySequence = new HashIndex();
  private readonly byFree = new HashIndex();
  /** The highest ordinal ever assigned. */
  lastOrdinal = 0;
  /** Free-form records. */
  freeCount = 0;
  sessions!: SessionTable;
  jobs!: Jobs;
  usage!: Usage;

  /** The seeds keep a client from choosing ids that collide in the index. */
  constructor(
    store: ByteStore,
    hash: RecordHash,
    private readonly seed0: number,
    private readonly seed1: number,
  ) {
    super(store, hash);
  }

  findSequence(session: number, sequence: number): number {
    const { sessions } = this;
    if (sequence > (sessions.highest[session] as number)) return NONE;
    const newest = sessions.firstResult[session] as number;
    if (newest === NONE || this.sequence[newest] === sequence) return newest;
    const oldest = sessions.lastResult[session] as number;
    if (this.sequence[oldest] === sequence) return oldest;
    return this.search(session, sequence);
  }

  private search(session: number, sequence: number): number {
    const { sessions } = this;
    if (sessions.isIndexed[session] === 0) {
      if ((sessions.results[session] as number) <= WALKED_MAX) return this.walk(session, sequence);
      this.indexAll(session);
    }
    let slot = this.bySequence.find(hashPair(session, sequence, this.seed0));
    while (slot !== NONE) {
      if (this.session[slot] === session && this.sequence[slot] === sequence) return slot;
      slot = this.bySequence.findNext();
    }
    return NONE;
  }

  private walk(session: number, sequence: number): number {
    let slot = this.sessions.firstResult[session] as number;
    while (slot !== NONE && this.sequence[slot] !== sequence) {
      slot = this.nextInSession[slot] as number;
    }
    return slot;
  }

  findFree(principal: number, bytes: Uint8Array, offset: number, length: number): number {
    let slot = this.byFree.find(this.freeHash(principal, bytes, offset, length));
    while (slot !== NONE) {
      const isSame =
        this.principal[slot] === principal &&
        this.store.equals(this.free[slot] as number, bytes, offset, length);
      if (isSame) return slot;
      slot = this.byFree.findNext();
    }
    return NONE;
  }

  createSequence(session: number, sequence: number, principal: number): number {
    const slot = this.createRow(principal);
    this.addToSession(slot, session, sequence, principal);
    return slot;
  }

  private addToSession(slot: number, session: number, sequence: number, principal: number): void {
    this.session[slot] = session;
    this.sequence[slot] = sequence;
    this.free[slot] = 0;
    this.usage.addResults(principal, false, 1);
    const { sessions } = this;
    const first = sessions.firstResult[session] as number;
    this.nextInSession[slot] = first;
    if (first === NONE) sessions.lastResult[session] = slot;
    else this.previousInSession[first] = slot;
    sessions.firstResult[session] = slot;
    const count = (sessions.results[session] as number) + 1;
    sessions.results[session] = count;
    if (sequence > (sessions.highest[session] as number)) sessions.highest[session] = sequence;
    if (sessions.isIndexed[session] === 1) this.index(slot);
    else if (count > UNINDEXED_MAX) this.indexAll(session);
  }

  private index(slot: number): void {
    this.bySequence.insert(this.sequenceHash(slot), slot);
  }

  /** The session keeps its results in the index from now on, until it has none. */
  private indexAll(session: number): void {
    this.sessions.isIndexed[session] = 1;
    // Too short to be a job, but a slice must not do many of these.
    this.jobs.stepsLeft -= (this.sessions.results[session] as number) >> 4;
    let slot = this.sessions.firstResult[session] as number;
    while (slot !== NONE) {
      this.index(slot);
      slot = this.nextInSession[slot] as number;
    }
  }

  private sequenceHash(slot: number): number {
    return hashPair(this.session[slot] as number, this.sequence[slot] as number, this.seed0);
  }

  createFree(principal: number, bytes: Uint8Array, offset: number, length: number): number {
    const slot = this.createRow(principal);
    this.session[slot] = NONE;
    this.sequence[slot] = 0;
    this.free[slot] = this.store.store(bytes, offset, length);
    this.byFree.insert(this.freeHash(principal, bytes, offset, length), slot);
    this.freeCount += 1;
    this.usage.addResults(principal, true, 1);
    return slot;
  }

  private freeHash(principal: number, bytes: Uint8Array, offset: number, length: number): number {
    return hashPair(hashBytes(bytes, offset, length, this.seed0, this.seed1), principal);
  }

  /** A row without an answer yet: the caller writes one, or acknowledges it. */
  private createRow(principal: number): number {
    const slot = this.take();
    this.lastOrdinal += 1;
    this.ordinal[slot] = this.lastOrdinal;
    this.principal[slot] = principal;
    this.state[slot] = ResultState.Pending;
    this.digest0[slot] = 0;
    this.digest1[slot] = 0;
    this.anyParameters[slot] = 0;
    this.notAfter[slot] = -1;
    this.hashSlot[slot] = -1;
    this.wait[slot] = NONE;
    this.previousInSession[slot] = NONE;
    this.nextInSession[slot] = NONE;
    this.blob[slot] = 0;
    return slot;
  }

  /** Stores a result that is only a code: for a queued wait or a cancelled id. */
  writeBare(slot: number, code: number, kind: number, entryTime: number): void {
    this.digest.touch(slot);
    this.code[slot] = code;
    this.kind[slot] = kind;
    this.cause[slot] = 0;
    this.entryTime[slot] = entryTime;
    this.words.fill(0, slot * 8, slot * 8 + 8);
    this.token[slot] = 0;
    this.revision[slot] = 0;
    this.deadline[slot] = 0;
    this.ttlMs[slot] = 0;
    this.holderSince[slot] = 0;
    this.holderPrincipal[slot] = 0;
    this.releaseBlob(slot);
  }

  remove(slot: number): void {
    const session = this.session[slot] as number;
    const free = this.free[slot] as number;
    if (free !== 0) {
      this.byFree.remove(this.freeHashAt(slot), slot);
      this.store.release(free);
      this.freeCount -= 1;
      this.retentions.remove(slot);
    } else {
      if (this.sessions.isIndexed[session] === 1) {
        this.bySequence.remove(this.sequenceHash(slot), slot);
      }
      this.unlink(slot, session);
    }
    this.releaseBlob(slot);
    this.addUnits(slot, -1);
    this.give(slot);
  }

  /**
   * Removes the session's results of the sequences `from`, `from` + 1 and so on up to `to`, for as
   * long as each is its oldest record, final and without a blob. Returns how many it removed.
   */
  dropOldest(session: number, from: number, to: number): number {
    const { sessions, sequence, state, blob, principal, previousInSession } = this;
    if (sessions.isIndexed[session] === 1) return 0;
    const owner = sessions.principal[session] as number;
    let slot = sessions.lastResult[session] as number;
    let count = 0;
    for (; slot !== NONE && from + count <= to && sequence[slot] === from + count; count += 1) {
      if (state[slot] !== ResultState.Final || blob[slot] !== 0 || principal[slot] !== owner) break;
      this.give(slot);
      slot = previousInSession[slot] as number;
    }
    sessions.lastResult[session] = slot;
    if (slot === NONE) sessions.firstResult[session] = NONE;
    else this.nextInSession[slot] = NONE;
    sessions.results[session] = (sessions.results[session] as number) - count;
    sessions.finals[session] = (sessions.finals[session] as number) - count;
    if (count > 0) this.usage.addResults(owner, false, -count);
    return count;
  }

  private freeHashAt(slot: number): number {
    const { store } = this;
    const free = this.free[slot] as number;
    const principal = this.principal[slot] as number;
    return this.freeHash(principal, store.pageOf(free), store.offsetOf(free), store.lengthOf(free));
  }

  protected override relink(from: number, to: number): void {
    const session = this.session[to] as number;
    if (session === NONE) {
      this.byFree.move(this.freeHashAt(to), from, to);
      return;
    }
    this.bySequence.move(this.sequenceHash(to), from, to);
    const { firstResult, lastResult } = this.sessions;
    relinkSlot(firstResult, lastResult, session, this.previousInSession, this.nextInSession, to, 0);
  }

  /** For a record whose session has moved to the slot `session`. */
  setSession(slot: number, session: number): void {
    const wasIndexed = this.bySequence.remove(this.sequenceHash(slot), slot);
    this.session[slot] = session;
    if (wasIndexed) this.index(slot);
  }

  private unlink(slot: number, session: number): void {
    const { sessions } = this;
    const previous = this.previousInSession[slot] as number;
    const next = this.nextInSession[slot] as number;
    if (previous === NONE) sessions.firstResult[session] = next;
    else this.nextInSession[previous] = next;
    if (next === NONE) sessions.lastResult[session] = previous;
    else this.previousInSession[next] = previous;
    const count = (sessions.results[session] as number) - 1;
    sessions.results[session] = count;
    if (count === 0) sessions.isIndexed[session] = 0;
  }

  /** Drops the result of an acknowledged sequence and keeps the record as a tombstone. */
  acknowledge(slot: number): void {
    this.digest.touch(slot);
    this.releaseBlob(slot);
    this.state[slot] = ResultState.Acknowledged;
  }

  private releaseBlob(slot: number): void {
    const blob = this.blob[slot] as number;
    if (blob === 0) return;
    this.addUnits(slot, -(this.store.lengthOf(blob) >> RESULT_UNIT_SHIFT));
    this.store.release(blob);
    this.blob[slot] = 0;
  }

  /** The record takes over the byte handle `blob`, which is not 0. */
  setBlob(slot: number, blob: number): void {
    this.blob[slot] = blob;
    this.addUnits(slot, this.store.lengthOf(blob) >> RESULT_UNIT_SHIFT);
  }

  private addUnits(slot: number, units: number): void {
    this.usage.addResults(this.principal[slot] as number, this.session[slot] === NONE, units);
  }

  /** Stores `outcome` as this request's result. */
  write(slot: number, outcome: Outcome): void {
    this.digest.touch(slot);
    this.code[slot] = outcome.code;
    this.kind[slot] = outcome.kind;
    this.cause[slot] = outcome.cause;
    this.entryTime[slot] = outcome.entryTime;
    const at = slot * 8;
    this.words[at] = outcome.id0;
    this.words[at + 1] = outcome.id1;
    this.words[at + 2] = outcome.id2;
    this.words[at + 3] = outcome.id3;
    this.words[at + 4] = outcome.secret0;
    this.words[at + 5] = outcome.secret1;
    this.words[at + 6] = outcome.secret2;
    this.words[at + 7] = outcome.secret3;
    this.token[slot] = outcome.token;
    this.revision[slot] = outcome.revision;
    this.deadline[slot] = outcome.deadline;
    this.ttlMs[slot] = outcome.ttlMs;
    this.holderSince[slot] = outcome.holderSince;
    this.holderPrincipal[slot] = outcome.holderPrincipal;
    this.releaseBlob(slot);
    const blob = outcome.blob;
    if (blob.length > 0) this.setBlob(slot, this.store.store(blob, 0, blob.length));
  }

  /**
   * Creates the final result of the grant that is being added to `run`, as `createSequence` and
   * `write` would. `hash` has the digest of the command's parameters.
   */
  createGrant(
    session: number,
    command: Command,
    hash: RecordHash,
    run: Run,
    entryTime: number,
  ): void {
    const slot = this.take();
    const { words } = this;
    const { leaseIds, count: row } = run;
    this.lastOrdinal += 1;
    this.ordinal[slot] = this.lastOrdinal;
    this.principal[slot] = command.principal;
    this.digest0[slot] = hash.h0;
    this.digest1[slot] = hash.h1;
    this.anyParameters[slot] = this.blob[slot] = 0;
    this.notAfter[slot] = this.hashSlot[slot] = -1;
    this.wait[slot] = this.previousInSession[slot] = NONE;
    this.state[slot] = ResultState.Final;
    this.code[slot] = OutcomeCode.Ok;
    this.kind[slot] = CommandKind.Acquire;
    this.cause[slot] = 0;
    this.entryTime[slot] = entryTime;
    const at = slot * 8;
    words[at] = leaseIds[4 * row] as number;
    words[at + 1] = leaseIds[4 * row + 1] as number;
    words[at + 2] = leaseIds[4 * row + 2] as number;
    words[at + 3] = leaseIds[4 * row + 3] as number;
    words[at + 4] = words[at + 5] = words[at + 6] = words[at + 7] = 0;
    this.token[slot] = this.revision[slot] = run.tokens[row] as number;
    this.deadline[slot] = run.deadlines[row] as number;
    this.ttlMs[slot] = run.ttlsMs[row] as number;
    this.holderSince[slot] = 0;
    this.holderPrincipal[slot] = 0;
    this.addToSession(slot, session, command.sequence, command.principal);
  }

  /** Fills `outcome` with the stored result; `replay` stays the caller's. */
  read(slot: number, outcome: Outcome): void {
    outcome.code = this.code[slot] as number;
    outcome.kind = this.kind[slot] as number;
    outcome.cause = this.cause[slot] as number;
    outcome.entryTime = this.entryTime[slot] as number;
    const at = slot * 8;
    outcome.id0 = this.words[at] as number;
    outcome.id1 = this.words[at + 1] as number;
    outcome.id2 = this.words[at + 2] as number;
    outcome.id3 = this.words[at + 3] as number;
    outcome.secret0 = this.words[at + 4] as number;
    outcome.secret1 = this.words[at + 5] as number;
    outcome.secret2 = this.words[at + 6] as number;
    outcome.secret3 = this.words[at + 7] as number;
    outcome.token = this.token[slot] as number;
    outcome.revision = this.revision[slot] as number;
    outcome.deadline = this.deadline[slot] as number;
    outcome.ttlMs = this.ttlMs[slot] as number;
    outcome.holderSince = this.holderSince[slot] as number;
    outcome.holderPrincipal = this.holderPrincipal[slot] as number;
    const blob = this.blob[slot] as number;
    if (blob !== 0) outcome.blob = this.store.copyOf(blob);
  }

  /** Cluster time in ms at which the record is forgotten, -1 while it has no such time. */
  retentionOf(slot: number): number {
    return this.retentions.has(slot) ? this.retentions.deadlineOf(slot) : -1;
  }

  override hashRecord(slot: number, hash: RecordHash): void {
    hash.begin(TAG_RESULT);
    hash.word(this.state[slot] as number);
    hash.wordAt(this.principal, slot);
    this.sessions.hashIdentity(this.session[slot] as number, hash);
    hash.numberAt(this.sequence, slot);
    this.hashBytes(this.free[slot] as number, hash);
    hash.word(this.digest0[slot] as number);
    hash.word(this.digest1[slot] as number);
    hash.word(this.anyParameters[slot] as number);
    hash.numberAt(this.notAfter, slot);
    if (this.hashSlot[slot] !== -1) hash.word(this.hashSlot[slot] as number);
    if (this.state[slot] !== ResultState.Acknowledged) this.hashAnswer(slot, hash);
    if (!this.isHashedWhole) return;
    hash.numberAt(this.ordinal, slot);
    hash.number(this.retentionOf(slot));
  }

  private hashAnswer(slot: number, hash: RecordHash): void {
    hash.word(this.code[slot] as number);
    hash.word(this.kind[slot] as number);
    hash.word(this.cause[slot] as number);
    hash.numberAt(this.entryTime, slot);
    for (let i = 0; i < 8; i += 1) hash.word(this.words[slot * 8 + i] as number);
    hash.numberAt(this.token, slot);
    hash.numberAt(this.revision, slot);
    hash.numberAt(this.deadline, slot);
    hash.numberAt(this.ttlMs, slot);
    hash.numberAt(this.holderSince, slot);
    hash.wordAt(this.holderPrincipal, slot);
    this.hashBytes(this.blob[slot] as number, hash);
  }
}
