/**
 * The disk format of the write-ahead tail, which must never change. Integers are big-endian.
 *
 * The file is a sequence of 4 KiB blocks, and a frame is 1 to 16 whole blocks:
 *
 *     block  0         1         2         3         4
 *            +---------+-------------------+---------+--------------------
 *            | frame 0 | frame 1           | frame 3 | left by earlier laps
 *            +---------+-------------------+---------+--------------------
 *
 * A block is eight sectors of 512 bytes. Each has a header, because any may reach the disk alone:
 *
 *     byte   0     4         12      13       14      15     16          512
 *            +-----+---------+-------+--------+-------+------+-----------+
 *            | CRC | lap     | frame | blocks | plain | zero | payload   |
 *            +-----+---------+-------+--------+-------+------+-----------+
 *
 *     CRC     covers bytes 4 to 511. Its seed is the CRC of the disk id, xor
 *             (blocks of the file × 2^16 + number of the sector in the file).
 *     frame   is the first block of the sector's frame, and `blocks` is that frame's length.
 *     plain   is 1 if the frame has unencrypted records.
 *
 * The payloads of a frame's sectors are joined, so a record may span sectors:
 *
 *            +-----------------+-----------+------------+--------+-----+-------+
 *            | u64 first index | u32 count | u32 length | record | ... | zeros |
 *            +-----------------+-----------+------------+--------+-----+-------+
 *
 * Invariant: every sector has a right checksum, from the file's creation on. A power cut leaves
 * each sector wholly old or wholly new, so a wrong checksum is always damage.
 */
import { crc32 } from 'node:zlib';
import { assert } from '../../collections/assert.js';
import { TAIL_BLOCKS, TAIL_FRAME_BLOCKS_MAX } from '../limits.js';
import { viewOf } from '../log/record.js';
import { getU64, setU64 } from '../log/u64.js';

export const SECTOR_BYTES = 512;
export const BLOCK_BYTES = 4_096;
export const FRAME_BYTES_MAX = TAIL_FRAME_BLOCKS_MAX * BLOCK_BYTES;
const SECTORS_PER_BLOCK = BLOCK_BYTES / SECTOR_BYTES;

/** Offsets in a sector. */
const LAP = 4;
const FRAME = 12;
const BLOCKS = 13;
const IS_PLAIN = 14;
const PAYLOAD = 16;
const SECTOR_PAYLOAD_BYTES = SECTOR_BYTES - PAYLOAD;
const BLOCK_PAYLOAD_BYTES = SECTORS_PER_BLOCK * SECTOR_PAYLOAD_BYTES;

/** Offsets in a payload. */
const COUNT = 8;
const RECORDS = 12;
const LENGTH_BYTES = 4;

/** Consecutive records from the index `first` on, as LMDB stores them. */
export interface TailRecords {
  readonly first: number;
  readonly values: readonly Uint8Array[];
}

export const EMPTY_RUN: TailRecords = { first: 0, values: [] };

export interface TailContents extends TailRecords {
  /** The highest lap of any intact sector. Only its frames count. */
  readonly lap: number;
  readonly blocks: number;
}

/** A sector is valid only at its own place, in a file of this size on this disk. */
function saltOf(diskId: Uint8Array, fileBlocks: number): number {
  return crc32(diskId) ^ (fileBlocks << 16);
}

/** The blocks that a frame of these records needs. */
export function blocksFor({ values }: TailRecords): number {
  let bytes = RECORDS;
  for (const value of values) bytes += LENGTH_BYTES + value.length;
  return Math.ceil(bytes / BLOCK_PAYLOAD_BYTES);
}

export class FrameEncoder {
  private readonly salt: number;
  private readonly view: DataView;
  private readonly payload = new Uint8Array(TAIL_FRAME_BLOCKS_MAX * BLOCK_PAYLOAD_BYTES);
  private readonly payloadView = viewOf(this.payload);
  /** For each sector: its share of the payload, and the bytes that its checksum covers. */
  private readonly parts: readonly { readonly share: Uint8Array; readonly checked: Uint8Array }[];

