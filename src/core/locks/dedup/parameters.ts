/**
 * The digest of a command's fields, which tells whether a repeated request id is a retry (I6).
 *
 * Digests are stored with results, so the layout for the fields of feature levels 1 to 3 is fixed.
 * Any other field of the schema is appended when it is present. The deadline, the trace id, the
 * acknowledgements and the request id itself do not count.
 */
import type { RecordHash } from '../../../collections/digest.js';
import { COMMAND_ROWS, CommandKind, commandRow } from '../../../schema/commands.js';
import type { CommandRow } from '../../../schema/define.js';
import { isPresent, RequestKind } from '../../../schema/flat-fields.js';
import { type FieldLayout, layoutOf } from '../../../schema/layouts.js';
import type { Command } from '../command.js';
import type { MachineState } from '../machine-state.js';

const TAG_PARAMETERS = 7;

/** Bits above the command number that say which fields are there. */
const HAS_LEASE = 1 << 8;
const HAS_NAME = 1 << 9;
const HAS_OWNER = 1 << 10;
const HAS_METADATA = 1 << 11;
const HAS_TARGET = 1 << 12;
const HAS_TARGET_SEQUENCE = 1 << 13;
const HAS_TTL = 1 << 14;
const HAS_WAIT = 1 << 15;
const HAS_SESSION = 1 << 16;
const HAS_RARE = 1 << 17;

/** The fields that the fixed layout covers: for every command, and for admin commands only. */
const FIXED = new Set([
  ...['lease', 'name', 'prefix', 'ttl_ms', 'wait_ms', 'owner', 'metadata', 'target', 'mode'],
  ...['permits', 'capacity', 'expected_revision', 'not_after', 'lock_delay_ms', 'hold_ms_max'],
  // Not hashed: a request that was refused without one of these is sent again with it.
  ...['accepts_hold_max', 'checked_epoch', 'lock_name', 'within'],
]);
const FIXED_FOR_ADMIN = new Set(['actor', 'reason', 'guard', 'token', 'mark', 'refusals']);

function appendedFields({ number, isAdmin }: CommandRow): FieldLayout[] {
  return (layoutOf(number)?.fields ?? []).filter(
    ({ field: { name } }) => !FIXED.has(name) && !(isAdmin && FIXED_FOR_ADMIN.has(name)),
  );
}

const APPENDED: (readonly FieldLayout[])[] = [];
for (const row of COMMAND_ROWS) APPENDED[row.number] = appendedFields(row);

/**
 * Leaves the digest in state.parameters0 and state.parameters1. A sequence is looked up in its own
 * session, so only a free-form request has its session among the parameters.
 */
export function digestParameters(state: MachineState, command: Command): void {
  const { hash } = state;
  const fields = basicFields(command) | (command.hasTerms ? optionFields(command) : 0);
  hash.beginWith(TAG_PARAMETERS, command.kind | fields);
  if ((fields & HAS_SESSION) !== 0) {
    hash.id(command.session0, command.session1, command.session2, command.session3);
  }
  if (command.hasLease) hash.id(command.lease0, command.lease1, command.lease2, command.lease3);
  if (command.hasTarget)
    hash.id(command.target0, command.target1, command.target2, command.target3);
  if ((fields & HAS_NAME) !== 0) hash.bytes(command.bytes, command.nameOffset, command.nameBytes);
  if ((fields & HAS_TTL) !== 0) hash.number(command.ttlMs);
  if ((fields & HAS_WAIT) !== 0) hash.number(command.waitMs);
  if (command.hasTerms) digestOptions(hash, command, fields);
  hash.finish();
  state.parameters0 = hash.h0 | 0;
  state.parameters1 = hash.h1 | 0;
}

/**
 * The same digest for an ordinary acquire whose TTL and wait are below 2^32. It stays in `hash`.
 */
export function digestOrdinary(hash: RecordHash, command: Command): void {
  const { ttlMs, waitMs } = command;
  const times = (ttlMs >= 0 ? HAS_TTL : 0) | (waitMs >= 0 ? HAS_WAIT : 0);
  hash.beginWith(TAG_PARAMETERS, CommandKind.Acquire | HAS_NAME | times);
  hash.bytes(command.bytes, command.nameOffset, command.nameBytes);
  if (ttlMs >= 0) hash.words(ttlMs | 0, 0);
  if (waitMs >= 0) hash.words(waitMs | 0, 0);
  hash.finish();
}

