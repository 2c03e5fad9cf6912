/**
 * A slab allocator for byte strings of up to 2,048 bytes. Strings are addressed by numeric handles,
 * so the garbage collector sees no object per string.
 *
 * Each 256 KiB page is divided into slots of one size class, and an empty page can be reused for
 * any class. A live slot starts with its length and a live bit; a free slot links to the next free
 * one.
 *
 * A few strings could keep many pages in use. Such a sparse page is packed: its strings move to a
 * small array, and keep their handles. It is unpacked when its class needs room again.
 */

import { assert } from './assert.js';
import { areFewEqual, copyFew, Viewer } from './viewer.js';

export const STRING_BYTES_MAX = 2_048;
export const PAGE_BYTES = 1 << 18;
/** 16 GiB, which keeps handles below 2^31. Exceeding it ends the node. */
const PAGES_MAX = 1 << 16;
export const STORE_BYTES_MAX = PAGES_MAX * PAGE_BYTES;
/** Empty pages kept for the next class that needs one; more are given back to the system. */
const EMPTY_PAGES_KEPT = 4;

/** Every store may have these pages anyway: one for each size class, and the cached empty ones. */
export const SPARE_BYTES = 32 * PAGE_BYTES;
/** One call of packSparse looks at this many pages, and packs at most that many. */
const PACK_VISITS_MAX = 4_096;
const PACKS_MAX = 32;

/** Slots start at multiples of a granule; a handle is a page number and a granule in it. */
const GRANULE_SHIFT = 3;
const PAGE_GRANULE_BITS = 15;
const PAGE_GRANULE_MASK = (1 << PAGE_GRANULE_BITS) - 1;

/** The two bytes before a string: bit 15 while it is live, its length in the lower bits. */
const HEADER_BYTES = 2;
const LIVE = 0x8000;
const LENGTH_MASK = 0x7fff;

/** Slot sizes in bytes, at most a quarter apart. A full name and full metadata just fit theirs. */
const SLOT_BYTES: readonly number[] = [
  8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 136, 160, 192, 224, 256, 320, 384, 448, 520, 640, 768,
  896, 1_032, 1_280, 1_536, 1_792, 2_056,
];
const CLASSES = SLOT_BYTES.length;

function classesByGranules(): Uint8Array {
  const granulesMax = (HEADER_BYTES + STRING_BYTES_MAX + 7) >> GRANULE_SHIFT;
  const table = new Uint8Array(granulesMax + 1);
  let sizeClass = 0;
  for (let granules = 0; granules <= granulesMax; granules += 1) {
    if (granules << GRANULE_SHIFT > SLOT_BYTES[sizeClass]!) sizeClass += 1;
    table[granules] = sizeClass;
  }
  return table;
}

/** The size class of a slot by the granules it needs. Filled at load, never written after. */
const CLASS_BY_GRANULES = classesByGranules();

const NO_PAGE = new Uint8Array(0);
const NO_VIEW = new DataView(NO_PAGE.buffer);
/** Page 0 is never used, so that no handle is 0. */
const NONE = 0;

class Page {
  bytes: Uint8Array = NO_PAGE;
  view: DataView = NO_VIEW;
  sizeClass = 0;
  slotBytes = 0;
  /** Number of live strings. */
  live = 0;
  /** First freed slot, as its granule plus one; 0 when there is none. */
  freed = 0;
  /** Offset of the first slot not yet used since the page was assigned to its class. */
  fresh = 0;
  /** Links in the class's list of pages with free slots; NONE at the ends. */
  previous = NONE;
  next = NONE;
  /** True while the page is in that list, or in the class's list of packed pages. */
  isListed = false;
  /** For a packed page: where each of its slots started before, in ascending order. */
  origins: Int32Array | null = null;
}

