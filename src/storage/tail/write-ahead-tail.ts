/**
 * Makes a small group of records durable with one write, before LMDB has them. Frames follow each
 * other from the start of the file, and one such pass is a lap.
 *
 * Invariants:
 * 1. A frame is begun only when the one before it is durable. Nothing follows a failed write.
 * 2. A frame continues the indexes of its lap. An empty frame is the whole of its lap.
 * 3. A lap begins at block 0, with a number above that of every intact sector. A process never
 *    continues a lap that it found in the file.
 * 4. A lap begins only when LMDB durably has every record of the one before.
 * 5. LMDB removes its newest records only while the newest lap is empty.
 *
 * In the examples, `7:12` is a block of lap 7 with entry 12. test/golden/tail has such scripts.
 *
 * Laps (3 and 4). Old frames are never erased, so only the number tells them from new ones:
 *
 *     7:11  7:12  7:13    LMDB ends at 10, and a start would replay 11 to 13.
 *     7:11  7:12  7:13    Entry 14 does not fit, so LMDB commits 11 to 14.
 *     8:15  7:12  7:13    A start would replay only 15.
 *
 * The first sector of lap 8 that reaches the disk invalidates all of lap 7. That is why the commit
 * must come first.
 *
 * Truncation (5). A start replays whatever the newest lap has beyond the end of LMDB:
 *
 *     7:11  7:12  7:13    A new leader replaces 12 and 13. First, LMDB commits 11 to 13.
 *     8:-   7:12  7:13    An empty lap is written, and only then does LMDB remove 12 and 13.
 *
 * Without lap 8, a start would bring the old 12 and 13 back, or find them in conflict with
 * replacements that went straight into LMDB.
 *
 * A failed write (1, 3 and 4). It ends the node, but Linux may keep the new bytes in the page cache
 * and mark them clean. The next start then reads a frame that no sync will bring to the disk:
 *
 *     7:11  7:12  6:9     the page cache
 *     7:11  6:8   6:9     the disk
 *
 * If it wrote 7:13 next, a power cut would leave a hole before an acknowledged frame. Instead, it
 * commits 11 and 12 to LMDB and writes 8:13 to block 0, so nothing depends on the bytes that it
 * read. For the same reason, `endLap` writes even if the tail already seems to be empty.
 */
import { assert } from '../../collections/assert.js';
import { TAIL_BLOCKS, TAIL_FRAME_BLOCKS_MAX } from '../limits.js';
import type { StateRecord } from '../log/state-record.js';
import {
  BLOCK_BYTES,
  blocksFor,
  decodeTail,
  EMPTY_RUN,
  emptyTail,
  FrameEncoder,
  type TailContents,
  type TailRecords,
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
  /** The newest lap that was found or begun. No intact sector has a higher one. */
  private lap: number;
  /** Where the next frame begins: 0 <= block <= blocks. At 0 it begins a new lap. */
  private block = 0;
  /** The index after the last record of this lap. It has a meaning only while block > 0. */
  private nextIndex = 0;
  /** True during a write, and for good after one that failed. */
  private isWriting = false;

  /** @param found what the file holds; LMDB must have these records */
  constructor(logDirectory: string, diskId: Uint8Array, found: TailContents) {
    this.file = TailFile.open(tailPath(logDirectory));
    this.encoder = new FrameEncoder(this.file.frame, diskId, found.blocks);
    this.blocks = found.blocks;
    this.lap = found.lap;
  }

  /** Makes the records durable. False, with nothing written, if they do not fit. */
  tryWrite(run: TailRecords, isPlain: boolean): boolean {
    assert(run.values.length > 0, 'tail: only the end of a lap is an empty frame');
    if (blocksFor(run) > Math.min(TAIL_FRAME_BLOCKS_MAX, this.blocks - this.block)) return false;
    assert(this.block === 0 || run.first === this.nextIndex, 'tail: a frame continues its lap');
    this.writeFrame(run, isPlain);
    return true;
  }

  /** LMDB durably has all records up to `storedIndex`, so the next frame begins a new lap. */
  rewind(storedIndex: number): void {
    assert(this.block === 0 || storedIndex >= this.nextIndex - 1, 'tail: LMDB has the whole lap');
    this.block = 0;
  }

  /** Durably invalidates all frames, so that a start cannot bring back a record that is removed. */
  endLap(): void {
    assert(this.block === 0, 'tail: a lap ends only after LMDB has its records');
    this.writeFrame(EMPTY_RUN, false);
    this.block = 0;
  }

  close(): void {
    this.file.close();
  }

  private writeFrame(run: TailRecords, isPlain: boolean): void {
    assert(!this.isWriting, 'tail: nothing is written after a failed write');
    if (this.block === 0) this.lap += 1;
    const bytes = this.encoder.encode(this.lap, this.block, run, isPlain);
    this.isWriting = true;
    this.file.write(this.block, bytes);
    this.isWriting = false;
    this.block += bytes / BLOCK_BYTES;
    this.nextIndex = run.first + run.values.length;
  }
}
