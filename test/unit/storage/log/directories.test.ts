import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { makeDirectories } from '../../../../src/storage/log/directories.js';
import { openLog } from '../../../../src/storage/log/log.js';

t.test('directories are made level by level, and those that are there stay', async (t) => {
  const directory = path.join(t.testdir({ a: { file: 'x' } }), 'a', 'b', 'c');
  makeDirectories(directory);
  t.ok(fs.statSync(directory).isDirectory());
  makeDirectories(directory);
  t.equal(fs.readFileSync(path.join(directory, '../../file'), 'utf8'), 'x');
});

t.test('a directory that cannot be made fails with its errno, also below /proc', async (t) => {
  const file = path.join(t.testdir({ file: '' }), 'file');
  t.throws(() => makeDirectories(file), { code: 'ENOTDIR' });
  t.throws(() => makeDirectories(path.join(file, 'x')), { code: 'ENOTDIR' });
  t.throws(() => makeDirectories('/proc/nc/x'), { code: 'ENOENT' });
});

t.test('a log names the data directory that cannot be made', async (t) => {
  const opening = openLog({
    directory: '/proc/nc',
    nodeId: 1,
    onFatal: (reason) => t.fail(reason),
  });
  await t.rejects(opening, {
    code: 'FOLDER_UNUSABLE',
    message: 'Choose another data folder: /proc/nc cannot be made (ENOENT).',
  });
});
