/**
 * One stored result, as both tables of results hand it out. A request id has one record: pending
 * while its wait is queued, then its stable result (I6).
 */
import { assert } from '../../../collections/assert.js';
import type { ByteStore } from '../../../collections/byte-store.js';
import type { RecordHash } from '../../../collections/digest.js';
import { REQUEST_ID_BYTES_MAX } from '../../../limits.js';
import type { Outcome } from '../outcome.js';

const TAG_RESULT = 5;

export const ResultState = {
  /** The request's wait is queued. Its ticket is in `Revision`. */
  Pending: 0,
  Final: 1,
  /** Sequence only: acknowledged above the floor; the result itself is dropped. */
  Acknowledged: 2,
} as const;

/** The positions in `StoredResult.numbers`. The order is that of packed-result.ts. */
export const Field = {
  Token: 0,
  TtlMs: 1,
  EntryTime: 2,
  Deadline: 3,
  Revision: 4,
  Code: 5,
  Kind: 6,
  Cause: 7,
  HolderSince: 8,
  HolderPrincipal: 9,
  /** A byte handle, or 0. */
  Blob: 10,
  NotAfter: 11,
  /** With `NotAfter`, from feature level 10: the hash slot of all its names; otherwise -1. */
  HashSlot: 12,
  /** 1 if it was cancelled before it arrived, so that the digest of its parameters is ignored. */
  AnyParameters: 13,
  State: 14,
  Principal: 15,
  /** Rises with each record: breaks ties of retention. */
  Ordinal: 16,
  /** Cluster time in ms at which the record is forgotten, -1 while it has no such time. */
  Retention: 17,
  /** The number of its session, or -1 for a free-form id. */
  Session: 18,
  Sequence: 19,
} as const;
const FIELDS = 20;

/** The positions in `StoredResult.words`: four words each, and two of the parameters' digest. */
export const Word = { Id: 0, Secret: 4, Parameters: 8 } as const;
export const WORDS = 10;

/** A table reuses this object for each result that it loads, so read it before the next call. */
export class StoredResult {
  /** Whole numbers from -1 on. They are in an array so that V8 need not box them. */
  readonly numbers = new Float64Array(FIELDS);
  readonly words = new Int32Array(WORDS);
  /** The free-form id is the first `idBytes` of these. */
  readonly id = new Uint8Array(REQUEST_ID_BYTES_MAX);
  idBytes = 0;

  constructor(private readonly store: ByteStore) {}

  get state(): number {
    return this.numbers[Field.State]!;
  }

  get isFree(): boolean {
    return this.numbers[Field.Session] === -1;
  }

  /** Makes this a pending record of a free-form id, without parameters, an ordinal or an answer. */
  begin(principal: number, source: Uint8Array, offset: number, idBytes: number): this {
    const { numbers } = this;
    numbers.fill(0);
    this.words.fill(0);
    numbers[Field.Principal] = principal;
    numbers[Field.NotAfter] = numbers[Field.HashSlot] = -1;
    numbers[Field.Retention] = numbers[Field.Session] = -1;
    assert(idBytes <= REQUEST_ID_BYTES_MAX, 'store the result of a valid id');
    for (let at = 0; at < idBytes; at += 1) this.id[at] = source[offset + at]!;
    this.idBytes = idBytes;
    return this;
  }

  hasParameters(digest0: number, digest1: number): boolean {
    return this.words[Word.Parameters] === digest0 && this.words[Word.Parameters + 1] === digest1;
  }

  /** Copies `outcome` into a record that has no blob. The caller owns the new blob, if any. */
  setAnswer(outcome: Outcome): void {
    const { numbers, words } = this;
    numbers[Field.Code] = outcome.code;
    numbers[Field.Kind] = outcome.kind;
    numbers[Field.Cause] = outcome.cause & 0xff;
    numbers[Field.EntryTime] = outcome.entryTime;
    words[0] = outcome.id0;
    words[1] = outcome.id1;
    words[2] = outcome.id2;
    words[3] = outcome.id3;
    words[4] = outcome.secret0;
    words[5] = outcome.secret1;
    words[6] = outcome.secret2;
    words[7] = outcome.secret3;
    numbers[Field.Token] = outcome.token;
    numbers[Field.Revision] = outcome.revision;
    numbers[Field.Deadline] = outcome.deadline;
    numbers[Field.TtlMs] = outcome.ttlMs;
    numbers[Field.HolderSince] = outcome.holderSince;
    numbers[Field.HolderPrincipal] = outcome.holderPrincipal >>> 0;
    const { blob } = outcome;
    numbers[Field.Blob] = blob.length > 0 ? this.store.store(blob, 0, blob.length) : 0;
  }

