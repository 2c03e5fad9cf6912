/**
 * Tells a sound LMDB file that ends before its last page from one that was cut short.
 *
 * LMDB does not write a page that it allocates and frees in one transaction. For example, a
 * truncation copies a leaf to the new page 18,895, and then deletes all of its records. The meta
 * page now counts 18,896 pages, but the file has 18,895. LMDB writes a free page before it reads it
 * again, so the file is sound if no tree uses a missing page.
 */
import {
  BIG_BYTES,
  checkHeader,
  childAt,
  countNodes,
  FLAG,
  getLong,
  KEY_BYTES,
  NODE,
  NODE_BIG,
  NONE,
  nodeAt,
  PAGE,
  PageDamage,
  readAt,
  valueBytesOf,
} from './pages.js';

/** False if a leaf node has its value on overflow pages that reach beyond the first `pages`. */
function hasWholeValue(view: DataView, node: number, pages: number): boolean {
  if ((view.getUint16(node + NODE.flags, true) & NODE_BIG) === 0) return true;
  const data = node + NODE.bytes + KEY_BYTES;
  const first = data + BIG_BYTES <= view.byteLength ? getLong(view, data) : NONE;
  const count = Math.ceil((PAGE.bytes + valueBytesOf(view, node)) / view.byteLength);
  return first !== NONE && first + count <= pages;
}

/** True if the trees at `roots` can be walked, and lie wholly in the first `fileBytes` bytes. */
export function hasWholeTrees(
  handle: number,
  pageBytes: number,
  fileBytes: number,
  roots: readonly number[],
): boolean {
  const pages = Math.floor(fileBytes / pageBytes);
  const bytes = new Uint8Array(pageBytes);
  const view = new DataView(bytes.buffer);
  // The loop also visits the pages that it adds, each once, so it ends even if a tree has a cycle.
  const used = new Set(roots.filter((root) => root !== NONE));
  try {
    for (const page of used) {
      if (page >= pages) return false;
      readAt(handle, bytes, pageBytes, page * pageBytes);
      const isBranch = (view.getUint16(PAGE.flags, true) & FLAG.branch) !== 0;
      checkHeader(view, page, isBranch ? FLAG.branch : FLAG.leaf);
      const count = countNodes(view, page, pageBytes);
      for (let at = 0; at < count; at += 1) {
        if (isBranch) used.add(childAt(view, page, at));
        else if (!hasWholeValue(view, nodeAt(view, page, at), pages)) return false;
      }
    }
  } catch (error) {
    if (error instanceof PageDamage) return false;
    throw error;
  }
  return true;
}