function digestOptions(hash: RecordHash, command: Command, fields: number): void {
  const { bytes } = command;
  digestRange(hash, bytes, command.ownerOffset, command.ownerBytes);
  digestRange(hash, bytes, command.actorOffset, command.actorBytes);
  digestRange(hash, bytes, command.metadataOffset, command.metadataBytes);
  digestRange(hash, bytes, command.reasonOffset, command.reasonBytes);
  digestRange(hash, bytes, command.guardOffset, command.guardBytes);
  digestRange(hash, bytes, command.targetOffset, command.targetBytes);
  if ((fields & HAS_TARGET_SEQUENCE) !== 0) hash.number(command.targetSequence);
  if ((fields & HAS_RARE) !== 0) digestRare(hash, command);
  if (commandRow(command.kind)?.isAdmin) digestAdmin(hash, command);
  const appended = APPENDED[command.kind] as readonly FieldLayout[];
  for (let at = 0; at < appended.length; at += 1) {
    digestAppended(hash, command, appended[at] as FieldLayout);
  }
}

function digestRange(hash: RecordHash, bytes: Uint8Array, offset: number, length: number): void {
  if (offset >= 0) hash.bytes(bytes, offset, length);
}

function digestAppended(hash: RecordHash, command: Command, layout: FieldLayout): void {
  if (!isPresent(command, layout)) return;
  hash.word(layout.position);
  for (let at = 1; layout.field.type === 'names' && at < command.nameCount; at += 1) {
    hash.bytes(command.bytes, command.nameOffsetAt(at), command.nameBytesAt(at));
  }
  const values = layout.names.map((name) => Number(Reflect.get(command, name)));
  const at = layout.names.indexOf(`${layout.field.key}Offset`);
  const [offset = -1, length = 0] = at < 0 ? [] : values.splice(at, 2);
  digestRange(hash, command.bytes, offset, length);
  for (const value of values) hash.number(value);
}

function basicFields(command: Command): number {
  let fields = 0;
  if (command.hasSession && command.requestKind !== RequestKind.Sequence) fields |= HAS_SESSION;
  if (command.hasLease || command.hasTarget) fields |= HAS_LEASE;
  if (command.nameOffset >= 0) fields |= HAS_NAME;
  if (command.ttlMs >= 0) fields |= HAS_TTL;
  if (command.waitMs >= 0) fields |= HAS_WAIT;
  return fields;
}

function optionFields(command: Command): number {
  let fields = 0;
  if (command.ownerOffset >= 0 || command.actorOffset >= 0) fields |= HAS_OWNER;
  if (Math.max(command.metadataOffset, command.reasonOffset, command.guardOffset) >= 0)
    fields |= HAS_METADATA;
  if (command.targetOffset >= 0) fields |= HAS_TARGET;
  if (command.targetSequence >= 0) fields |= HAS_TARGET_SEQUENCE;
  if (hasRareFields(command)) fields |= HAS_RARE;
  return fields;
}

/** Only an acquire's `not_after` is compared. A retried configuration change has a new one. */
function comparedNotAfter({ kind, notAfter }: Command): number {
  return kind === CommandKind.Acquire ? notAfter : -1;
}

function hasRareFields(command: Command): boolean {
  return (
    command.mode >= 0 ||
    command.permits >= 0 ||
    command.capacity >= 0 ||
    command.expectedRevision >= 0 ||
    comparedNotAfter(command) >= 0 ||
    command.lockDelayMs >= 0 ||
    command.holdMsMax >= 0
  );
}

/** All or none: each is -1 when it is absent. */
function digestRare(hash: RecordHash, command: Command): void {
  hash.number(command.mode);
  hash.number(command.permits);
  hash.number(command.capacity);
  hash.number(command.expectedRevision);
  hash.number(comparedNotAfter(command));
  hash.number(command.lockDelayMs);
  hash.number(command.holdMsMax);
}

function digestAdmin(hash: RecordHash, command: Command): void {
  hash.number(command.token);
  hash.number(command.mark);
  hash.number(command.refusals);
  hash.word(command.isPrefix ? 1 : 0);
}
