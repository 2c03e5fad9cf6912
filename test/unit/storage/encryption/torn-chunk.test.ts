/** A download that a power cut has torn is not reported as plain text. */
import path from 'node:path';
import t from 'tap';
import { findPlainFiles } from '../../../../src/storage/encryption/plain-files.js';

t.test('a chunk that lost its first sector is not plain, unless repair put it aside', async (t) => {
  const chunks = {
    'chunk-000000': Buffer.concat([Buffer.alloc(512), Buffer.alloc(512, 7)]),
    'chunk-000001': 'plain text',
  };
  const directory = t.testdir({
    'damaged-1': { 'snapshot-1': chunks },
    snapshots: { 'incoming-2': { ...chunks } },
  });
  t.strictSame(
    findPlainFiles(directory).map((file) => path.relative(directory, file)),
    [
      'damaged-1/snapshot-1/chunk-000000',
      'damaged-1/snapshot-1/chunk-000001',
      'snapshots/incoming-2/chunk-000001',
    ],
  );
});