  /** @param target FRAME_BYTES_MAX bytes, whose beginning receives each frame */
  constructor(
    private readonly target: Uint8Array,
    diskId: Uint8Array,
    private readonly fileBlocks: number,
  ) {
    assert(fileBlocks <= TAIL_BLOCKS, 'tail: the number of a block fits one byte');
    this.salt = saltOf(diskId, fileBlocks);
    this.view = viewOf(target);
    this.parts = Array.from({ length: FRAME_BYTES_MAX / SECTOR_BYTES }, (_, at) => ({
      share: this.payload.subarray(at * SECTOR_PAYLOAD_BYTES, (at + 1) * SECTOR_PAYLOAD_BYTES),
      checked: target.subarray(at * SECTOR_BYTES + LAP, (at + 1) * SECTOR_BYTES),
    }));
  }

  /** Encodes the frame that begins at `block`, and returns its length in bytes. */
  encode(lap: number, block: number, run: TailRecords, isPlain: boolean): number {
    const { target, view } = this;
    const blocks = blocksFor(run);
    assert(blocks <= TAIL_FRAME_BLOCKS_MAX, 'tail: a frame fits its buffer');
    assert(block + blocks <= this.fileBlocks, 'tail: a frame ends within the file');
    this.payload.fill(0, this.pack(run), blocks * BLOCK_PAYLOAD_BYTES);
    for (let sector = 0; sector < blocks * SECTORS_PER_BLOCK; sector += 1) {
      const { share, checked } = this.parts[sector]!;
      const at = sector * SECTOR_BYTES;
      setU64(view, at + LAP, lap);
      target[at + FRAME] = block;
      target[at + BLOCKS] = blocks;
      target[at + IS_PLAIN] = Number(isPlain);
      target.set(share, at + PAYLOAD);
      view.setUint32(at, crc32(checked, (this.salt ^ (block * SECTORS_PER_BLOCK + sector)) >>> 0));
    }
    return blocks * BLOCK_BYTES;
  }

  /** Returns where the payload ends. */
  private pack({ first, values }: TailRecords): number {
    setU64(this.payloadView, 0, first);
    this.payloadView.setUint32(COUNT, values.length);
    let at = RECORDS;
    for (const value of values) {
      this.payloadView.setUint32(at, value.length);
      this.payload.set(value, at + LENGTH_BYTES);
      at += LENGTH_BYTES + value.length;
    }
    return at;
  }
}

/** The contents of a new file, in which each block is an empty frame of lap 0. */
export function emptyTail(diskId: Uint8Array, blocks: number): Uint8Array {
  const bytes = new Uint8Array(blocks * BLOCK_BYTES);
  const frame = new Uint8Array(FRAME_BYTES_MAX);
  const encoder = new FrameEncoder(frame, diskId, blocks);
  for (let block = 0; block < blocks; block += 1) {
    bytes.set(frame.subarray(0, encoder.encode(0, block, EMPTY_RUN, false)), block * BLOCK_BYTES);
  }
  return bytes;
}

function sectorsOf(bytes: Uint8Array): Uint8Array[] {
  return Array.from({ length: Math.floor(bytes.length / SECTOR_BYTES) }, (_, at) =>
    bytes.subarray(at * SECTOR_BYTES, (at + 1) * SECTOR_BYTES),
  );
}

/** The records of one whole frame. Null if they exceed it. */
export function decodeFrame(frame: Uint8Array): TailRecords | null {
  const joined = Buffer.concat(sectorsOf(frame).map((sector) => sector.subarray(PAYLOAD)));
  const payload = new Uint8Array(joined);
  const view = viewOf(payload);
  const values: Uint8Array[] = [];
  for (let left = view.getUint32(COUNT), at = RECORDS; left > 0; left -= 1) {
    const start = at + LENGTH_BYTES;
    if (start > payload.length) return null;
    at = start + view.getUint32(at);
    if (at > payload.length) return null;
    values.push(payload.subarray(start, at));
  }
  return { first: getU64(view, 0), values };
}

/** What a sector belongs to, if not to the frame of the newest lap that begins at some block. */
const EARLIER_LAP = -1;
const DAMAGED = -2;

/** The newest lap of any intact sector, and what each sector belongs to. */
function survey(sectors: readonly Uint8Array[], salt: number): { lap: number; owners: number[] } {
  const laps = sectors.map((sector, at) => {
    const view = viewOf(sector);
    const isIntact = crc32(sector.subarray(LAP), (salt ^ at) >>> 0) === view.getUint32(0);
    return isIntact ? getU64(view, LAP) : DAMAGED;
  });
  const lap = Math.max(0, ...laps);
  const owners = laps.map((each, at) => {
    if (each === lap) return sectors[at]![FRAME]!;
    return each === DAMAGED ? DAMAGED : EARLIER_LAP;
  });
  return { lap, owners };
}

