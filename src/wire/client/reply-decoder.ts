/**
 * Decodes a node's frames into reply objects: [correlation, code, cluster_time|nil, replay, field,
 * ...]. The fields are listed in docs/reference/commands.md.
 */
import { ID_BYTES, NESTING_DEPTH_MAX } from '../../limits.js';
import { ERROR_CODE_MIN } from '../../schema/errors.js';
import {
  arrayAt,
  arrayHeaderBytes,
  booleanAt,
  idAt,
  integerBytes,
  NIL,
  skipAt,
  unsignedAt,
} from '../msgpack/reader.js';
import { unpackValue } from '../msgpack/values.js';
import { frameItemsAt } from './frame.js';

/**
 * One reply, or with correlation 0 a notice to the whole connection. It is a class because V8 would
 * allocate a literal in the old generation once the replies of a large frame have survived.
 */
export class Reply {
  constructor(
    readonly correlation: number,
    readonly code: number,
    /** Cluster time of the entry, ms; -1 when no entry was involved. */
    readonly clusterTimeMs: number,
    /** True if this is the stored result of an earlier attempt. */
    readonly isReplay: boolean,
    /** The fields after the head; in a rejection, those after the retry delay. */
    readonly fields: readonly unknown[],
    /** Rejections: the node's message, or empty. */
    readonly message: string,
    /** Rejections: the retry delay in ms; -1 for none. */
    readonly retryAfterMs: number,
  ) {}
}

/**
 * Decodes the frame body `start` … `end`, copying binary values. Returns null if it is not a valid
 * version 1 frame; the connection must then be closed.
 */
export function decodeReplies(bytes: Uint8Array, start: number, end: number): Reply[] | null {
  const first = frameItemsAt(bytes, start, end);
  if (first < 0) return null;
  const reader = new ReplyReader(bytes, first, end);
  const replies: Reply[] = [];
  for (let left = arrayAt(bytes, start, end) - 2; left > 0; left -= 1) {
    const reply = reader.reply();
    if (reply === null) return null;
    replies.push(reply);
  }
  return reader.at === end ? replies : null;
}

const HEAD_ELEMENTS = 4;
/** The frame and the reply take two levels of nesting. */
const FIELD_DEPTH_MAX = NESTING_DEPTH_MAX - 2;

/** Reads integers and ids in place, and leaves other values to msgpackr. */
class ReplyReader {
  constructor(
    private readonly bytes: Uint8Array,
    public at: number,
    private readonly end: number,
  ) {}

  /** Null if the next item is no valid reply. */
  reply(): Reply | null {
    const count = arrayAt(this.bytes, this.at, this.end);
    if (count < HEAD_ELEMENTS) return null;
    this.at += arrayHeaderBytes(this.bytes[this.at]!);
    const correlation = this.integer();
    const code = this.integer();
    const clusterTimeMs = this.integer();
    const replay = booleanAt(this.bytes, this.at, this.end);
    if (correlation < 0 || code < 0 || clusterTimeMs < NIL || replay < 0) return null;
    this.at += 1;
    let fields: unknown[] = new Array(count - HEAD_ELEMENTS);
    for (let index = 0; index < fields.length; index += 1) {
      const value = this.value();
      if (value === undefined) return null;
      fields[index] = value;
    }
    let message: unknown = '';
    let retryAfterMs = NIL;
    if (code >= ERROR_CODE_MIN) {
      const delay = fields[1] ?? null;
      if (delay !== null && !isCount(delay)) return null;
      message = fields[0] ?? '';
      retryAfterMs = delay ?? NIL;
      fields = fields.slice(2);
    }
    if (typeof message !== 'string') return null;
    return new Reply(correlation, code, clusterTimeMs, replay === 1, fields, message, retryAfterMs);
  }

  /** Returns NIL or INVALID as unsignedAt does. It does not move past an invalid value. */
  private integer(): number {
    const value = unsignedAt(this.bytes, this.at, this.end);
    if (value >= NIL) this.at += integerBytes(this.bytes[this.at]!);
    return value;
  }

  /** Undefined if the bytes are no value. */
  private value(): unknown {
    const { bytes, at, end } = this;
    const integer = this.integer();
    if (integer >= NIL) return integer === NIL ? null : integer;
    const offset = idAt(bytes, at, end);
    if (offset < 0) {
      this.at = skipAt(bytes, at, end, FIELD_DEPTH_MAX);
      return this.at < 0 ? undefined : unpackValue(bytes, at, this.at);
    }
    this.at = offset + ID_BYTES;
    // The slice() of Node's subclass does not copy.
    return Uint8Array.prototype.slice.call(bytes, offset, this.at);
  }
}

function isCount(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
}