/** Where the slot of `handle` starts in the page's bytes. */
function startOf({ origins, slotBytes }: Page, handle: number): number {
  const origin = (handle & PAGE_GRANULE_MASK) << GRANULE_SHIFT;
  if (origins === null) return origin;
  let [low, high] = [0, origins.length - 1];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (origins[middle]! < origin) low = middle + 1;
    else high = middle;
  }
  assert(origins[low] === origin, 'use a live handle');
  return low * slotBytes;
}

function listOf({ sizeClass, origins }: Page): number {
  return origins === null ? sizeClass : CLASSES + sizeClass;
}

function isLiveAt(bytes: Uint8Array, start: number): boolean {
  return (bytes[start + 1]! & (LIVE >> 8)) !== 0;
}

/** The length in a slot's header. Asserts that the slot is live. */
function lengthAt(bytes: Uint8Array, start: number): number {
  const header = bytes[start]! | (bytes[start + 1]! << 8);
  assert((header & LIVE) !== 0, 'read a live handle');
  return header & LENGTH_MASK;
}

export class ByteStore {
  /** Indexed by page number; page 0 is NONE. */
  private readonly pages: Page[] = [new Page()];
  /** Page numbers without strings: `empty` pages keep their memory, `vacant` ones do not. */
  private readonly empty: number[] = [];
  private readonly vacant: number[] = [];
  /** The first page with a free slot of each class, and then the first packed page of each. */
  private readonly firstListed = new Int32Array(2 * CLASSES);
  /** Keeps the most recently compared source array reachable. */
  private readonly sources = new Viewer();
  private slotBytesLive = 0;
  private pageBytesHeld = 0;
  /** The page that packSparse looked at last. */
  private packedUpTo = NONE;

  /** Bytes of the slots that live strings occupy, rounding included. */
  get bytesUsed(): number {
    return this.slotBytesLive;
  }

  /** Bytes of all pages. */
  get bytesHeld(): number {
    return this.pageBytesHeld;
  }

  /** True when so few handles are left that the store must not grow. */
  get isNearlyFull(): boolean {
    return this.pages.length - this.vacant.length > PAGES_MAX * 0.9;
  }

  /**
   * Packs some sparse pages, until bytesHeld ≤ 2 × bytesUsed + SPARE_BYTES. Results of pageOf and
   * offsetOf from before and after this call do not go together.
   */
  packSparse(): void {
    for (let [visits, packs] = [0, 0]; visits < PACK_VISITS_MAX && packs < PACKS_MAX; visits += 1) {
      if (this.pageBytesHeld <= 2 * this.slotBytesLive + SPARE_BYTES) return;
      this.packedUpTo = (this.packedUpTo % (this.pages.length - 1)) + 1;
      const page = this.pages[this.packedUpTo]!;
      if (page.live === 0 || 2 * page.live * page.slotBytes >= page.bytes.length) continue;
      this.pack(page, this.packedUpTo);
      packs += 1;
    }
  }

  /**
   * Copies `length` bytes of `source` from `offset`, 0 to STRING_BYTES_MAX of them.
   * Returns the handle, 1 to 2^31 - 1, valid until release.
   */
  store(source: Uint8Array, offset: number, length: number): number {
    assert(length >= 0 && length <= STRING_BYTES_MAX, 'store a string of 0 to 2048 bytes');
    assert(offset >= 0 && offset + length <= source.length, 'store a range inside its source');
    const sizeClass = CLASS_BY_GRANULES[(length + HEADER_BYTES + 7) >> GRANULE_SHIFT]!;
    let number = this.firstListed[sizeClass]!;
    if (number === NONE) number = this.openPage(sizeClass);
    const page = this.pages[number]!;
    const start = this.takeSlot(page);
    const bytes = page.bytes;
    bytes[start] = length & 0xff;
    bytes[start + 1] = (length | LIVE) >> 8;
    const to = start + HEADER_BYTES;
    for (let at = 0; at < length; at += 1) bytes[to + at] = source[offset + at]!;
    if (page.freed === 0 && page.fresh + page.slotBytes > PAGE_BYTES) this.unlist(page);
    return (number << PAGE_GRANULE_BITS) | (start >> GRANULE_SHIFT);
  }

