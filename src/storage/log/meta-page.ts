/**
 * Reads and checks the two meta pages of an LMDB file, in data format 2.
 *
 * Commit N writes new tree pages with N in their headers, syncs them, and then writes meta page
 * N % 2, within one sector. LMDB opens the commit with the higher number. That number has no
 * checksum, so it is compared with the one in the root page.
 *
 * Invariant: the newest meta page has the number of its root page. A power cut cannot break this,
 * because the root is durable first, and the next commit does not overwrite it.
 *
 * Each meta page is shown as "its number/the number in its root page", after commit 6:
 *
 *     page 0  page 1  cause                                  result
 *     6/6     5/5     none, or a power cut during commit 7   commit 6
 *     6/6     1/5     the older number fell                  commit 6
 *     6/6     7/5     the older number rose                  damage
 *     14/6    5/5     the newer number rose                  damage
 *     4/6     5/5     the newer number fell                  commit 5, and 6 is hidden
 *     4/6     5/5     the write of meta page 0 failed        commit 5, and 6 is hidden
 *
 * The last two can have the same bytes, because LMDB puts the old number back after a failed write.
 * hidden-commit.ts handles both.
 */
import fs from 'node:fs';
import { checkNumber, DATA, getLong, NONE, PAGE, PageDamage, readAt } from './pages.js';
import { hasWholeTrees } from './short-file.js';

/** Offsets of the fields: the page header, then MDB_meta. */
export const META = {
  magic: 24,
  format: 28,
  pageBytes: 48,
  freeRoot: 88,
  mainDepth: 102,
  mainEntries: 128,
  mainRoot: 136,
  lastPage: 144,
  transaction: 152,
  bytes: 160,
} as const;
const META_MAGIC = 0xbeefc0de;
const META_FORMAT = 2;
const DEPTH_MAX = 32;

/** Address space of one environment; a file never comes near it (SEGMENT_BYTES_MAX is less). */
export const MAP_BYTES = 512 << 20;

export interface Meta {
  readonly transaction: number;
  /** Page where the tree of records begins, NONE for an empty one. */
  readonly root: number;
  /** The same for LMDB's list of free pages. */
  readonly freeRoot: number;
  readonly depth: number;
  readonly entries: number;
  readonly lastPage: number;
}

export interface MetaPages {
  readonly pageBytes: number;
  /** The commit that LMDB opens. */
  readonly newest: Meta;
  /** The other one, if its root page is of a later commit. Its tree may be incomplete. */
  readonly hidden: Meta | null;
}

function readView(handle: number, bytes: number, position: number): DataView {
  const target = new Uint8Array(bytes);
  readAt(handle, target, bytes, position);
  return new DataView(target.buffer);
}

function readPageBytes(handle: number): number {
  const bytes = readView(handle, 4, META.pageBytes).getUint32(0, true);
  if (bytes >= 512 && bytes <= 65_536 && (bytes & (bytes - 1)) === 0) return bytes;
  throw new PageDamage(`the page size in ${DATA} is not valid`);
}

function readMeta(handle: number, pageBytes: number, page: number): Meta {
  const view = readView(handle, META.bytes, page * pageBytes);
  const format = view.getUint32(META.format, true) & 0xffff;
  const isMeta = view.getUint32(META.magic, true) === META_MAGIC && format === META_FORMAT;
  const transaction = getLong(view, META.transaction);
  const lastPage = getLong(view, META.lastPage);
  if (!isMeta || transaction === NONE || lastPage === NONE || lastPage >= MAP_BYTES / pageBytes) {
    throw new PageDamage(`a meta page of ${DATA} is not valid`);
  }
  return {
    transaction,
    root: getLong(view, META.mainRoot),
    freeRoot: getLong(view, META.freeRoot),
    depth: view.getUint16(META.mainDepth, true),
    entries: getLong(view, META.mainEntries),
    lastPage,
  };
}

/** The higher number of the two meta pages. Throws PageDamage. */
export function newestTransaction(handle: number, pageBytes: number): number {
  return Math.max(...[0, 1].map((page) => readMeta(handle, pageBytes, page).transaction));
}

/** Every commit rewrites the root of the records or, if it leaves none, that of the free list. */
function rootTransaction(handle: number, pageBytes: number, { root, freeRoot }: Meta): number {
  const page = root === NONE ? freeRoot : root;
  if (page === NONE) return 0;
  if (page >= MAP_BYTES / pageBytes) throw new PageDamage(`${DATA} has no page ${page}`);
  const header = readView(handle, PAGE.bytes, page * pageBytes);
  checkNumber(header, page);
  return getLong(header, PAGE.transaction);
}

function checkNewest(handle: number, pageBytes: number, meta: Meta, transaction: number): void {
  const { root, freeRoot, depth, lastPage } = meta;
  if (Math.max(root, freeRoot) > lastPage) {
    throw new PageDamage(`a tree of ${DATA} starts beyond its last page`);
  }
  if (root !== NONE && (depth < 1 || depth > DEPTH_MAX)) {
    throw new PageDamage(`a tree of ${DATA} has a depth of ${depth}`);
  }
  const { size } = fs.fstatSync(handle);
  const wanted = (lastPage + 1) * pageBytes;
  if (size < wanted && !hasWholeTrees(handle, pageBytes, size, [root, freeRoot])) {
    throw new PageDamage(`${DATA} has ${size} bytes, wanted ${wanted}`);
  }
  const ofRoot = rootTransaction(handle, pageBytes, meta);
  if (ofRoot !== transaction || meta.transaction !== transaction) {
    const found = `names transaction ${transaction}, but the root page is of ${ofRoot}`;
    throw new PageDamage(`a meta page of ${DATA} ${found}`);
  }
}

function isHidden(handle: number, pageBytes: number, other: Meta, transaction: number): boolean {
  try {
    return other.depth <= DEPTH_MAX && rootTransaction(handle, pageBytes, other) > transaction;
  } catch (error) {
    // The root of a superseded commit is a free page, which may hold anything.
    if (error instanceof PageDamage) return false;
    throw error;
  }
}

/** Throws PageDamage if LMDB must not map the file, or would open the wrong commit unnoticed. */
export function readMetaPages(handle: number): MetaPages {
  const pageBytes = readPageBytes(handle);
  for (;;) {
    const [even, odd] = [readMeta(handle, pageBytes, 0), readMeta(handle, pageBytes, 1)];
    const transaction = Math.max(even.transaction, odd.transaction);
    const [newest, other] = transaction % 2 === 0 ? [even, odd] : [odd, even];
    try {
      checkNewest(handle, pageBytes, newest, transaction);
    } catch (error) {
      // Another thread has committed meanwhile, and may have reused the pages that were read.
      if (newestTransaction(handle, pageBytes) !== transaction) continue;
      throw error;
    }
    const hidden = isHidden(handle, pageBytes, other, transaction) ? other : null;
    return { pageBytes, newest, hidden };
  }
}
