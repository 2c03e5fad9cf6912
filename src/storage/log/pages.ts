/**
 * The layout of the tree pages in LMDB's data format 2, and readers that validate each field. LMDB
 * has no checksums and crashes the process on a bad page, so it cannot be used to find damage.
 */
import fs from 'node:fs';
import { getU64 } from './u64.js';

/** Page header: u64 number, u64 transaction, u16 pad, u16 flags, u16 lower, u16 upper. */
export const PAGE = {
  number: 0,
  transaction: 8,
  flags: 18,
  lower: 20,
  upper: 22,
  overflowPages: 20,
  bytes: 24,
} as const;
export const FLAG = { branch: 1, leaf: 2, overflow: 4 } as const;
const KIND_MASK = 0x7f;
/** Node: u16 low, u16 high, u16 flags, u16 key bytes, key, data. */
export const NODE = { low: 0, high: 2, flags: 4, keyBytes: 6, bytes: 8 } as const;
export const NODE_BIG = 1;
/** Of a big value: u64 page, u64 transaction, u64 pages. */
export const BIG_BYTES = 24;
export const KEY_BYTES = 8;
export const NONE = -1;
const TWO_32 = 2 ** 32;
export const DATA = 'data.mdb';

/** The message describes the damage, and is printed after the path. */
export class PageDamage extends Error {
  override readonly name = 'PageDamage';
}

/** A little-endian u64; NONE for 2^64 - 1. */
export function getLong(view: DataView, at: number): number {
  const low = view.getUint32(at, true);
  const high = view.getUint32(at + 4, true);
  return low === 0xffff_ffff && high === 0xffff_ffff ? NONE : high * TWO_32 + low;
}

/** EIO counts as damage; other errors are rethrown. */
export function readAt(handle: number, target: Uint8Array, bytes: number, position: number): void {
  let count: number;
  try {
    count = fs.readSync(handle, target, 0, bytes, position);
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (code !== 'EIO') throw error;
    throw new PageDamage(`${DATA} cannot be read at ${position} (${code})`);
  }
  if (count !== bytes) throw new PageDamage(`${DATA} ends at ${position + count}`);
}

export function checkNumber(view: DataView, page: number): void {
  const number = getLong(view, PAGE.number);
  if (number !== page) throw new PageDamage(`page ${page} of ${DATA} says it is page ${number}`);
}

export function checkHeader(view: DataView, page: number, kind: number): void {
  checkNumber(view, page);
  const flags = view.getUint16(PAGE.flags, true) & KIND_MASK;
  if (flags !== kind)
    throw new PageDamage(`page ${page} of ${DATA} is of kind ${flags}, wanted ${kind}`);
}

export function countNodes(view: DataView, page: number, pageBytes: number): number {
  const lower = view.getUint16(PAGE.lower, true);
  const upper = view.getUint16(PAGE.upper, true);
  if (lower % 2 === 0 && lower <= upper && upper <= pageBytes - PAGE.bytes) return lower / 2;
  throw new PageDamage(`page ${page} of ${DATA} has bounds ${lower} and ${upper}`);
}

/** Where the node at a position begins: within the page, its head included. */
export function nodeAt(view: DataView, page: number, at: number): number {
  const pointer = view.getUint16(PAGE.bytes + 2 * at, true);
  const node = PAGE.bytes + pointer;
  if (pointer >= view.getUint16(PAGE.upper, true) && node + NODE.bytes <= view.byteLength)
    return node;
  throw new PageDamage(`page ${page} of ${DATA} has a node outside of its bounds`);
}

export function keyOf(view: DataView, page: number, node: number): number {
  const bytes = view.getUint16(node + NODE.keyBytes, true);
  if (bytes === KEY_BYTES && node + NODE.bytes + bytes <= view.byteLength) {
    return getU64(view, node + NODE.bytes);
  }
  throw new PageDamage(`page ${page} of ${DATA} has a key of ${bytes} bytes, wanted ${KEY_BYTES}`);
}

/** The first key of a branch node's child. A branch's first node has no key. */
export function firstKeyAt(view: DataView, page: number, at: number): number {
  return keyOf(view, page, nodeAt(view, page, at));
}

/** The 48-bit page number of a branch node's child. */
export function childAt(view: DataView, page: number, at: number): number {
  const node = nodeAt(view, page, at);
  const low = view.getUint16(node + NODE.low, true);
  const high = view.getUint16(node + NODE.high, true);
  return low + high * 65_536 + view.getUint16(node + NODE.flags, true) * TWO_32;
}

/** The length of a leaf node's value. */
export function valueBytesOf(view: DataView, node: number): number {
  return view.getUint16(node + NODE.low, true) + view.getUint16(node + NODE.high, true) * 65_536;
}
