/** When a node's ballast is made and given back, and what the node tells of its disk meanwhile. */

import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import {
  LOG_FREE_BYTES_LOW,
  LOG_FREE_BYTES_RECOVERED,
  SEGMENT_BYTES_MAX,
} from '../../../src/limits.js';
import { ballastFor, DiskSpace, spaceDevice } from '../../../src/server/disk/disk-space.js';
import { BALLAST_PAUSE_MS, FREE_INODES_LOW } from '../../../src/server/limits.js';
import { giveBallastBack, readSpace, writeBallast } from '../../../src/storage/log/ballast.js';

const MIB = 1 << 20;
const WHOLE = ballastFor(0);
const LOW_MIB = LOG_FREE_BYTES_LOW / MIB;
const ROOMY_MIB = LOG_FREE_BYTES_RECOVERED / MIB;

/** A disk that others fill. */
class Disk {
  ballastBytes = 0;
  freeInodes = Number.POSITIVE_INFINITY;
  snapshotBytes = 0;
  nowMs = 0;
  grown = 0;
  fault = '';
  making: Promise<void> = Promise.resolve();
  readonly said: string[] = [];
  readonly space: DiskSpace;

  /** @param freeBytes without any ballast */
  constructor(public freeBytes: number) {
    const say = (_fields: object, text: string): void => void this.said.push(text);
    this.space = new DiskSpace({
      device: {
        read: async () => {
          const { ballastBytes } = this;
          return {
            freeBytes: this.freeBytes - ballastBytes,
            freeInodes: this.freeInodes,
            ballastBytes,
          };
        },
        grow: async (bytes) => {
          this.grown += 1;
          await this.making;
          if (this.fault !== '') throw new Error(this.fault);
          this.ballastBytes = bytes;
        },
        giveBack: () => {
          this.ballastBytes = 0;
        },
      },
      snapshotBytes: () => this.snapshotBytes,
      logger: { info: say, warn: say },
      nowMs: () => this.nowMs,
    });
  }
}

t.test('a ballast is more than one snapshot and two segments', (t) => {
  for (const bytes of [0, 1, SEGMENT_BYTES_MAX, 200 * MIB]) {
    t.ok(ballastFor(bytes) > bytes + 2 * SEGMENT_BYTES_MAX, `${bytes}`);
  }
  t.end();
});

t.test('the ballast is created if there is room, and freed when space runs out', async (t) => {
  const disk = new Disk(WHOLE + LOG_FREE_BYTES_RECOVERED);
  const { space } = disk;
  t.equal(space.freeMib, 0, 'not known before the first look');
  await space.look();
  t.equal(disk.ballastBytes, WHOLE);
  t.equal(space.freeMib, ROOMY_MIB);
  disk.freeBytes = WHOLE + LOG_FREE_BYTES_LOW;
  await space.look();
  t.equal(disk.ballastBytes, WHOLE, 'as long as the node is not low');

  disk.freeBytes -= MIB;
  await space.look();
  t.equal(disk.ballastBytes, 0);
  t.equal(space.freeBytes, WHOLE + LOG_FREE_BYTES_LOW - MIB, 'the log has it');
  t.equal(space.freeMib, LOW_MIB - 1, 'and the node is as low as before');
  disk.freeBytes = WHOLE + LOG_FREE_BYTES_RECOVERED - 1;
  await space.look();
  t.equal(disk.ballastBytes, 0, 'not to and fro');
  disk.freeBytes += 1;
  await space.look();
  t.equal(disk.ballastBytes, WHOLE);
  await space.look();
  const [whole, low] = [
    'the disk has enough free space, and the ballast is complete',
    'the disk is low: not enough free space for the ballast',
  ];
  t.strictSame(disk.said, [whole, low, whole], 'each is said once');
});

t.test('a disk with few inodes is low, until it has twice as many', async (t) => {
  const disk = new Disk(4_096 * MIB);
  const isLowWith = async (freeInodes: number): Promise<boolean> => {
    disk.freeInodes = freeInodes;
    await disk.space.look();
    return disk.space.freeMib < LOW_MIB;
  };
  t.equal(await isLowWith(FREE_INODES_LOW), false);
  t.equal(await isLowWith(FREE_INODES_LOW - 1), true);
  t.match(disk.said.at(-1), /not enough free inodes/);
  t.equal(await isLowWith(2 * FREE_INODES_LOW - 1), true);
  t.equal(await isLowWith(2 * FREE_INODES_LOW), false);
});

t.test('the start measures the disk, but does not wait for the ballast', async (t) => {
  const disk = new Disk(4_096 * MIB);
  let onMade = (): void => undefined;
  disk.making = new Promise((resolve) => {
    onMade = resolve;
  });
  await disk.space.start();
  disk.space.close();
  t.equal(disk.space.freeBytes, 4_096 * MIB, 'no metric says that it is full');
  t.equal(disk.ballastBytes, 0);
  onMade();
});

t.test('a disk that never had room for the ballast is reported as low', async (t) => {
  const disk = new Disk(WHOLE);
  await disk.space.look();
  await disk.space.look();
  t.equal(disk.grown, 0);
  t.equal(disk.space.freeMib, 1, '0 would say nothing');
  disk.freeBytes = 0;
  await disk.space.look();
  t.equal(disk.space.freeMib, 1, 'also without a byte left');
  t.strictSame(disk.said, ['the disk is low: not enough free space for the ballast']);
});

t.test('the ballast grows with the snapshot, also from a partial file', async (t) => {
  const disk = new Disk(4_096 * MIB);
  disk.ballastBytes = 5;
  await disk.space.look();
  t.equal(disk.ballastBytes, WHOLE);
  disk.snapshotBytes = SEGMENT_BYTES_MAX;
  await disk.space.look();
  t.equal(disk.ballastBytes, WHOLE + SEGMENT_BYTES_MAX);
});

t.test('a failure to create the ballast is logged, and retried after a pause', async (t) => {
  const disk = new Disk(4_096 * MIB);
  disk.fault = 'EIO';
  for (let look = 0; look < 3; look += 1) await disk.space.look();
  t.equal(disk.grown, 1);
  t.strictSame(disk.said, ['the ballast file cannot be maintained']);
  disk.fault = '';
  disk.nowMs = BALLAST_PAUSE_MS;
  await disk.space.look();
  t.equal(disk.ballastBytes, WHOLE);
});

function blocksOf(directory: string): number {
  return fs.statSync(path.join(directory, 'ballast')).blocks * 512;
}

t.test('on a real disk the ballast occupies its space, with either method', async (t: Test) => {
  const directory = t.testdir({});
  t.equal(giveBallastBack(directory), false, 'there is none');
  t.equal((await readSpace(directory)).ballastBytes, 0);
  await spaceDevice(directory).grow(3 * MIB);
  t.equal((await readSpace(directory)).ballastBytes, 3 * MIB);
  t.ok(blocksOf(directory) >= 3 * MIB, 'in blocks');
  const file = path.join(directory, 'ballast');
  fs.truncateSync(file, MIB + 1);
  await writeBallast(file, 3 * MIB);
  t.equal((await readSpace(directory)).ballastBytes, 3 * MIB, 'written from where it ended');
  t.ok(blocksOf(directory) >= 3 * MIB);
  t.equal(giveBallastBack(directory), true);
  t.equal((await readSpace(directory)).ballastBytes, 0);
});
