/** A sync that the system refuses is never taken for one that was done. */

import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { FailedWrite, writing } from '../../../src/storage/failed-write.js';
import { syncDirectory } from '../../../src/storage/sync-directory.js';

/** Linux has directories of its own that refuse fsync with EINVAL. */
const REFUSES = '/proc/self';
const noProc = fs.existsSync(REFUSES) ? false : `there is no ${REFUSES}`;

t.test('a directory that the system will not sync is an error', { skip: noProc }, async (t) => {
  t.throws(() => syncDirectory(REFUSES), { code: 'EINVAL', syscall: 'fsync' });
  t.throws(() => writing(() => syncDirectory(REFUSES)), FailedWrite);
  const before = fs.readdirSync('/proc/self/fd').length;
  t.throws(() => syncDirectory(REFUSES), { code: 'EINVAL' });
  t.equal(fs.readdirSync('/proc/self/fd').length, before, 'it leaves nothing open');
});

t.test('a directory that is not there is an error', async (t) => {
  t.throws(() => syncDirectory(path.join(t.testdir({}), 'none')), { code: 'ENOENT' });
});

t.test('an error that is not a system error keeps its name', async (t) => {
  const fault = new TypeError('a fault of the program');
  t.throws(() => {
    writing(() => {
      throw fault;
    });
  }, fault);
  t.equal(
    writing(() => 7),
    7,
  );
});
