/**
 * A recorded program: `STEP DISK` carries out one step of the storage layer on the data directory
 * below DISK. The files of the history need only the right names.
 */
import fs from 'node:fs';
import path from 'node:path';
import { writeWhole } from '../../../src/ops/recovery/whole-directory.js';
import { openRedactionKey } from '../../../src/server/disk/redaction-key.js';
import * as history from '../../../src/storage/history/history-directory.js';
import { makeDirectories } from '../../../src/storage/log/directories.js';
import { prepareDirectories } from '../../../src/storage/log/opening.js';
import { segmentDirectory } from '../../../src/storage/log/segment-files.js';
import { snapshotPath } from '../../../src/storage/snapshots/snapshot-directory.js';
import { SnapshotFiles, writeDurably } from '../../../src/storage/snapshots/snapshot-files.js';
import { syncDirectory } from '../../../src/storage/sync-directory.js';
import {
  outgrowSegment,
  replaceEntries,
  SEGMENT_BYTES,
} from '../../unit/storage/log/outgrown-segment.js';

const [step = '', disk = ''] = process.argv.slice(2);
const data = path.join(disk, 'a/b/data');

/** Four segments, and a snapshot at the end of each but the last. */
function fill(): void {
  for (const first of [1, 11, 21, 31]) {
    const segment = segmentDirectory(path.join(data, 'log'), first);
    fs.mkdirSync(segment, { recursive: true });
    writeDurably(path.join(segment, 'data.mdb'), new Uint8Array(100_000).fill(1));
    if (first === 1) continue;
    const index = first - 1;
    const files = new SnapshotFiles(snapshotPath(data, index));
    files.add(new Uint8Array(10));
    const clusterId = new Uint8Array(16);
    files.finish({
      clusterId,
      index,
      term: 1,
      stampMs: 0,
      revision: index,
      digest: '0'.repeat(32),
    });
  }
}

function flushAll(): void {
  for (const name of ['', ...fs.readdirSync(disk, { recursive: true, encoding: 'utf8' })]) {
    syncDirectory(path.join(disk, name));
  }
}

function retire(): void {
  history.keepSegments(data, 31);
  history.keepSnapshots(data, 30);
}

const STEPS: Record<string, () => unknown> = {
  fill: () => [fill(), flushAll()],
  'fill the history': () => {
    fill();
    retire();
    for (const first of [1, 11, 21]) {
      fs.rmSync(segmentDirectory(path.join(data, 'log'), first), { recursive: true });
    }
    flushAll();
  },
  'leave a segment unflushed': () => fs.mkdirSync(segmentDirectory(path.join(data, 'log'), 41)),
  start: () => [makeDirectories(data), prepareDirectories(data)],
  publish: () => writeWhole(data, async (draft) => draft),
  'make a key': () => openRedactionKey(data),
  retire,
  trim: () => history.trimHistory(data, 150_000),
  cut: () =>
    history.cutHistory(data, [
      { file: segmentDirectory(history.historyDirectory(data), 11), index: 11 },
    ]),
  wipe: () => history.wipeHistory(data),
};
for (const [kind, bytes] of Object.entries(SEGMENT_BYTES)) {
  STEPS[`outgrow ${kind}`] = () => outgrowSegment(data, bytes);
  STEPS[`truncate ${kind}`] = () => replaceEntries(data, bytes);
}

await STEPS[step]!();
