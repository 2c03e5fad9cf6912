/**
 * Checks one log segment by the rules of log/verify.ts, but continues after a fault and reports all
 * of them.
 */

import type { OptionalKeys } from '../encryption/cipher.js';
import { PageDamage } from '../log/pages.js';
import { CHAIN_START, RECORD_HEADER_BYTES, RecordHeader } from '../log/record.js';
import { PageFile } from './page-file.js';

/** An unknown checksum; the next record's chain is not checked. */
export const CRC_UNKNOWN = -1;

/** A position in the chain of records. */
export interface ChainPoint {
  /** Index of the last record. */
  readonly index: number;
  readonly term: number;
  /** Its checksum, or CRC_UNKNOWN. */
  readonly crc: number;
}

/** The position before index 1. */
export const INITIAL_POINT: ChainPoint = { index: 0, term: 0, crc: CHAIN_START };

export interface SegmentEvents {
  /** `index`: the record's, 0 where a page has none. */
  onFault(index: number, found: string): void;
  /** A record with a right checksum; `data` is valid during the call. */
  onRecord?(index: number, header: RecordHeader, data: Uint8Array): void;
}

export interface SegmentReading {
  /** The last record of the segment, or the point before it when the segment is empty. */
  readonly end: ChainPoint;
  readonly records: number;
  /** Highest commit hint beside a record, 0 for none. */
  readonly commitIndex: number;
  /** True if damage at the end hides records, which must not also be reported as missing. */
  readonly isEndHidden: boolean;
  /** True if the file was written meanwhile, which invalidates the findings. */
  readonly hasChanged: boolean;
}

export class RecordChain {
  records = 0;
  commitIndex = 0;
  isGapExplained = false;
  private readonly header = new RecordHeader();

  constructor(
    public point: ChainPoint,
    private readonly events: SegmentEvents,
    private readonly isOldest: boolean,
    private readonly keys: OptionalKeys,
  ) {}

  take(index: number, stored: Uint8Array): void {
    const { header, events, point } = this;
    this.records += 1;
    const wanted = point.index + 1;
    const isNext = index === wanted;
    if (index > wanted && !this.isGapExplained) {
      events.onFault(wanted, describeMissing(wanted, index - 1));
    } else if (index < wanted) {
      events.onFault(index, `the record is out of place, wanted ${wanted}`);
    }
    this.isGapExplained = false;
    const record = header.open(this.keys, index, stored);
    if (typeof record === 'string') {
      events.onFault(index, `the record ${record}`);
      this.point = { index, term: point.term, crc: CRC_UNKNOWN };
      return;
    }
    const mayBeginAnew = this.isOldest && this.records === 1;
    if (isNext && point.crc !== CRC_UNKNOWN && !header.follows(point.crc, mayBeginAnew)) {
      events.onFault(index, 'the record does not follow the record before it');
    }
    if (header.term < point.term) {
      events.onFault(index, `the record has term ${header.term} after ${point.term}`);
    }
    this.commitIndex = Math.max(this.commitIndex, header.commitIndex);
    this.point = { index, term: Math.max(header.term, point.term), crc: header.crc };
    events.onRecord?.(index, header, record.subarray(RECORD_HEADER_BYTES));
  }
}

export function describeMissing(from: number, to: number): string {
  return from === to ? 'the record is missing' : `the records ${from} to ${to} are missing`;
}

/**
 * Checks the segment in `directory`, yielding the bytes read so that the caller can limit the rate.
 * Its first record must follow `before`. `isOldest`: it may have been the log's first segment.
 */
export function* checkSegment(
  directory: string,
  before: ChainPoint,
  events: SegmentEvents,
  isOldest: boolean,
  keys?: OptionalKeys,
): Generator<number, SegmentReading> {
  const chain = new RecordChain(before, events, isOldest, keys);
  const reading = (hasChanged: boolean): SegmentReading => {
    const { point: end, records, commitIndex, isGapExplained: isEndHidden } = chain;
    return { end, records, commitIndex, isEndHidden, hasChanged };
  };
  let file: PageFile;
  try {
    file = PageFile.open(directory);
  } catch (error) {
    if (!(error instanceof PageDamage)) throw error;
    events.onFault(0, error.message);
    chain.isGapExplained = true;
    return reading(false);
  }
  try {
    let reportedBytes = 0;
    for (const item of file.walk()) {
      if (item.kind === 'damage') {
        const behind =
          chain.records === 0 ? '' : `, after the record of index ${chain.point.index}`;
        events.onFault(0, item.found + behind);
        chain.isGapExplained = true;
      } else {
        chain.take(item.key, item.value);
      }
      const bytes = file.bytesRead - reportedBytes;
      if (bytes === 0) continue;
      reportedBytes = file.bytesRead;
      yield bytes;
    }
    return reading(file.hasChanged());
  } finally {
    file.close();
  }
}
