/**
 * The records are those of the last release. The other tests compare the code with the records, so
 * without this one a name could be removed together with its line.
 */
import fs from 'node:fs';
import t from 'tap';
import { readPage } from '../docs/markdown.js';
import { fileAt, LAST_RELEASE_COMMIT, testWithOldBuild } from '../model/older-build.js';
import { projectFile } from '../repo/paths.js';
import { except, linesOf, readRecord, unannouncedRemovals } from './record.js';

testWithOldBuild(t, 'no record has silently lost a name of the last release', async (t) => {
  const files = fs.readdirSync(projectFile('test/public')).filter((file) => file.endsWith('.txt'));
  for (const file of files) {
    const released = linesOf(fileAt(LAST_RELEASE_COMMIT, `test/public/${file}`));
    const recorded = readRecord(file.replace('.txt', ''));
    const lost =
      file === 'feature-levels.txt'
        ? except(released, recorded)
        : unannouncedRemovals(released, recorded, readPage('CHANGELOG.md'));
    t.ok(released.length > 0, `the release has ${released.length} lines of ${file}`);
    t.strictSame(lost, [], `${file} keeps them`);
  }
});
