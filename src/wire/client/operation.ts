/**
 * Decodes a logged operation into a reused Command, in place, and checks its form.
 *
 * The same code runs at admission and at apply, and it consults no state, so an operation that was
 * admitted decodes alike on every node.
 */
import type { Command } from '../../core/locks/command.js';
import { OPERATION_BYTES_MAX, REQUEST_ID_BYTES_MAX } from '../../limits.js';
import { CommandKind, Commands } from '../../schema/commands.js';
import type { CommandRow } from '../../schema/define.js';
import { Fault, faultOf } from '../../schema/faults.js';
import { HEAD_ROWS } from '../../schema/fields.js';
import { RequestKind } from '../../schema/flat-fields.js';
import { layoutOf } from '../../schema/layouts.js';
import {
  arrayAt,
  arrayHeaderBytes,
  idAt,
  integerBytes,
  NIL,
  rangeAt,
  rangeHeaderBytes,
  unsignedAt,
  wordAt,
} from '../msgpack/reader.js';
import { decodeAcknowledged, FAULT_ACKNOWLEDGED } from './acknowledged.js';
import { checkFields, decodeFields } from './field-decoder.js';
import { basicFieldsOf } from './ordinary-operation.js';

const HEAD_FIELDS = HEAD_ROWS.length;
const ACQUIRE_FIELDS_KNOWN_TO_ALL = 12;
const ACCEPTS_HOLD_MAX =
  1 << Commands.Acquire.fields.findIndex(({ key }) => key === 'acceptsHoldMax');
const FAULT_REQUEST = faultOf('request');
const FAULT_SESSION = faultOf('session');
const FAULT_TRACE = faultOf('trace');

/**
 * Decodes the operation at `start` … `end` into `command`, whose ranges then point into `bytes`.
 * The caller sets the principal afterwards. After a fault the command must not be used.
 *
 * @returns Fault.None, or a fault for faultCode and faultField
 */
export function decodeOperation(
  bytes: Uint8Array,
  start: number,
  end: number,
  command: Command,
): number {
  command.reset();
  command.bytes = bytes;
  if (end - start > OPERATION_BYTES_MAX) return Fault.Size;
  const count = arrayAt(bytes, start, end);
  if (count < 1) return Fault.Operation;
  let at = start + arrayHeaderBytes(bytes[start]!);
  const layout = layoutOf(unsignedAt(bytes, at, end));
  if (layout === undefined || !layout.row.isLogged) return faultOf('command');
  const fieldCount = Math.max(0, count - HEAD_FIELDS);
  if (fieldCount > layout.fields.length) return Fault.Fields;
  command.kind = layout.row.number;
  command.fields = layout.fields;
  command.fieldCount = fieldCount;
  at = decodeHead(bytes, at + integerBytes(bytes[at]!), end, count, command);
  if (at < 0) return -at;
  at = decodeFields(bytes, at, end, fieldCount, layout, command);
  if (at < 0) return -at;
  if (at !== end) return Fault.Operation;
  command.hasOptions = hasOptions(command);
  command.hasTerms = command.hasOptions && !acceptsOnly(command);
  if (command.prefixOffset >= 0 && command.nameOffset < 0) command.isPrefix = true;
  const fault = checkHead(layout.row, command) || checkFields(layout, fieldCount, command);
  if (command.isPrefix) {
    command.nameOffset = command.prefixOffset;
    command.nameBytes = command.prefixBytes;
  }
  return fault === Fault.None && hasZeroSecret(command) ? faultOf('secret') : fault;
}

/** Older clients write a nil for each option that they know. A later nil needs a feature level. */
function hasOptions({ kind, fieldCount, filled }: Command): boolean {
  const basic = basicFieldsOf(kind);
  if (kind !== CommandKind.Acquire) return fieldCount > basic;
  return fieldCount > ACQUIRE_FIELDS_KNOWN_TO_ALL || filled >>> basic !== 0;
}

function acceptsOnly({ kind, filled }: Command): boolean {
  return kind === CommandKind.Acquire && (filled & ~ACCEPTS_HOLD_MAX) >>> basicFieldsOf(kind) === 0;
}

/** A secret is 128 random bits, so all zeros is a mistake. */
function hasZeroSecret({ hasSecret, secret0, secret1, secret2, secret3 }: Command): boolean {
  return hasSecret && (secret0 | secret1 | secret2 | secret3) === 0;
}

function checkHead({ request, session }: CommandRow, command: Command): number {
  const { requestKind, hasSession } = command;
  const isSequence = requestKind === RequestKind.Sequence;
  if (isSequence && !hasSession) return FAULT_SESSION;
  const isAcknowledge = command.kind === CommandKind.Acknowledge;
  if (command.cumulativeAck < 0 ? isAcknowledge : !isSequence && !isAcknowledge) {
    return FAULT_ACKNOWLEDGED;
  }
  if (session === (hasSession ? 'forbidden' : 'needed')) return FAULT_SESSION;
  if (request === 'free' && requestKind !== RequestKind.Free) return FAULT_REQUEST;
  return request === 'needed' && requestKind === RequestKind.None ? FAULT_REQUEST : Fault.None;
}

/* The functions below return the position after what they read, or a negated fault. */

function decodeHead(
  bytes: Uint8Array,
  from: number,
  end: number,
  count: number,
  command: Command,
): number {
  let at = from;
  if (count > 1) {
    at = decodeRequest(bytes, at, end, command);
    if (at < 0) return at;
  }
  if (count > 2) {
    const offset = idAt(bytes, at, end);
    if (offset < NIL) return -FAULT_SESSION;
    if (offset >= 0) setSession(bytes, offset, command);
    at = offset < 0 ? at + 1 : offset + 16;
  }
  if (count > 3) {
    at = decodeAcknowledged(bytes, at, end, command);
    if (at < 0) return at;
  }
  if (count > 4) {
    const offset = idAt(bytes, at, end);
    if (offset < NIL) return -FAULT_TRACE;
    command.traceOffset = offset;
    at = offset < 0 ? at + 1 : offset + 16;
  }
  return at;
}

function setSession(bytes: Uint8Array, offset: number, command: Command): void {
  command.hasSession = true;
  command.session0 = wordAt(bytes, offset);
  command.session1 = wordAt(bytes, offset + 4);
  command.session2 = wordAt(bytes, offset + 8);
  command.session3 = wordAt(bytes, offset + 12);
}

/** nil, a sequence, or a free-form id of 1 to REQUEST_ID_BYTES_MAX bytes. */
function decodeRequest(bytes: Uint8Array, at: number, end: number, command: Command): number {
  const sequence = unsignedAt(bytes, at, end);
  if (sequence === NIL) return at + 1;
  if (sequence >= 0) {
    if (sequence === 0) return -FAULT_REQUEST;
    command.requestKind = RequestKind.Sequence;
    command.sequence = sequence;
    return at + integerBytes(bytes[at]!);
  }
  const length = rangeAt(bytes, at, end);
  if (length < 1 || length > REQUEST_ID_BYTES_MAX) return -FAULT_REQUEST;
  command.requestKind = RequestKind.Free;
  command.requestOffset = at + rangeHeaderBytes(bytes[at]!);
  command.requestBytes = length;
  return command.requestOffset + length;
}
