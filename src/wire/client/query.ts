/**
 * Decodes the requests that are not written to the log.
 *
 * A query may wait for its read index, so unlike a Command it has copies of its byte fields.
 */
import { AUDIT_ROWS_DEFAULT, LIST_ROWS_DEFAULT, OPERATION_BYTES_MAX } from '../../limits.js';
import { CommandKind } from '../../schema/commands.js';
import { Fault, faultOf } from '../../schema/faults.js';
import { defineProperties } from '../../schema/flat-fields.js';
import { allFields, type FieldLayout, type FlatQuery, layoutOf } from '../../schema/layouts.js';
import { copyOf } from '../msgpack/copy.js';
import { arrayAt, arrayHeaderBytes, integerBytes, unsignedAt } from '../msgpack/reader.js';
import { checkFields, decodeFields } from './field-decoder.js';
import { type InventoryQuery, inventoryQueryOf } from './inventory.js';
import { type MemberQuery, memberQueryOf } from './member-query.js';

const NO_BYTES = new Uint8Array(0);
const NO_NUMBERS: Float64Array = new Float64Array(0);

class QueryRecord {
  /** The CommandKind. */
  command = 0;
  /** True when `name` holds a prefix. */
  isPrefix = false;
  member: MemberQuery | null = null;
  inventory: InventoryQuery | null = null;
  filled = 0;
  numbers = NO_NUMBERS;
  numbersCount = 0;
}

/** The position in `names` of the property with the offset of a field's bytes, or -1. */
function offsetProperty({ field: { type } }: FieldLayout): number {
  if (type === 'request') return 1;
  return type === 'text' || type === 'bytes' ? 0 : -1;
}

// The absent values are on the prototype, so a query has only the properties that its request
// fills.
defineProperties(QueryRecord.prototype, allFields(false));
for (const layout of allFields(false)) {
  if (offsetProperty(layout) >= 0) Reflect.set(QueryRecord.prototype, layout.field.key, NO_BYTES);
}

export type Query = QueryRecord & FlatQuery;
export const Query = QueryRecord as new () => Query;

/** Decodes the operation at `start` … `end` into a new `query`. Returns a fault, or Fault.None. */
export function decodeQuery(bytes: Uint8Array, start: number, end: number, query: Query): number {
  if (end - start > OPERATION_BYTES_MAX) return Fault.Size;
  const count = arrayAt(bytes, start, end) - 1;
  if (count < 0) return Fault.Operation;
  let at = start + arrayHeaderBytes(bytes[start]!);
  const layout = layoutOf(unsignedAt(bytes, at, end));
  if (layout === undefined || layout.row.isLogged) return faultOf('command');
  if (count > layout.fields.length) return Fault.Fields;
  query.command = layout.row.number;
  at = decodeFields(bytes, at + integerBytes(bytes[at]!), end, count, layout, query);
  if (at < 0) return -at;
  for (const field of layout.fields) copyRange(bytes, field, query);
  const fault = checkFields(layout, count, query) || complete(query);
  return fault === Fault.None && at !== end ? Fault.Operation : fault;
}

function copyRange(bytes: Uint8Array, layout: FieldLayout, query: Query): void {
  const property = offsetProperty(layout);
  if (property < 0 || (query.filled & (1 << layout.position)) === 0) return;
  const offset: number = Reflect.get(query, layout.names[property] as string);
  const length: number = Reflect.get(query, layout.names[property + 1] as string);
  if (length > 0) Reflect.set(query, layout.field.key, copyOf(bytes, offset, offset + length));
}

/** Fills in defaults, and checks what the schema cannot express. Returns a fault. */
function complete(query: Query): number {
  const isAudit = query.command === CommandKind.Audit;
  if (isAudit || query.command === CommandKind.DisabledNames || query.prefixOffset >= 0) {
    query.isPrefix = true;
    query.name = query.prefix;
  }
  switch (query.command) {
    case CommandKind.List:
    case CommandKind.Audit:
      if (query.limit < 0) query.limit = isAudit ? AUDIT_ROWS_DEFAULT : LIST_ROWS_DEFAULT;
      query.waitMs = Math.max(0, query.waitMs);
      return Fault.None;
    case CommandKind.Watch:
      return query.snapshot && query.revision > 0 ? faultOf('snapshot') : Fault.None;
    case CommandKind.Member: {
      const member = memberQueryOf(query);
      if (typeof member === 'string') return faultOf(member);
      query.member = member;
      return Fault.None;
    }
    case CommandKind.Inventory: {
      const inventory = inventoryQueryOf(query);
      if (typeof inventory === 'string') return faultOf(inventory);
      query.inventory = inventory;
      return Fault.None;
    }
    default:
      return Fault.None;
  }
}
