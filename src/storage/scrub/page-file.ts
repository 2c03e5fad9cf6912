/**
 * A read-only parser of LMDB's data format 2. It validates every field, whereas LMDB trusts the
 * mapped file and may crash the process on a bad page. It takes no locks, so a file that is being
 * written may look damaged; callers check hasChanged().
 */
import fs from 'node:fs';
import path from 'node:path';
import { isMetaPage, isPageSize, META } from '../log/meta-page.js';
import { getU64 } from '../log/u64.js';

/** Page header: u64 number, u64 transaction, u16 pad, u16 flags, u16 lower, u16 upper. */
const PAGE = { number: 0, flags: 18, lower: 20, upper: 22, overflowPages: 20, bytes: 24 } as const;
const FLAG = { branch: 1, leaf: 2, overflow: 4 } as const;
const KIND_MASK = 0x7f;
/** Node: u16 low, u16 high, u16 flags, u16 key bytes, key, data. */
const NODE = { low: 0, high: 2, flags: 4, keyBytes: 6, bytes: 8 } as const;
const NODE_BIG = 1;
/** Of a big value: u64 page, u64 transaction, u64 pages. */
const BIG_BYTES = 24;
const KEY_BYTES = 8;
const DEPTH_MAX = 32;
const NONE = -1;
const TWO_32 = 2 ** 32;
const DATA = 'data.mdb';

/** The message describes the damage, and is printed after the path. */
export class PageDamage extends Error {
  override readonly name = 'PageDamage';
}

/** What a walk yields, in key order. */
export type PageItem =
  /** `value` is valid until the next item. */
  | { readonly kind: 'record'; readonly key: number; readonly value: Uint8Array }
  /** A page, and whatever lies below it, cannot be read. */
  | { readonly kind: 'damage'; readonly found: string };

interface Meta {
  readonly transaction: number;
  /** Page where the tree begins, NONE for an empty one. */
  readonly root: number;
  readonly depth: number;
  readonly entries: number;
  readonly lastPage: number;
}

/** A little-endian u64; NONE for 2^64 - 1. */
function getLong(view: DataView, at: number): number {
  const low = view.getUint32(at, true);
  const high = view.getUint32(at + 4, true);
  return low === 0xffff_ffff && high === 0xffff_ffff ? NONE : high * TWO_32 + low;
}

function metaOf(view: DataView): Meta | null {
  if (!isMetaPage(view)) return null;
  return {
    transaction: getLong(view, META.transaction),
    root: getLong(view, META.mainRoot),
    depth: view.getUint16(META.mainDepth, true),
    entries: getLong(view, META.mainEntries),
    lastPage: getLong(view, META.lastPage),
  };
}

/** One level of a walk: the page that is open there. */
class Level {
  readonly bytes: Uint8Array;
  readonly view: DataView;

  constructor(pageBytes: number) {
    this.bytes = new Uint8Array(pageBytes);
    this.view = new DataView(this.bytes.buffer);
  }
}

export class PageFile {
  /** Bytes read so far, for rate limiting. */
  bytesRead = 0;
  private readonly levels: Level[] = [];
  private big = new Uint8Array(0);
  private pagesVisited = 0;
  private lastKey = NONE;

  private constructor(
    private readonly handle: number,
    private readonly pageBytes: number,
    private readonly meta: Meta,
  ) {}

  /** Opens the data file of the environment in `directory`. Throws PageDamage. */
  static open(directory: string): PageFile {
    let handle: number;
    try {
      handle = fs.openSync(path.join(directory, DATA), 'r');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      throw new PageDamage(`${DATA} is missing`);
    }
    try {
      const pageBytes = readPageBytes(handle);
      return new PageFile(handle, pageBytes, readNewestMeta(handle, pageBytes));
    } catch (error) {
      fs.closeSync(handle);
      throw error;
    }
  }

  /** Number of the last transaction that the file had when it was opened. */
  get transaction(): number {
    return this.meta.transaction;
  }

  /** True if the file was written since it was opened, or its meta pages are now unreadable. */
  hasChanged(): boolean {
    try {
      return readNewestMeta(this.handle, this.pageBytes).transaction !== this.meta.transaction;
    } catch (error) {
      if (error instanceof PageDamage) return true;
      throw error;
    }
  }

