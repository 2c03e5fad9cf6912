/**
 * Makes a small group of records durable with one write, before LMDB has them. Frames follow each
 * other from the start of the file, and one such pass is a lap.
 *
 * Invariant: a new lap begins only when LMDB has every record of the one before.
 */
import { TAIL_BLOCKS, TAIL_FRAME_BLOCKS_MAX } from '../limits.js';
import type { StateRecord } from '../log/state-record.js';
import {
  BLOCK_BYTES,
  blocksFor,
  decodeTail,
  EMPTY_RUN,
  emptyTail,
  FrameEncoder,
  type Run,
  type TailContents,
} from './frames.js';
import { TailFile, tailPath } from './tail-file.js';

/** Once this level is committed, no node goes back to a version that would ignore the tail. */
export const FEATURE_LEVEL_TAIL = 10;

/** What the state record says about a tail. */
export type TailOwner = Pick<StateRecord, 'diskId' | 'hasTail'>;

/** What the tail of a log holds, or a description of the damage. Null for a log without one. */
export function readWriteAheadTail(
  logDirectory: string,
  { diskId, hasTail }: TailOwner,
): TailContents | string | null {
  const bytes = TailFile.read(tailPath(logDirectory));
  if (bytes === null) return hasTail ? 'the file is missing' : null;
  return typeof bytes === 'string' ? bytes : decodeTail(bytes, diskId);
}

/** Durably gives a log an empty tail. LMDB must have the records of one that it replaces. */
export function createTail(
  logDirectory: string,
  diskId: Uint8Array,
  blocks = TAIL_BLOCKS,
): TailContents {
  TailFile.create(tailPath(logDirectory), emptyTail(diskId, blocks));
  return { ...EMPTY_RUN, lap: 0, blocks };
}

export class WriteAheadTail {
  private readonly file: TailFile;
  private readonly encoder: FrameEncoder;
  private readonly blocks: number;
  /** Invariant: no intact sector has a higher lap. */
  private lap: number;
  /** Where the next frame begins. At 0 it begins a new lap. */
  private block = 0;

  /** @param found what the file holds; LMDB must have these records */
  constructor(logDirectory: string, diskId: Uint8Array, found: TailContents) {
    this.file = TailFile.open(tailPath(logDirectory));
    this.encoder = new FrameEncoder(this.file.frame, diskId, found.blocks);
    this.blocks = found.blocks;
    this.lap = found.lap;
  }

  /** Makes the records durable. False, with nothing written, if they do not fit. */
  tryWrite(run: Run, isPlain: boolean): boolean {
    if (blocksFor(run) > Math.min(TAIL_FRAME_BLOCKS_MAX, this.blocks - this.block)) return false;
    if (this.block === 0) this.lap += 1;
    const bytes = this.encoder.encode(this.lap, this.block, run, isPlain);
    this.file.write(this.block, bytes);
    this.block += bytes / BLOCK_BYTES;
    return true;
  }

  /** LMDB has all records so far, so their frames may be overwritten. */
  rewind(): void {
    this.block = 0;
  }

  /** Durably invalidates all frames, so that a start cannot bring back a record that is removed. */
  endLap(): void {
    this.rewind();
    this.tryWrite(EMPTY_RUN, false);
    this.rewind();
  }

  close(): void {
    this.file.close();
  }
}
