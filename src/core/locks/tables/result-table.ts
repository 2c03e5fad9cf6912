/**
 * The results of sessions' sequences, found by (session, sequence). Clients usually acknowledge in
 * order, so a session's records are indexed only once a lookup asks for one that is neither its
 * oldest nor its newest.
 */
import type { ByteStore } from '../../../collections/byte-store.js';
import type { RecordHash } from '../../../collections/digest.js';
import { HashIndex, hashPair } from '../../../collections/hash-index.js';
import { relinkSlot } from '../../../collections/slot-list.js';
import { CommandKind } from '../../../schema/commands.js';
import { OutcomeCode } from '../../../schema/errors.js';
import type { Command } from '../command.js';
import type { Jobs } from '../jobs.js';
import type { Outcome } from '../outcome.js';
import type { Run } from '../runs/run.js';
import type { SessionTable } from './session-table.js';
import { Field, type ResultSource, ResultState, StoredResult, Word } from './stored-result.js';
import { CAPACITY_INITIAL, NONE, Table } from './table.js';
import { RESULT_UNIT_SHIFT, type Usage } from './usage.js';

/** A session's results are scanned linearly up to this count, and indexed above it. */
const WALKED_MAX = 8;
/** Above this count they are indexed without a lookup, so that indexing is never a long job. */
const UNINDEXED_MAX = 2_048;

export class ResultTable extends Table implements ResultSource {
  state = new Uint8Array(CAPACITY_INITIAL);
  principal = new Uint32Array(CAPACITY_INITIAL);
  /** The slot of its session. */
  session = new Int32Array(CAPACITY_INITIAL);
  sequence = new Float64Array(CAPACITY_INITIAL);
  /** Digest of the parameters. Ignored if anyParameters is set (cancelled before it arrived). */
  digest0 = new Int32Array(CAPACITY_INITIAL);
  digest1 = new Int32Array(CAPACITY_INITIAL);
  anyParameters = new Uint8Array(CAPACITY_INITIAL);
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

  private readonly bySequence = new HashIndex();
  private readonly loaded = new StoredResult(this.store);
  /** The highest ordinal ever assigned, here or to the result of a free-form id. */
  lastOrdinal = 0;
  sessions!: SessionTable;
  jobs!: Jobs;
  usage!: Usage;

  /** The seed keeps a client from choosing sequences that collide in the index. */
  constructor(
    store: ByteStore,
    hash: RecordHash,
    private readonly seed0: number,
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

  createSequence(session: number, sequence: number, principal: number): number {
    const slot = this.createRow(principal);
    this.addToSession(slot, session, sequence, principal);
    return slot;
  }

  private addToSession(slot: number, session: number, sequence: number, principal: number): void {
    this.session[slot] = session;
    this.sequence[slot] = sequence;
    this.usage.addSessionResults(principal, 1);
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
    // Indexing is too short to be a job, but costs steps so that one slice cannot do it often.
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
    this.previousInSession[slot] = NONE;
    this.nextInSession[slot] = NONE;
    this.blob[slot] = 0;
    return slot;
  }

  remove(slot: number): void {
    const session = this.session[slot] as number;
    if (this.sessions.isIndexed[session] === 1) {
      this.bySequence.remove(this.sequenceHash(slot), slot);
    }
    this.unlink(slot, session);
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
    if (count > 0) this.usage.addSessionResults(owner, -count);
    return count;
  }

  protected override relink(from: number, to: number): void {
    const session = this.session[to] as number;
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
  private setBlob(slot: number, blob: number): void {
    this.blob[slot] = blob;
    this.addUnits(slot, this.store.lengthOf(blob) >> RESULT_UNIT_SHIFT);
  }

  private addUnits(slot: number, units: number): void {
    this.usage.addSessionResults(this.principal[slot] as number, units);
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
    this.previousInSession[slot] = NONE;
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

  /** Adds a record of a snapshot to a session, and takes over its blob. */
  restore(session: number, { numbers, words, state }: StoredResult): number {
    const { lastOrdinal, sessions } = this;
    const slot = this.createSequence(session, numbers[Field.Sequence]!, numbers[Field.Principal]!);
    this.lastOrdinal = lastOrdinal;
    this.ordinal[slot] = numbers[Field.Ordinal]!;
    this.state[slot] = state;
    if (state === ResultState.Final) sessions.finals[session] = sessions.finals[session]! + 1;
    this.digest0[slot] = words[Word.Parameters]!;
    this.digest1[slot] = words[Word.Parameters + 1]!;
    this.anyParameters[slot] = numbers[Field.AnyParameters]!;
    this.code[slot] = numbers[Field.Code]!;
    this.kind[slot] = numbers[Field.Kind]!;
    this.cause[slot] = numbers[Field.Cause]!;
    this.entryTime[slot] = numbers[Field.EntryTime]!;
    for (let at = 0; at < 8; at += 1) this.words[slot * 8 + at] = words[at]!;
    this.token[slot] = numbers[Field.Token]!;
    this.revision[slot] = numbers[Field.Revision]!;
    this.deadline[slot] = numbers[Field.Deadline]!;
    this.ttlMs[slot] = numbers[Field.TtlMs]!;
    this.holderSince[slot] = numbers[Field.HolderSince]!;
    this.holderPrincipal[slot] = numbers[Field.HolderPrincipal]!;
    if (numbers[Field.Blob] !== 0) this.setBlob(slot, numbers[Field.Blob]!);
    return slot;
  }

  load(slot: number): StoredResult {
    const { numbers, words } = this.loaded;
    numbers[Field.State] = this.state[slot]!;
    numbers[Field.Principal] = this.principal[slot]!;
    numbers[Field.Session] = this.sessions.number[this.session[slot]!]!;
    numbers[Field.Sequence] = this.sequence[slot]!;
    numbers[Field.Ordinal] = this.ordinal[slot]!;
    numbers[Field.NotAfter] = numbers[Field.HashSlot] = numbers[Field.Retention] = -1;
    words[Word.Parameters] = this.digest0[slot]!;
    words[Word.Parameters + 1] = this.digest1[slot]!;
    numbers[Field.AnyParameters] = this.anyParameters[slot]!;
    numbers[Field.Code] = this.code[slot]!;
    numbers[Field.Kind] = this.kind[slot]!;
    numbers[Field.Cause] = this.cause[slot]!;
    numbers[Field.EntryTime] = this.entryTime[slot]!;
    for (let at = 0; at < 8; at += 1) words[at] = this.words[slot * 8 + at]!;
    numbers[Field.Token] = this.token[slot]!;
    numbers[Field.Revision] = this.revision[slot]!;
    numbers[Field.Deadline] = this.deadline[slot]!;
    numbers[Field.TtlMs] = this.ttlMs[slot]!;
    numbers[Field.HolderSince] = this.holderSince[slot]!;
    numbers[Field.HolderPrincipal] = this.holderPrincipal[slot]!;
    numbers[Field.Blob] = this.blob[slot]!;
    return this.loaded;
  }

  override hashRecord(slot: number, hash: RecordHash): void {
    this.load(slot).hashInto(hash, this.isHashedWhole);
  }
}
