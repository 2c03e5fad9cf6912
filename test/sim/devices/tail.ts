/**
 * The file of the write-ahead tail on simulated media. A write that a crash or an error interrupts
 * leaves some of its sectors. The blocks are kept like an environment, so that they are copied and
 * damaged with the others.
 */
import path from 'node:path';
import {
  BLOCK_BYTES,
  decodeFrame,
  FRAME_BYTES_MAX,
  SECTOR_BYTES,
} from '../../../src/storage/tail/frames.js';
import { TailFile } from '../../../src/storage/tail/tail-file.js';
import { divert, type Media, StoredEnvironment } from './media.js';

/** In a sector: the low half of its lap, and the first block of its frame. */
const LAP_OFFSET = 8;
const FRAME_OFFSET = 12;

/** The environment of a data directory's blocks, which is not among the segments. */
function blocksPlace(file: string): string {
  return path.join(file, '../../tail');
}

/** The records of the frames that were written whole in the current lap, for the checks. */
export function framedPlace(dataDirectory: string): string {
  return path.join(dataDirectory, 'framed');
}

function framedOf(file: string): string {
  return framedPlace(path.join(file, '../..'));
}

/** The first key of an environment whose damage a start may overlook. */
export function unusedBlocks(dataDirectory: string, place: string, { values }: StoredEnvironment) {
  if (place !== path.join(dataDirectory, 'tail')) return Number.POSITIVE_INFINITY;
  const sectors = [...values.values()].flatMap((block) => {
    const view = new DataView(block.buffer, block.byteOffset);
    return Array.from({ length: BLOCK_BYTES / SECTOR_BYTES }, (_, at) => ({
      lap: view.getUint32(at * SECTOR_BYTES + LAP_OFFSET),
      frame: view.getUint8(at * SECTOR_BYTES + FRAME_OFFSET),
    }));
  });
  const newest = Math.max(...sectors.map(({ lap }) => lap));
  // The newest frame may be torn, and is left out.
  return Math.max(...sectors.filter(({ lap }) => lap === newest).map(({ frame }) => frame));
}

/** The sectors of each block that an interrupted write leaves, a bit for each. */
const TEARS = [0x00, 0x01, 0x7f, 0x80, 0xfe, 0x55, 0xff];

class SimTailFile {
  private writes = 0;
  readonly frame = new Uint8Array(FRAME_BYTES_MAX);
  private readonly blocks: Map<number, Uint8Array>;
  private readonly framed: Map<number, Uint8Array>;

  constructor(
    private readonly media: Media,
    file: string,
  ) {
    this.blocks = media.environments.get(blocksPlace(file))!.values;
    this.framed = media.environments.get(framedOf(file))!.values;
  }

  write(block: number, bytes: number): void {
    this.writes += 1;
    if (block === 0) this.framed.clear();
    try {
      this.media.sync(() => {
        this.store(block, bytes, () => true);
        const { first, values } = decodeFrame(this.frame.subarray(0, bytes))!;
        for (const [at, value] of values.entries()) this.framed.set(first + at, value);
      });
    } catch (error) {
      const pattern = TEARS[this.writes % TEARS.length]!;
      this.store(block, bytes, (sector) => ((pattern >> (sector % 8)) & 1) === 1);
      throw error;
    }
  }

  close(): void {
    // Nothing is held open.
  }

  private store(block: number, bytes: number, isWritten: (sector: number) => boolean): void {
    for (let start = 0; start < bytes; start += BLOCK_BYTES) {
      const key = block + start / BLOCK_BYTES;
      const changed = this.blocks.get(key)!.slice();
      for (let at = start; at < start + BLOCK_BYTES; at += SECTOR_BYTES) {
        if (!isWritten(at / SECTOR_BYTES)) continue;
        changed.set(this.frame.subarray(at, at + SECTOR_BYTES), at - start);
      }
      this.blocks.set(key, changed);
    }
  }
}

divert(TailFile, 'create', (media, words) => {
  const [file, bytes] = words as [string, Uint8Array];
  const blocks = new StoredEnvironment();
  for (let at = 0; at < bytes.length; at += BLOCK_BYTES) {
    blocks.values.set(at / BLOCK_BYTES, bytes.slice(at, at + BLOCK_BYTES));
  }
  media.sync(() => {
    media.environments.set(blocksPlace(file), blocks);
    media.environments.set(framedOf(file), new StoredEnvironment());
  });
});
divert(TailFile, 'read', (media, [file]) => {
  const blocks = media.environments.get(blocksPlace(file as string));
  return blocks === undefined ? null : Buffer.concat([...blocks.values.values()]);
});
divert(TailFile, 'open', (media, [file]) => new SimTailFile(media, file as string));