  /** Frees the string. Asserts that `handle` is live: a second release could free a newer one. */
  release(handle: number): void {
    const number = handle >>> PAGE_GRANULE_BITS;
    const page = this.pageAt(number);
    const granule = handle & PAGE_GRANULE_MASK;
    const start = startOf(page, handle);
    const bytes = page.bytes;
    assert(start % page.slotBytes === 0 && isLiveAt(bytes, start), 'release a live handle');
    bytes[start] = 0;
    bytes[start + 1] = 0;
    bytes[start + 2] = page.freed & 0xff;
    bytes[start + 3] = page.freed >> 8;
    page.freed = granule + 1;
    page.live -= 1;
    this.slotBytesLive -= page.slotBytes;
    if (page.live === 0) this.closePage(page, number);
    else if (!page.isListed) this.list(page, number);
  }

  /** Bytes of the string, 0 to STRING_BYTES_MAX. */
  lengthOf(handle: number): number {
    const page = this.pageAt(handle >>> PAGE_GRANULE_BITS);
    return lengthAt(page.bytes, startOf(page, handle));
  }

  /** What the string adds to bytesUsed. */
  slotBytesOf(handle: number): number {
    return this.pageAt(handle >>> PAGE_GRANULE_BITS).slotBytes;
  }

  /** The page that holds the string, from offsetOf on. Owned by the store; valid until release. */
  pageOf(handle: number): Uint8Array {
    return this.pageAt(handle >>> PAGE_GRANULE_BITS).bytes;
  }

  /** Where in its page the string starts. */
  offsetOf(handle: number): number {
    return startOf(this.pageAt(handle >>> PAGE_GRANULE_BITS), handle) + HEADER_BYTES;
  }

  /** A copy of the string that the caller owns. For cold paths: it allocates. */
  copyOf(handle: number): Uint8Array {
    const start = this.offsetOf(handle);
    return this.pageOf(handle).slice(start, start + this.lengthOf(handle));
  }

  /** True when the string is the `length` bytes of `source` from `offset`. */
  equals(handle: number, source: Uint8Array, offset: number, length: number): boolean {
    const page = this.pageAt(handle >>> PAGE_GRANULE_BITS);
    const { bytes, view } = page;
    const start = startOf(page, handle);
    if (lengthAt(bytes, start) !== length) return false;
    return areFewEqual(view, start + HEADER_BYTES, this.sources.of(source), offset, length);
  }

  /** Copies the string to `at` in `target`, which must be large enough. Returns its length. */
  copyTo(handle: number, target: DataView, at: number): number {
    const page = this.pageAt(handle >>> PAGE_GRANULE_BITS);
    const { bytes, view } = page;
    const start = startOf(page, handle);
    const length = lengthAt(bytes, start);
    copyFew(target, at, view, start + HEADER_BYTES, length);
    return length;
  }

  /** Compares two strings bytewise: negative, 0 or positive; a prefix sorts first. */
  compare(handleA: number, handleB: number): number {
    return this.compareTo(
      handleA,
      this.pageOf(handleB),
      this.offsetOf(handleB),
      this.lengthOf(handleB),
    );
  }

  /** Compares the string with `length` bytes of `source` from `offset`, like compare. */
  compareTo(handle: number, source: Uint8Array, offset: number, length: number): number {
    const page = this.pageAt(handle >>> PAGE_GRANULE_BITS);
    const { bytes } = page;
    const start = startOf(page, handle);
    const ownLength = lengthAt(bytes, start);
    const common = Math.min(ownLength, length);
    const from = start + HEADER_BYTES;
    for (let at = 0; at < common; at += 1) {
      const difference = bytes[from + at]! - source[offset + at]!;
      if (difference !== 0) return difference;
    }
    return ownLength - length;
  }

  private pageAt(number: number): Page {
    const page = this.pages[number];
    assert(page !== undefined, 'use a handle of this store');
    return page;
  }

