/** A gap in the history is reported at the sound segment behind it, which a repair must keep. */
import fs from 'node:fs';
import t from 'tap';
import { condemnedBy, historyDirectory } from '../../../src/storage/history/history-directory.js';
import { segmentDirectory } from '../../../src/storage/log/segment-files.js';

t.test('a gap invalidates all earlier history, and damage only its own segment', async (t) => {
  const directory = t.testdir({});
  const segment = (first: number): string => segmentDirectory(historyDirectory(directory), first);
  for (const first of [1, 200, 300]) fs.mkdirSync(segment(first), { recursive: true });
  t.same(condemnedBy(directory, segment(200), 100), [segment(1)]);
  t.same(condemnedBy(directory, segment(200), 200), [segment(200)]);
});
