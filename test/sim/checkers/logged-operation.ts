/**
 * Decodes committed entries independently of the product, with the MessagePack library and the
 * layout in docs/reference/protocol.md and src/wire/disk/entry.ts.
 */
import { Unpackr } from 'msgpackr';

const unpackr = new Unpackr({ useRecords: false, int64AsType: 'number' });
const text = new TextDecoder();
const FIRST_PRINCIPAL = 1;
const HEADER_BYTES = 32;
const PREFIX_BYTES = 12;
const FORMAT_JUMP = 3;

export interface LoggedOperation {
  readonly principal: number;
  /** The operation's elements, the command's number first. */
  readonly fields: readonly unknown[];
}

/** The operations of an entry, in order. */
export function operationsOf(data: Uint8Array): LoggedOperation[] {
  const view = new DataView(data.buffer, data.byteOffset, data.byteLength);
  const operations: LoggedOperation[] = [];
  let at = HEADER_BYTES;
  for (let left = view.getUint32(4); left > 0; left -= 1) {
    const start = at + PREFIX_BYTES;
    const end = start + view.getUint32(at + 8);
    const fields = unpackr.unpack(data.subarray(start, end)) as unknown[];
    operations.push({ principal: view.getUint32(at + 4), fields });
    at = end;
  }
  return operations;
}

/** A free-form id as histories have it: ids belong to their principal. */
export function idWith(principal: number, request: string): string {
  return principal === FIRST_PRINCIPAL ? request : `${request}@${principal}`;
}

/** The stamp of an entry, ms of cluster time. */
export function stampIn(data: Uint8Array): number {
  const view = new DataView(data.buffer, data.byteOffset, data.byteLength);
  return view.getUint32(8) * 2 ** 32 + view.getUint32(12);
}

/** The feature level at which an entry was written. */
export function levelIn(data: Uint8Array): number {
  return new DataView(data.buffer, data.byteOffset, data.byteLength).getUint16(2);
}

/** The floor to which an entry raises the revision counter; 0 for none. */
export function floorIn(data: Uint8Array): number {
  const view = new DataView(data.buffer, data.byteOffset, data.byteLength);
  return data[0] === FORMAT_JUMP ? Number(view.getBigUint64(data.length - 16)) : 0;
}

/** Bytes in hexadecimal, '' for anything else. */
export function hexOf(value: unknown): string {
  return value instanceof Uint8Array ? Buffer.from(value).toString('hex') : '';
}

/** A str or a bin as text, undefined for anything else. */
export function textOf(value: unknown): string | undefined {
  if (typeof value === 'string') return value;
  return value instanceof Uint8Array ? text.decode(value) : undefined;
}

/** The position of `not_after`, by the number of each command that has it. */
const NOT_AFTER_AT: Readonly<Record<number, number>> = {
  ...{ 36: 14, 44: 9, 50: 17, 64: 11, 66: 10, 68: 10 },
  ...{ 71: 9, 72: 7, 73: 16, 74: 8, 76: 12, 78: 13 },
};

export function notAfterIn(fields: readonly unknown[]): number | undefined {
  const value = fields[NOT_AFTER_AT[fields[0] as number] ?? -1];
  return typeof value === 'number' ? value : undefined;
}
