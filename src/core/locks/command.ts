/**
 * One decoded operation of the log, in a record that is reused so that decoding allocates nothing.
 */
import { Viewer } from '../../collections/viewer.js';
import { ACKNOWLEDGED_SINGLES_MAX } from '../../limits.js';
import type { LoggedCommands } from '../../schema/commands.js';
import {
  defineProperties,
  type FieldOf,
  type FlatFields,
  RequestKind,
  setAbsent,
} from '../../schema/flat-fields.js';
import { allFields, type FieldLayout } from '../../schema/layouts.js';

/** The version of an operation's encoding in a log entry. */
export const OPERATION_VERSION = 1;

/** The principal of the cluster itself. */
export const PRINCIPAL_CLUSTER = 0;
/** The principal of every client, as long as there is no authentication. */
export const PRINCIPAL_BUILT_IN = 1;

const NO_BYTES = new Uint8Array(0);
const NO_FIELDS: readonly FieldLayout[] = [];
const ALL_FIELDS = allFields(true);

/**
 * The head of an operation. The properties of its fields come from the schema
 * (schema/flat-fields.ts).
 */
class CommandRecord {
  /** True if the fast path may take it. wire/client/ordinary-operation.ts has the conditions. */
  isOrdinary = false;
  /**
   * False for an acquire or a release that has only its basic fields, so no option needs a look.
   */
  hasOptions = true;
  /**
   * False if the command has no option other than `accepts_hold_max`. The Python and Go clients
   * always send that option, but it matters only under a policy.
   */
  hasTerms = true;
  kind = 0;
  principal = 0;
  /** Ranges point into these bytes, which are valid until `apply` returns. */
  bytes: Uint8Array = NO_BYTES;
  /** The range of a logged operation in its entry. */
  start = 0;
  end = 0;

  requestKind: RequestKind = RequestKind.None;
  /** From 1 to 2^53 - 1 when requestKind is Sequence. */
  sequence = -1;
  /** The free-form id when requestKind is Free. */
  requestOffset = -1;
  requestBytes = 0;

  hasSession = false;
  session0 = 0;
  session1 = 0;
  session2 = 0;
  session3 = 0;

  /** Cumulative acknowledgement: every sequence up to this one; -1 for none. */
  cumulativeAck = -1;
  /** The first acknowledgedCount elements are single sequences above the cumulative ack. */
  readonly acknowledged = new Float64Array(ACKNOWLEDGED_SINGLES_MAX);
  acknowledgedCount = 0;
  traceOffset = -1;

  // The properties of the fast path are declared here, so that V8 stores them inside the object.
  nameOffset = -1;
  nameBytes = 0;
  ttlMs = -1;
  waitMs = -1;
  hasLease = false;
  lease0 = 0;
  lease1 = 0;
  lease2 = 0;
  lease3 = 0;

  /** True when the command has a prefix. It is then also in the properties of the name. */
  isPrefix = false;
  /**
   * The elements of an array field: places for KeepWaits, (setting, value) pairs for Settings, and
   * (offset, length) pairs for the further names of an acquire.
   */
  numbers: Float64Array = new Float64Array(0);
  numbersCount = 0;

  /** The number of elements after the head, nils included. */
  fieldCount = 0;
  /** What the general decoder has filled: bit i stands for fields[i]. */
  fields = NO_FIELDS;
  filled = 0;

  /** @param viewer keeps the decoder's DataView from one operation to the next */
  constructor(readonly viewer = new Viewer()) {
    defineProperties(this, ALL_FIELDS);
  }

  /** The number of names of an acquire. */
  get nameCount(): number {
    return 1 + (this.numbersCount >> 1);
  }

  nameOffsetAt(at: number): number {
    return at === 0 ? this.nameOffset : (this.numbers[2 * at - 2] as number);
  }

  nameBytesAt(at: number): number {
    return at === 0 ? this.nameBytes : (this.numbers[2 * at - 1] as number);
  }

  /** Sets everything that a decoder has filled to absent. */
  reset(): void {
    for (let at = 0, left = this.filled; left !== 0; at += 1, left >>>= 1) {
      const layout = this.fields[at] as FieldLayout;
      // The lease is reset below, which is faster.
      if ((left & 1) !== 0 && layout.field.key !== 'lease') setAbsent(this, layout);
    }
    this.fields = NO_FIELDS;
    this.filled = 0;
    this.fieldCount = 0;
    this.isOrdinary = false;
    this.hasOptions = this.hasTerms = true;
    this.kind = 0;
    this.principal = 0;
    this.bytes = NO_BYTES;
    this.requestOffset = -1;
    this.requestBytes = 0;
    this.isPrefix = false;
    this.resetOrdinaryFields();
  }

  /** Like `reset`, for an ordinary operation in `bytes`. It does less after another such one. */
  beginOrdinary(bytes: Uint8Array, kind: number, fieldCount: number): void {
    if (!this.isOrdinary || this.bytes !== bytes) {
      this.reset();
      this.bytes = bytes;
      this.hasOptions = this.hasTerms = false;
      this.isOrdinary = true;
    } else if (kind !== this.kind || fieldCount !== this.fieldCount) this.resetOrdinaryFields();
    // Operations of one kind and length overwrite each other's fields, except for these two.
    this.acknowledgedCount = 0;
    this.traceOffset = -1;
    this.kind = kind;
    this.fieldCount = fieldCount;
  }

  private resetOrdinaryFields(): void {
    this.requestKind = RequestKind.None;
    this.sequence = -1;
    this.hasSession = false;
    this.session0 = this.session1 = this.session2 = this.session3 = 0;
    this.cumulativeAck = -1;
    this.acknowledgedCount = 0;
    this.traceOffset = -1;
    this.nameOffset = -1;
    this.nameBytes = 0;
    this.ttlMs = -1;
    this.waitMs = -1;
    this.hasLease = false;
    this.lease0 = this.lease1 = this.lease2 = this.lease3 = 0;
  }
}

export type Command = CommandRecord & FlatFields<FieldOf<LoggedCommands>>;
export const Command = CommandRecord as new (viewer?: Viewer) => Command;
