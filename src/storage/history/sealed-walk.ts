/**
 * Iterates over the sealed entries of history and log, verifying checksums and their chain. It
 * reads the files directly, because LMDB would share an environment with the log thread. The caller
 * must have sealed the log after the last index that it wants.
 */

import type { OptionalKeys } from '../encryption/cipher.js';
import { corruptLog } from '../log/log-error.js';
import { PageDamage } from '../log/pages.js';
import { RECORD_HEADER_BYTES, RecordHeader } from '../log/record.js';
import { PageFile, type PageItem } from '../scrub/page-file.js';
import { historySegments, isRecordedGap } from './history-directory.js';

interface OpenSegment {
  readonly first: number;
  /** First index of the segment after it. */
  readonly until: number;
  readonly segmentPath: string;
  readonly file: PageFile;
  readonly items: Iterator<PageItem, void>;
}

/** The first index and the directory of each segment, in ascending order. */
export type SegmentList = readonly (readonly [number, string])[];

/** The entry is missing for a known reason, which is no damage. */
export class RecordedGap extends Error {}

export class SealedWalk {
  private readonly header = new RecordHeader();
  private segment: OpenSegment | null = null;
  private lastCrc = -1;

  /** `index`: that of the entry before the first one wanted. `listed` saves the first listing. */
  constructor(
    private readonly dataDirectory: string,
    public index: number,
    private readonly keys?: OptionalKeys,
    private readonly lastIndex = Number.POSITIVE_INFINITY,
    private listed?: SegmentList,
  ) {}

  /** The data of the next entry, valid until the next call. Throws LogError or RecordedGap. */
  next(): Uint8Array {
    const index = this.index + 1;
    if (index > this.lastIndex) throw new RecordedGap();
    for (;;) {
      const segment = this.segmentOf(index);
      const found = this.recordIn(segment, index);
      if (typeof found !== 'string') {
        this.lastCrc = this.header.crc;
        this.index = index;
        return found.subarray(RECORD_HEADER_BYTES);
      }
      // A follower may have truncated into a sealed segment and appended to it again.
      const hasChanged = segment.file.hasChanged();
      this.close();
      if (hasChanged) continue;
      const isGap = found === missing(index) && isRecordedGap(this.dataDirectory, segment.until);
      throw isGap ? new RecordedGap() : corruptLog(segment.segmentPath, found);
    }
  }

  close(): void {
    this.segment?.file.close();
    this.segment = null;
  }

  /** The record of `index`, or an error message. */
  private recordIn({ first, items }: OpenSegment, index: number): Uint8Array | string {
    const { value: item } = items.next();
    if (!item) return missing(index);
    if (item.kind === 'damage') return `the record of index ${index} cannot be read: ${item.found}`;
    if (item.key !== index) return missing(index);
    const { header, lastCrc } = this;
    const record = header.open(this.keys, index, item.value);
    const isSound = typeof record !== 'string';
    if (isSound && (lastCrc < 0 || header.follows(lastCrc, index === first))) return record;
    return `the record of index ${index} is damaged`;
  }

  private segmentOf(index: number): OpenSegment {
    if (this.segment !== null && index < this.segment.until) return this.segment;
    this.close();
    this.segment = openSegment(this.dataDirectory, index, this.listed);
    this.listed = undefined;
    return this.segment;
  }
}

function missing(index: number): string {
  return `the record of index ${index} is missing`;
}

/** Opens the segment that holds `index`, wherever it is by now. */
function openSegment(dataDirectory: string, index: number, listed?: SegmentList): OpenSegment {
  let tried = '';
  let fault = missing(index);
  for (;;) {
    const segments = (tried === '' && listed) || [...historySegments(dataDirectory)];
    const at = segments.findLastIndex(([first]) => first <= index);
    const [first, segmentPath] = segments[at] ?? [0, ''];
    // A segment moves at most once, so a second failure at the same path is damage.
    if (segmentPath === '' || segmentPath === tried)
      throw corruptLog(segmentPath || dataDirectory, fault);
    try {
      const file = PageFile.open(segmentPath);
      const until = segments[at + 1]?.[0] ?? Number.POSITIVE_INFINITY;
      return { first, until, segmentPath, file, items: file.walk(index) };
    } catch (error) {
      if (!(error instanceof PageDamage)) throw error;
      tried = segmentPath;
      fault = error.message;
    }
  }
}
