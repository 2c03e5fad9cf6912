/**
 * Syncs a directory in each of the ways of src/io and says how it went: directory-syncer.js
 * DIRECTORY. Started by sync-directory.test.ts, under a disk that fails.
 */
import path from 'node:path';
import {
  draftPath,
  openSnapshots,
  publishSnapshot,
  removeSnapshot,
} from '../../../src/storage/snapshots/snapshot-directory.js';
import {
  chunkFile,
  SnapshotFiles,
  writeDurably,
} from '../../../src/storage/snapshots/snapshot-files.js';
import { syncDirectory } from '../../../src/storage/sync-directory.js';

const [directory = ''] = process.argv.slice(2);
const draft = draftPath(directory, 7);

const WAYS: readonly (readonly [string, () => unknown])[] = [
  ['a folder', () => syncDirectory(directory)],
  ['the start', () => openSnapshots(directory, () => undefined)],
  [
    'a file',
    () => writeDurably(chunkFile(new SnapshotFiles(draft).directory, 0), Buffer.from('a')),
  ],
  ['a rename', () => publishSnapshot(directory, draft, 7)],
  ['a removal', () => removeSnapshot(path.join(directory, 'snapshots', 'removed'))],
];

for (const [name, way] of WAYS) {
  let said = 'done';
  try {
    way();
  } catch (error) {
    said = `${(error as Error).name} ${(error as Error).message}`;
  }
  process.stdout.write(`${name}: ${said}\n`);
}