  /** Yields every record from the key `from` on, and every damaged page on the way. */
  *walk(from = 0): Generator<PageItem, void> {
    const { root, depth, entries } = this.meta;
    this.pagesVisited = 0;
    this.lastKey = NONE;
    let records = 0;
    let isWhole = true;
    if (root !== NONE) {
      for (const item of this.visit(root, depth, from)) {
        if (item.kind === 'record') records += 1;
        else isWhole = false;
        yield item;
      }
    }
    if (!isWhole || from > 0 || records === entries) return;
    yield { kind: 'damage', found: `${DATA} has ${records} records, its meta page ${entries}` };
  }

  close(): void {
    fs.closeSync(this.handle);
  }

  private *visit(page: number, level: number, from: number): Generator<PageItem, void> {
    let open: Level;
    let count: number;
    try {
      open = this.openPage(page, level);
      count = countNodes(open.view, page, this.pageBytes);
    } catch (error) {
      yield damageOf(error);
      return;
    }
    for (let at = 0; at < count; at += 1) {
      if (level > 1) {
        let child: number;
        try {
          if (from > 0 && at + 1 < count && firstKeyAt(open.view, page, at + 1) <= from) continue;
          child = childAt(open.view, page, at);
        } catch (error) {
          yield damageOf(error);
          return;
        }
        yield* this.visit(child, level - 1, from);
        continue;
      }
      const item = this.recordAt(open, page, at);
      if (item.kind === 'damage' || item.key >= from) yield item;
    }
  }

  private openPage(page: number, level: number): Level {
    this.pagesVisited += 1;
    if (this.pagesVisited > this.meta.lastPage + 1) {
      throw new PageDamage(`${DATA} has a tree that runs in a circle`);
    }
    if (page > this.meta.lastPage) {
      throw new PageDamage(`${DATA} names page ${page}, its last is ${this.meta.lastPage}`);
    }
    const open = this.levels[level] ?? new Level(this.pageBytes);
    this.levels[level] = open;
    this.read(open.bytes, this.pageBytes, page);
    checkHeader(open.view, page, level > 1 ? FLAG.branch : FLAG.leaf);
    return open;
  }

  private recordAt({ bytes, view }: Level, page: number, at: number): PageItem {
    try {
      const node = nodeAt(view, page, at);
      const key = keyOf(view, page, node);
      if (key <= this.lastKey) {
        throw new PageDamage(`page ${page} of ${DATA} has keys that do not rise`);
      }
      this.lastKey = key;
      const high = view.getUint16(node + NODE.high, true);
      const length = view.getUint16(node + NODE.low, true) + high * 65_536;
      const flags = view.getUint16(node + NODE.flags, true);
      const data = node + NODE.bytes + KEY_BYTES;
      if (flags === NODE_BIG) {
        return { kind: 'record', key, value: this.bigAt(view, page, data, length) };
      }
      if (flags !== 0 || data + length > this.pageBytes) {
        throw new PageDamage(`page ${page} of ${DATA} has a record that does not lie in it`);
      }
      return { kind: 'record', key, value: bytes.subarray(data, data + length) };
    } catch (error) {
      return damageOf(error);
    }
  }

  /** Reads a value from overflow pages. */
  private bigAt(view: DataView, page: number, data: number, length: number): Uint8Array {
    const first = data + BIG_BYTES <= this.pageBytes ? getLong(view, data) : NONE;
    const pages = Math.ceil((PAGE.bytes + length) / this.pageBytes);
    if (first === NONE || first + pages - 1 > this.meta.lastPage) {
      throw new PageDamage(`page ${page} of ${DATA} names pages behind the last`);
    }
    const bytes = PAGE.bytes + length;
    if (this.big.length < bytes) this.big = new Uint8Array(bytes);
    this.read(this.big, bytes, first);
    const header = new DataView(this.big.buffer, 0, PAGE.bytes);
    checkHeader(header, first, FLAG.overflow);
    return this.big.subarray(PAGE.bytes, bytes);
  }

