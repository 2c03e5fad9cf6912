/** Each golden script of the write-ahead tail still has the output that was reviewed. */
import { readFileSync, writeFileSync } from 'node:fs';
import t from 'tap';
import { filesBelow, projectFile } from '../repo/paths.js';
import { runScript } from './script.js';
import { TailScript } from './tail-script.js';

const isUpdate = process.env['HOLDFAST_UPDATE_GOLDEN'] === '1';
const files = filesBelow('test/golden/tail');

t.ok(files.length >= 4, 'the scripts are there');
for (const file of files) {
  t.test(file, async (t) => {
    const expected = readFileSync(projectFile(file), 'utf8');
    const actual = runScript(expected, new TailScript(t.testdir({})));
    if (isUpdate && actual !== expected) writeFileSync(projectFile(file), actual);
    t.equal(actual, isUpdate ? actual : expected);
  });
}