/**
 * The records of the newest lap, or a description of the damage. The bytes may be anything, so
 * nothing is asserted about them.
 *
 * A frame that may have been acknowledged is never dropped. Only an intact sector of an earlier lap
 * proves that the write at its place never finished. Here are three frames of one block, with the
 * lap of each sector, or x for a wrong checksum:
 *
 *     77777777 77777777 66666666   Two frames. The third was never begun.
 *     77777777 77677767 66666666   One frame. The second is torn, so it was not acknowledged.
 *     77777777 7x677767 66666666   The same, because a 6 still proves it.
 *     77777777 7x777777 66666666   Damage: the x may have been a 7.
 *     77777777 xxxxxxxx 66666666   Damage, for the same reason.
 *     77777777 77677767 77777777   Damage: the third frame shows that the second was once whole.
 *     77877777 77777777 66666666   No frames. Lap 8 has begun, so LMDB has all of lap 7.
 *     xxxxxxxx 77777777 66666666   Damage: block 0 may have been all of lap 8.
 */
export function decodeTail(bytes: Uint8Array, diskId: Uint8Array): TailContents | string {
  const blocks = bytes.length / BLOCK_BYTES;
  if (!Number.isInteger(blocks) || blocks < 1 || blocks > TAIL_BLOCKS) {
    return `it has ${bytes.length} bytes, wanted ${TAIL_BLOCKS * BLOCK_BYTES}`;
  }
  const { lap, owners } = survey(sectorsOf(bytes), saltOf(diskId, blocks));
  if (owners.every((owner) => owner === DAMAGED)) {
    return 'every sector has a wrong checksum: it is cut short, overwritten or of another node';
  }
  // The newest lap may have had only this block, and then no other sector shows that it existed.
  if (owners.slice(0, SECTORS_PER_BLOCK).every((owner) => owner === DAMAGED)) {
    return 'sector 0 has a wrong checksum';
  }
  const run = decodeLap(bytes, owners);
  return typeof run === 'string' ? run : { ...run, lap, blocks };
}

/** Any intact sector of a frame gives its length. Without one, only the first block is examined. */
function frameBlocksAt(bytes: Uint8Array, owners: readonly number[], block: number): number {
  const sector = owners.indexOf(block);
  return sector < 0 ? 1 : Math.max(1, bytes[sector * SECTOR_BYTES + BLOCKS]!);
}

/** Joins the frames of the newest lap, up to the first that was not written whole. */
function decodeLap(bytes: Uint8Array, owners: readonly number[]): TailRecords | string {
  const values: Uint8Array[] = [];
  let [first, block] = [0, 0];
  while (block * BLOCK_BYTES < bytes.length) {
    const start = block * SECTORS_PER_BLOCK;
    const end = start + frameBlocksAt(bytes, owners, block) * SECTORS_PER_BLOCK;
    const frame = owners.slice(start, end);
    if (frame.includes(EARLIER_LAP)) break;
    if (frame.includes(DAMAGED)) {
      return `sector ${start + frame.indexOf(DAMAGED)} has a wrong checksum`;
    }
    const run = decodeFrame(bytes.subarray(start * SECTOR_BYTES, end * SECTOR_BYTES));
    if (values.length === 0) first = run?.first ?? 0;
    if (run?.first !== first + values.length || frame.some((owner) => owner !== block)) {
      return `the frame at block ${block} is malformed`;
    }
    // An empty frame is the whole of its lap.
    if (block === 0 && run.values.length === 0) return EMPTY_RUN;
    values.push(...run.values);
    block = end / SECTORS_PER_BLOCK;
  }
  // A frame is begun only when the one before it is durable.
  if (owners.some((owner) => owner > block)) return `the frame at block ${block} is incomplete`;
  return { first, values };
}

/** True if a sector of any lap has a part of an unencrypted record. */
export function hasPlainRecords(bytes: Uint8Array): boolean {
  return sectorsOf(bytes).some((sector) => sector[IS_PLAIN] === 1);
}