  private read(target: Uint8Array, bytes: number, page: number): void {
    readAt(this.handle, target, bytes, page * this.pageBytes);
    this.bytesRead += bytes;
  }
}

/** EIO counts as damage; other errors are rethrown. */
function readAt(handle: number, target: Uint8Array, bytes: number, position: number): void {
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

function readPageBytes(handle: number): number {
  const field = new Uint8Array(4);
  readAt(handle, field, field.length, META.pageBytes);
  const pageBytes = new DataView(field.buffer).getUint32(0, true);
  if (!isPageSize(pageBytes)) throw new PageDamage(`the page size in ${DATA} is not valid`);
  return pageBytes;
}

/** LMDB uses the newer meta page, but needs both to be valid. */
function readNewestMeta(handle: number, pageBytes: number): Meta {
  const bytes = new Uint8Array(META.bytes);
  const metas = [0, pageBytes].map((position) => {
    readAt(handle, bytes, bytes.length, position);
    return metaOf(new DataView(bytes.buffer));
  });
  const [first, second] = metas;
  if (!first || !second) throw new PageDamage(`a meta page of ${DATA} is not valid`);
  const newest = first.transaction > second.transaction ? first : second;
  const { size } = fs.fstatSync(handle);
  const wanted = (newest.lastPage + 1) * pageBytes;
  if (size < wanted) throw new PageDamage(`${DATA} has ${size} bytes, wanted ${wanted}`);
  const { root, depth, lastPage } = newest;
  if (root > lastPage) throw new PageDamage(`a tree of ${DATA} starts beyond its last page`);
  if (root !== NONE && (depth < 1 || depth > DEPTH_MAX)) {
    throw new PageDamage(`a tree of ${DATA} has a depth of ${depth}`);
  }
  return newest;
}

function damageOf(error: unknown): PageItem {
  if (!(error instanceof PageDamage)) throw error;
  return { kind: 'damage', found: error.message };
}

function checkHeader(view: DataView, page: number, kind: number): void {
  const number = getLong(view, PAGE.number);
  if (number !== page) throw new PageDamage(`page ${page} of ${DATA} says it is page ${number}`);
  const flags = view.getUint16(PAGE.flags, true) & KIND_MASK;
  if (flags !== kind)
    throw new PageDamage(`page ${page} of ${DATA} is of kind ${flags}, wanted ${kind}`);
}

function countNodes(view: DataView, page: number, pageBytes: number): number {
  const lower = view.getUint16(PAGE.lower, true);
  const upper = view.getUint16(PAGE.upper, true);
  if (lower % 2 === 0 && lower <= upper && upper <= pageBytes - PAGE.bytes) return lower / 2;
  throw new PageDamage(`page ${page} of ${DATA} has bounds ${lower} and ${upper}`);
}

/** Where the node at a position begins: within the page, its head included. */
function nodeAt(view: DataView, page: number, at: number): number {
  const pointer = view.getUint16(PAGE.bytes + 2 * at, true);
  const node = PAGE.bytes + pointer;
  if (pointer >= view.getUint16(PAGE.upper, true) && node + NODE.bytes <= view.byteLength)
    return node;
  throw new PageDamage(`page ${page} of ${DATA} has a node outside of its bounds`);
}

function keyOf(view: DataView, page: number, node: number): number {
  const bytes = view.getUint16(node + NODE.keyBytes, true);
  if (bytes === KEY_BYTES && node + NODE.bytes + bytes <= view.byteLength) {
    return getU64(view, node + NODE.bytes);
  }
  throw new PageDamage(`page ${page} of ${DATA} has a key of ${bytes} bytes, wanted ${KEY_BYTES}`);
}

/** The first key of a branch node's child. A branch's first node has no key. */
function firstKeyAt(view: DataView, page: number, at: number): number {
  return keyOf(view, page, nodeAt(view, page, at));
}

/** The 48-bit page number of a branch node's child. */
function childAt(view: DataView, page: number, at: number): number {
  const node = nodeAt(view, page, at);
  const low = view.getUint16(node + NODE.low, true);
  const high = view.getUint16(node + NODE.high, true);
  return low + high * 65_536 + view.getUint16(node + NODE.flags, true) * TWO_32;
}
