/**
 * Reads typed fields from replies, and turns rejections into errors. A field of the wrong type
 * fails the call with BAD_REQUEST `reply`.
 */

import { isBytes } from '../../collections/bytes.js';
import type { CamelCase, CommandRow, FieldRow } from '../../schema/define.js';
import { leaseEndName } from '../../schema/events.js';
import { HOLDER } from '../../schema/fields.js';
import { ErrorReason } from '../../schema/reasons.js';
import { errorReasonOf } from '../../views/error-reason.js';
import { printableJson } from '../../views/shell-quote.js';
import type { Member } from '../../wire/client/handshake.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import {
  type CycleStep,
  ErrorCode,
  type ErrorDetails,
  type Holder,
  HoldfastError,
  type LeaseEnd,
} from '../errors.js';
import { optionOfField } from '../field-options.js';

/** What an acquire, or the cancel of a granted one, answers with. */
export interface Grant {
  readonly leaseId: Uint8Array;
  readonly token: number;
  readonly revision: number;
  readonly deadlineMs: number;
  readonly ttlMs: number;
  /** The lease ends this long after its grant; 0 for never. */
  readonly holdMsMax: number;
  readonly isBestEffort: boolean;
}

/** The error for a reply that no node would send. */
export function malformed(what: string): HoldfastError {
  const message = `read a reply: ${what}`;
  return new HoldfastError(ErrorCode.BadRequest, {
    message,
    outcome: 'unknown',
    details: { field: 'reply' },
  });
}

/** The number at `index`, a safe integer from 0 up. Throws BAD_REQUEST `reply` otherwise. */
export function numberAt(fields: readonly unknown[], index: number): number {
  const value = fields[index];
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  throw malformed(`field ${index} is ${typeof value}, wanted an integer`);
}

/** The bytes at `index`. Throws BAD_REQUEST `reply` otherwise. */
export function bytesAt(fields: readonly unknown[], index: number): Uint8Array {
  const value = fields[index];
  if (isBytes(value)) return value;
  throw malformed(`field ${index} is ${typeof value}, wanted bytes`);
}

/** The string at `index`. Throws BAD_REQUEST `reply` otherwise. */
export function textAt(fields: readonly unknown[], index: number): string {
  const value = fields[index];
  if (typeof value === 'string') return value;
  throw malformed(`field ${index} is ${typeof value}, wanted a string`);
}

/** The array at `index`. Throws BAD_REQUEST `reply` otherwise. */
export function listAt(fields: readonly unknown[], index: number): readonly unknown[] {
  const value: unknown = fields[index];
  if (Array.isArray(value)) return value;
  throw malformed(`field ${index} is ${typeof value}, wanted an array`);
}

const READERS = {
  uint: numberAt,
  id: bytesAt,
  bytes: bytesAt,
  text: textAt,
  array: listAt,
  bool: (fields: readonly unknown[], index: number): boolean => fields[index] === true,
};
type Readers = typeof READERS;

/** The fields of a reply, by their names in camel case. */
export type Named<Fields extends readonly FieldRow[]> = {
  readonly [Field in Fields[number] as CamelCase<Field['name']>]:
    | (Field['type'] extends keyof Readers ? ReturnType<Readers[Field['type']]> : unknown)
    | (Field['isNeeded'] extends true ? never : null);
};

/** Reads `values` from `from` on as the fields of the schema. Throws BAD_REQUEST `reply`. */
export function readFields<Fields extends readonly FieldRow[]>(
  fields: Fields,
  values: readonly unknown[],
  from = 0,
): Named<Fields> {
  const named: Record<string, unknown> = {};
  for (let at = 0; at < fields.length; at += 1) {
    const { key, type, isNeeded } = fields[at] as FieldRow;
    const value = values[from + at] ?? null;
    const read = isNeeded || value !== null ? READERS[type as keyof Readers] : undefined;
    named[key] = read === undefined ? value : read(values, from + at);
  }
  return named as Named<Fields>;
}

/** The fields of a successful reply to `command`. Throws BAD_REQUEST `reply`. */
export function resultOf<Row extends CommandRow>(
  command: Row,
  reply: Reply,
): Named<Row['replyFields']> {
  return readFields(command.replyFields, reply.fields) as Named<Row['replyFields']>;
}