  /** Fills `outcome` with the stored answer, but leaves `outcome.replay` unchanged. */
  readAnswer(outcome: Outcome): void {
    const { numbers, words } = this;
    outcome.code = numbers[Field.Code]! | 0;
    outcome.kind = numbers[Field.Kind]! | 0;
    outcome.cause = numbers[Field.Cause]! | 0;
    outcome.entryTime = numbers[Field.EntryTime]!;
    outcome.secret0 = words[4]!;
    outcome.secret1 = words[5]!;
    outcome.secret2 = words[6]!;
    outcome.secret3 = words[7]!;
    this.readGrant(outcome);
    const blob = numbers[Field.Blob]!;
    if (blob !== 0) outcome.blob = this.store.copyOf(blob);
  }

  /** Fills the fields of `outcome` that describe a grant. */
  readGrant(outcome: Outcome): void {
    const { numbers, words } = this;
    outcome.id0 = words[0]!;
    outcome.id1 = words[1]!;
    outcome.id2 = words[2]!;
    outcome.id3 = words[3]!;
    outcome.token = numbers[Field.Token]!;
    outcome.revision = numbers[Field.Revision]!;
    outcome.deadline = numbers[Field.Deadline]!;
    outcome.ttlMs = numbers[Field.TtlMs]!;
    outcome.holderSince = numbers[Field.HolderSince]!;
    outcome.holderPrincipal = numbers[Field.HolderPrincipal]! >>> 0;
  }

  /** `isWhole` is false at the early feature levels, whose hashes omit some fields. */
  hashInto(hash: RecordHash, isWhole: boolean): void {
    const { numbers, words } = this;
    hash.begin(TAG_RESULT);
    hash.word(numbers[Field.State]! | 0);
    hash.word(numbers[Field.Principal]! | 0);
    hash.numberAt(numbers, Field.Session);
    hash.numberAt(numbers, Field.Sequence);
    if (this.isFree) hash.bytes(this.id, 0, this.idBytes);
    else hash.number(-1);
    hash.words(words[Word.Parameters]!, words[Word.Parameters + 1]!);
    hash.word(numbers[Field.AnyParameters]! | 0);
    hash.numberAt(numbers, Field.NotAfter);
    if (numbers[Field.HashSlot] !== -1) hash.word(numbers[Field.HashSlot]! | 0);
    if (this.state !== ResultState.Acknowledged) this.hashAnswer(hash);
    if (!isWhole) return;
    hash.numberAt(numbers, Field.Ordinal);
    hash.numberAt(numbers, Field.Retention);
  }

  private hashAnswer(hash: RecordHash): void {
    const { numbers, words, store } = this;
    hash.word(numbers[Field.Code]! | 0);
    hash.word(numbers[Field.Kind]! | 0);
    hash.word(numbers[Field.Cause]! | 0);
    hash.numberAt(numbers, Field.EntryTime);
    for (let at = 0; at < Word.Parameters; at += 2) hash.words(words[at]!, words[at + 1]!);
    hash.numberAt(numbers, Field.Token);
    hash.numberAt(numbers, Field.Revision);
    hash.numberAt(numbers, Field.Deadline);
    hash.numberAt(numbers, Field.TtlMs);
    hash.numberAt(numbers, Field.HolderSince);
    hash.word(numbers[Field.HolderPrincipal]! | 0);
    const blob = numbers[Field.Blob]!;
    if (blob === 0) hash.number(-1);
    else hash.bytes(store.pageOf(blob), store.offsetOf(blob), store.lengthOf(blob));
  }
}

/** The part of both result tables that request deduplication uses. */
export interface ResultSource {
  /** The record in a slot. The table reuses it. */
  load(slot: number): StoredResult;
}