  /** Takes a slot of a page that has one; returns where it starts. */
  private takeSlot(page: Page): number {
    page.live += 1;
    this.slotBytesLive += page.slotBytes;
    if (page.freed !== 0) {
      const start = (page.freed - 1) << GRANULE_SHIFT;
      page.freed = page.bytes[start + 2]! | (page.bytes[start + 3]! << 8);
      return start;
    }
    const start = page.fresh;
    page.fresh += page.slotBytes;
    return start;
  }

  /** Gives a class one of its packed pages, an empty page or new memory; returns its number. */
  private openPage(sizeClass: number): number {
    const packed = this.firstListed[CLASSES + sizeClass]!;
    if (packed !== NONE) return this.unpack(this.pages[packed]!, packed);
    let number = this.empty.pop() ?? NONE;
    if (number === NONE) number = this.addPage();
    const page = this.pages[number]!;
    page.sizeClass = sizeClass;
    page.slotBytes = SLOT_BYTES[sizeClass]!;
    page.freed = 0;
    page.fresh = 0;
    this.list(page, number);
    return number;
  }

  private addPage(): number {
    let number = this.vacant.pop() ?? NONE;
    if (number === NONE) {
      number = this.pages.length;
      assert(number < PAGES_MAX, 'keep a byte store below 16 GiB');
      this.pages.push(new Page());
    }
    this.hold(this.pages[number]!, new Uint8Array(PAGE_BYTES), null);
    return number;
  }

  private hold(page: Page, bytes: Uint8Array, origins: Int32Array | null): void {
    this.pageBytesHeld += bytes.length - page.bytes.length;
    page.bytes = bytes;
    page.view = new DataView(bytes.buffer);
    page.origins = origins;
  }

  private pack(page: Page, number: number): void {
    const { bytes: old, origins: former, slotBytes } = page;
    const [bytes, origins] = [new Uint8Array(page.live * slotBytes), new Int32Array(page.live)];
    for (let [start, count] = [0, 0]; count < page.live; start += slotBytes) {
      if (!isLiveAt(old, start)) continue;
      origins[count] = former === null ? start : former[start / slotBytes]!;
      bytes.set(old.subarray(start, start + slotBytes), count * slotBytes);
      count += 1;
    }
    if (page.isListed) this.unlist(page);
    this.hold(page, bytes, origins);
    this.list(page, number);
  }

  private unpack(page: Page, number: number): number {
    const { bytes: old, slotBytes } = page;
    const bytes = new Uint8Array(PAGE_BYTES);
    page.origins?.forEach((origin, at) => {
      bytes.set(old.subarray(at * slotBytes, (at + 1) * slotBytes), origin);
    });
    page.freed = 0;
    for (let start = 0; start < page.fresh; start += slotBytes) {
      if (isLiveAt(bytes, start)) continue;
      bytes[start + 2] = page.freed & 0xff;
      bytes[start + 3] = page.freed >> 8;
      page.freed = (start >> GRANULE_SHIFT) + 1;
    }
    this.unlist(page);
    this.hold(page, bytes, null);
    this.list(page, number);
    return number;
  }

  /** Removes an empty page from its class, and caches or frees its memory. */
  private closePage(page: Page, number: number): void {
    if (page.isListed) this.unlist(page);
    if (this.empty.length < EMPTY_PAGES_KEPT && page.origins === null) {
      this.empty.push(number);
      return;
    }
    this.hold(page, NO_PAGE, null);
    this.vacant.push(number);
  }

  private list(page: Page, number: number): void {
    const first = this.firstListed[listOf(page)]!;
    page.previous = NONE;
    page.next = first;
    if (first !== NONE) this.pages[first]!.previous = number;
    this.firstListed[listOf(page)] = number;
    page.isListed = true;
  }

  private unlist(page: Page): void {
    if (page.previous === NONE) this.firstListed[listOf(page)] = page.next;
    else this.pages[page.previous]!.next = page.next;
    if (page.next !== NONE) this.pages[page.next]!.previous = page.previous;
    page.isListed = false;
  }
}