/** Reads the fields of a grant from `from` on. */
export function grantAt(fields: readonly unknown[], from: number): Grant {
  return {
    leaseId: bytesAt(fields, from),
    token: numberAt(fields, from + 1),
    revision: numberAt(fields, from + 2),
    deadlineMs: numberAt(fields, from + 3),
    ttlMs: numberAt(fields, from + 4),
    holdMsMax: fields[from + 5] == null ? 0 : numberAt(fields, from + 5),
    isBestEffort: fields[from + 6] === 1,
  };
}

/** Reads a list of members: node id, address, role each. Throws BAD_REQUEST `reply`. */
export function membersAt(fields: readonly unknown[], index: number): Member[] {
  return listAt(fields, index).map((_, position, all) => {
    const row = listAt(all, position);
    return {
      nodeId: numberAt(row, 0),
      address: textAt(row, 1),
      role: wordAt(row, 2),
    };
  });
}

/** A string, or a number that stands for one. */
function wordAt(fields: readonly unknown[], index: number): string {
  const value = fields[index];
  return typeof value === 'string' ? value : String(numberAt(fields, index));
}

/** Reads the holder of a LOCK_BUSY or CONFLICT; `clusterTimeMs` is that of the answer. */
function busyHolderAt(fields: readonly unknown[], clusterTimeMs: number): Holder {
  const { token, since, deadline, principal, metadata } = readFields(HOLDER, fields);
  return {
    token,
    sinceMs: since,
    deadlineMs: deadline,
    endsInMs: Math.max(0, deadline - Math.max(0, clusterTimeMs)),
    principal,
    metadata: metadata.length === 0 ? null : metadata,
  };
}

function cycleOf(text: string): CycleStep[] {
  const lines = text.split('\n').filter((line) => line !== '');
  return lines.map((line) => {
    const [owner = '', name = ''] = line.split('\t');
    return { owner, name };
  });
}

function detailsOf(code: number, fields: readonly unknown[], clusterTimeMs: number): ErrorDetails {
  switch (code) {
    case ErrorCode.LockBusy: {
      const holder = busyHolderAt(fields, clusterTimeMs);
      if (fields[HOLDER.length] == null) return { holder };
      return { holder, nameIndex: numberAt(fields, HOLDER.length) };
    }
    case ErrorCode.Deadlock: {
      if (fields.length === 0) return {};
      const text = isBytes(fields[0]) ? decodeText(fields[0]) : textAt(fields, 0);
      return { cycle: cycleOf(text), cycleLength: numberAt(fields, 1) };
    }
    case ErrorCode.ModeMismatch:
      if (fields.length === 0) return {};
      return {
        capacity: numberAt(fields, 0),
        ...(fields[1] != null && { nameIndex: numberAt(fields, 1) }),
      };
    case ErrorCode.Conflict:
      return fields.length === 0 ? {} : { holder: busyHolderAt(fields, clusterTimeMs) };
    case ErrorCode.Disabled:
      return fields.length === 0 ? {} : { revision: numberAt(fields, 0) };
    case ErrorCode.StaleLease:
      return {
        leaseEnd: leaseEndName(numberAt(fields, 0)) as LeaseEnd,
        revision: numberAt(fields, 1),
      };
    case ErrorCode.BadRequest:
    case ErrorCode.Limit:
      return fields.length === 0 ? {} : { field: textAt(fields, 0) };
    case ErrorCode.Compacted:
      return fields.length === 0 ? {} : { oldestRevision: numberAt(fields, 0) };
    case ErrorCode.WrongShard: {
      const at = (index: number): number => numberAt(fields, index);
      return { redirect: { shard: at(0), owner: at(1), epoch: at(2), checkedEpoch: at(3) } };
    }
    case ErrorCode.NotLeader:
      return fields.length < 2 ? {} : { leader: textAt(fields, 1) };
    default:
      return {};
  }
}

