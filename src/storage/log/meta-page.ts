/** The layout of a meta page in LMDB's data format 2: the page header, then MDB_meta. */

/** Offsets of the fields. */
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

export function isMetaPage(page: DataView): boolean {
  const format = page.getUint32(META.format, true) & 0xffff;
  return page.getUint32(META.magic, true) === META_MAGIC && format === META_FORMAT;
}

export function isPageSize(bytes: number): boolean {
  return bytes >= 512 && bytes <= 65_536 && (bytes & (bytes - 1)) === 0;
}
