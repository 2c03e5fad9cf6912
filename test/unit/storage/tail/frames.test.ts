/** The format of the write-ahead tail: what a power cut may leave, and what is damage. */
import { createHash } from 'node:crypto';
import t from 'tap';
import {
  BLOCK_BYTES,
  decodeTail,
  emptyTail,
  FRAME_BYTES_MAX,
  FrameEncoder,
  SECTOR_BYTES,
} from '../../../../src/storage/tail/frames.js';

const DISK = new Uint8Array(16).fill(7);
const BLOCKS = 6;

/** A copy of `file` with one more frame, whose records have these sizes. */
function withFrame(file: Uint8Array, lap: number, block: number, first: number, sizes: number[]) {
  const frame = new Uint8Array(FRAME_BYTES_MAX);
  const values = sizes.map((size, at) => new Uint8Array(size).fill(first + at));
  const bytes = new FrameEncoder(frame, DISK, BLOCKS).encode(lap, block, { first, values }, true);
  const copy = file.slice();
  copy.set(frame.subarray(0, bytes), block * BLOCK_BYTES);
  return copy;
}

/** Each record as `index:size`, or the damage. */
function recordsIn(file: Uint8Array, disk = DISK): string {
  const found = decodeTail(file, disk);
  if (typeof found === 'string') return found;
  const isIntact = found.values.every((value, at) => value.every((b) => b === found.first + at));
  return isIntact ? found.values.map((v, at) => `${found.first + at}:${v.length}`).join(' ') : '?';
}

/** `before`, with those sectors of `after` from `block` on that have a bit in `pattern`. */
function torn(before: Uint8Array, after: Uint8Array, block: number, pattern: number): Uint8Array {
  const file = before.slice();
  for (let sector = 0; sector < 16; sector += 1) {
    const at = block * BLOCK_BYTES + sector * SECTOR_BYTES;
    if ((pattern >> sector) & 1) file.set(after.subarray(at, at + SECTOR_BYTES), at);
  }
  return file;
}

const NEW = emptyTail(DISK, BLOCKS);
const ONE = withFrame(NEW, 1, 0, 1, [100]);
const TWO = withFrame(ONE, 1, 1, 2, [3_000, 2_000]);
const THREE = withFrame(TWO, 1, 3, 4, [30]);

t.test('the records of a lap are read in order', async (t) => {
  t.equal(recordsIn(NEW), '');
  t.equal(recordsIn(THREE), '1:100 2:3000 3:2000 4:30');
  t.equal(recordsIn(withFrame(THREE, 1, 4, 5, [7_920])), '1:100 2:3000 3:2000 4:30 5:7920', 'full');
});

t.test('the format does not change', async (t) => {
  t.equal(
    createHash('sha256').update(THREE).digest('hex'),
    'c015fef87c4ad3231afd3bc263283994fbb5dd1cce9ca3e735ee0d21fcf99ddf',
  );
});

t.test('frames of an earlier lap are not read', async (t) => {
  t.equal(recordsIn(withFrame(THREE, 2, 0, 1, [50])), '1:50', 'although they would continue it');
  t.equal(recordsIn(withFrame(THREE, 2 ** 32, 0, 0, [])), '');
});

t.test('a torn last frame is dropped, whichever sectors were written', async (t) => {
  const patterns = Array.from({ length: 1_771 }, (_, at) => at * 37).concat(0x7fff, 0xfffe);
  const results = (before: Uint8Array, after: Uint8Array, block: number) =>
    new Set(patterns.map((pattern) => recordsIn(torn(before, after, block, pattern))));
  t.strictSame(results(ONE, TWO, 1), new Set(['1:100']));
  const nextLap = withFrame(THREE, 2, 0, 5, [5_000]);
  t.strictSame(results(THREE, nextLap, 0), new Set([recordsIn(THREE), '']));
});

t.test('a flipped bit in any byte is damage, in the last frame too', async (t) => {
  const file = THREE.slice();
  const missed: number[] = [];
  for (let at = 0; at < 4 * BLOCK_BYTES; at += 1) {
    file[at]! ^= 1 << (at % 8);
    const wanted = `sector ${Math.floor(at / SECTOR_BYTES)} has a wrong checksum`;
    if (decodeTail(file, DISK) !== wanted) missed.push(at);
    file[at] = THREE[at]!;
  }
  t.strictSame(missed, []);
});

t.test('damage is harmless where an older sector shows that no frame was completed', async (t) => {
  const flipped = (file: Uint8Array, at: number) => file.map((byte, i) => byte ^ Number(i === at));
  t.equal(recordsIn(flipped(ONE, BLOCK_BYTES + 7)), '1:100', 'in the next block');
  t.equal(recordsIn(ONE.slice().fill(9, 2 * BLOCK_BYTES)), '1:100', 'after it');
  t.equal(recordsIn(flipped(torn(ONE, TWO, 1, 0x7fff), BLOCK_BYTES)), '1:100', 'in a torn frame');
  t.match(recordsIn(ONE.slice().fill(9, BLOCK_BYTES)), 'sector 8 has a wrong checksum');
  t.match(recordsIn(withFrame(THREE, 2, 0, 5, [1]).fill(9, 0, BLOCK_BYTES)), 'sector 0 has a');
});

t.test(
  'a lap whose only frame is destroyed does not pass for the torn one before it',
  async (t) => {
    const tornFirst = torn(ONE, withFrame(ONE, 2, 0, 2, [10_000]), 0, 0xffff);
    t.equal(recordsIn(tornFirst), '');
    const next = withFrame(tornFirst, 3, 0, 2, [10]);
    t.equal(recordsIn(next), '2:10');
    t.equal(recordsIn(next.fill(0, 0, BLOCK_BYTES)), 'sector 0 has a wrong checksum');
  },
);

t.test('nothing after an empty frame counts', async (t) => {
  t.equal(recordsIn(NEW.slice().fill(0, BLOCK_BYTES)), '', 'in a new file');
  t.equal(recordsIn(withFrame(THREE, 2, 0, 0, []).fill(0, BLOCK_BYTES)), '', 'after a close');
});

t.test('a lost write before the last frame is damage', async (t) => {
  for (const pattern of [0x0001, 0x8000, 0xffff]) {
    t.equal(recordsIn(torn(THREE, ONE, 1, pattern)), 'the frame at block 1 is incomplete');
  }
  t.equal(recordsIn(withFrame(ONE, 1, 1, 3, [10])), 'the frame at block 1 is malformed');
});

t.test('a sector is valid only at its place in its own file', async (t) => {
  t.match(recordsIn(THREE, new Uint8Array(16)), 'wrong checksum', 'another disk');
  t.match(recordsIn(THREE.slice().copyWithin(512, 1_024, 1_536)), 'wrong checksum', 'moved');
  t.match(recordsIn(THREE.slice().fill(0, 3 * BLOCK_BYTES)), 'wrong checksum', 'zeroed');
  t.match(recordsIn(THREE.subarray(0, 3 * BLOCK_BYTES)), 'wrong checksum', 'a block is cut off');
  for (const size of [0, 100]) t.match(recordsIn(THREE.subarray(0, size)), `it has ${size} bytes`);
});