/** The message for a rejection's details; '' if the error table's message is enough. */
function messageOf(code: number, details: ErrorDetails): string {
  const { field = '', holder } = details;
  if (code === ErrorCode.BadRequest && field !== '') {
    return `the cluster refuses ${optionOfField(field)}: malformed or out of range`;
  }
  if (code === ErrorCode.Limit && field !== '') return `a bound was reached: ${field}`;
  if (code === ErrorCode.Disabled && details.revision !== undefined) {
    return `new acquires are disabled since revision ${details.revision}`;
  }
  if (details.cycle !== undefined) return cycleMessage(details.cycle, details.cycleLength ?? 0);
  if (details.capacity === 0) return 'the lock is in use, and not as a semaphore';
  if (details.capacity) return `the lock is in use as a semaphore of capacity ${details.capacity}`;
  if (holder === undefined) return '';
  const isMeant = code === ErrorCode.Conflict;
  if (holder.token === 0) {
    if (!isMeant && (holder.sinceMs > 0 || holder.principal > 0)) {
      return `a lock delay or minimum hold keeps the lock for another ${holder.endsInMs} ms`;
    }
    if (!isMeant && holder.endsInMs > 0) {
      return `the cluster was restored: nothing is granted for another ${holder.endsInMs} ms`;
    }
    return isMeant ? 'nobody holds the lock' : 'nobody holds the lock, but others wait for it';
  }
  const metadata = holder.metadata === null ? '' : ` by ${quoted(holder.metadata)}`;
  const held = `the lock is held${metadata} with token ${holder.token}`;
  return isMeant ? `another lease is meant: ${held}` : held;
}

function cycleMessage(cycle: readonly CycleStep[], length: number): string {
  const steps = cycle.map(({ owner, name }) =>
    owner === ''
      ? 'an owner of another principal waits'
      : `${printableJson(owner)} waits for ${printableJson(name)}`,
  );
  if (length > cycle.length) steps.push(`${length - cycle.length} more wait`);
  return `waiting would close a cycle of owners: ${steps.join(', ')}`;
}

/** Adds to the LOCK_BUSY of a set which of its `names` is busy. Other errors are unchanged. */
export function withBusyName(error: unknown, names: readonly string[] | undefined): unknown {
  if (names === undefined || !(error instanceof HoldfastError)) return error;
  const { nameIndex = 0 } = error.details;
  const name = names[nameIndex];
  const isOfName = error.number === ErrorCode.LockBusy || error.number === ErrorCode.ModeMismatch;
  if (!isOfName || name === undefined) return error;
  const message = names.length > 1 ? `${name}: ${error.message}` : error.message;
  const details = { ...error.details, name, nameIndex };
  return new HoldfastError(error.number, { message, details, outcome: error.outcome });
}

/** Adds the lock and the time to a WAIT_TIMEOUT. Other errors are unchanged. */
export function withWait(
  error: unknown,
  {
    name,
    names = [name],
  }: { readonly name: string; readonly names?: readonly string[] | undefined },
  waitedMs: number,
): unknown {
  if (!(error instanceof HoldfastError) || error.number !== ErrorCode.WaitTimeout) return error;
  const what = names.length === 1 ? name : `${name} and ${names.length - 1} more`;
  const { details, outcome } = error;
  // What follows a colon explains the error, and is shown as it is. It may name the holder.
  const explanation = error.message.replace(/^[^:]*/, '');
  const message = `the wait for ${what} timed out after ${Math.round(waitedMs)} ms${explanation}`;
  return new HoldfastError(error.number, { message, details, outcome });
}

/** A node's message about a range has the wire's name of the field. */
function withOptionName(message: string, { field, reason }: ErrorDetails): string {
  const isRange = reason === ErrorReason.OutOfRange || reason === ErrorReason.Policy;
  return isRange && field !== undefined ? message.replace(field, optionOfField(field)) : message;
}

function quoted(metadata: Uint8Array): string {
  return printableJson(decodeText(metadata));
}

/**
 * Converts a rejection to an error. `mayHaveEffect` is true if an earlier attempt was lost: a
 * rejection that did not go through the log says nothing about that attempt.
 */
export function errorOf(reply: Reply, mayHaveEffect: boolean): HoldfastError {
  const isNodes = reply.clusterTimeMs < 0;
  const details = detailsOf(reply.code, reply.fields, reply.clusterTimeMs);
  const reason = errorReasonOf(reply);
  if (reason !== undefined) Object.assign(details, { reason });
  const message = withOptionName(reply.message, details) || messageOf(reply.code, details);
  return new HoldfastError(reply.code, {
    details,
    retryAfterMs: reply.retryAfterMs,
    ...(message === '' ? {} : { message }),
    ...(isNodes && mayHaveEffect ? { outcome: 'unknown' } : {}),
  });
}
