/**
 * A read-only parser of LMDB's data format 2. It validates every field, whereas LMDB trusts the
 * mapped file and may crash the process on a bad page. It takes no locks, so a file that is being
 * written may look damaged; callers check hasChanged().
 */
import fs from 'node:fs';
import path from 'node:path';
import { type Meta, type MetaPages, newestTransaction, readMetaPages } from '../log/meta-page.js';
import {
  BIG_BYTES,
  checkHeader,
  childAt,
  countNodes,
  DATA,
  FLAG,
  firstKeyAt,
  getLong,
  KEY_BYTES,
  keyOf,
  NODE,
  NODE_BIG,
  NONE,
  nodeAt,
  PAGE,
  PageDamage,
  readAt,
  valueBytesOf,
} from '../log/pages.js';

/** What a walk yields, in key order. */
export type PageItem =
  /** `value` is valid until the next item. */
  | { readonly kind: 'record'; readonly key: number; readonly value: Uint8Array }
  /** A page, and whatever lies below it, cannot be read. */
  | { readonly kind: 'damage'; readonly found: string };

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

  private readonly pageBytes: number;
  private readonly metas: MetaPages;
  /** The commit that a walk reads. */
  private meta: Meta;

  private constructor(private readonly handle: number) {
    this.metas = readMetaPages(handle);
    this.pageBytes = this.metas.pageBytes;
    this.meta = this.metas.newest;
  }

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
      return new PageFile(handle);
    } catch (error) {
      fs.closeSync(handle);
      throw error;
    }
  }

  /** Number of the last transaction that the file had when it was opened. */
  get transaction(): number {
    return this.metas.newest.transaction;
  }

  /** True if the file was written since it was opened, or its meta pages are now unreadable. */
  hasChanged(): boolean {
    try {
      return newestTransaction(this.handle, this.pageBytes) !== this.transaction;
    } catch (error) {
      if (error instanceof PageDamage) return true;
      throw error;
    }
  }

  /** Makes walks read the hidden commit instead of the newest. False if there is none. */
  selectHidden(): boolean {
    if (this.metas.hidden === null) return false;
    this.meta = this.metas.hidden;
    return true;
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
      const length = valueBytesOf(view, node);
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

function damageOf(error: unknown): PageItem {
  if (!(error instanceof PageDamage)) throw error;
  return { kind: 'damage', found: error.message };
}
