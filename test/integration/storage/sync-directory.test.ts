/** A failed fsync of a directory is always reported. Needs cc for the fsync shim. */

import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { matchExactly } from '../../repo/match-exactly.js';
import { Shim } from '../../shim/fsync-shim.js';
import { Child } from '../../unit/child.js';

const SYNCER = 'test/integration/storage/directory-syncer.ts';

t.test('on a disk that fails, every way to sync a directory says so', async (t) => {
  const directory = t.testdir({ data: { snapshots: { removed: { MANIFEST: 'a' } } } });
  const data = path.join(directory, 'data');
  const shim = new Shim(directory);
  for (const code of ['EIO', 'ENOSPC'] as const) {
    fs.rmSync(path.join(data, 'snapshots'), { recursive: true });
    fs.mkdirSync(path.join(data, 'snapshots', 'removed'), { recursive: true });
    fs.writeFileSync(path.join(data, 'snapshots', 'removed', 'MANIFEST'), 'a');
    shim.fail(code);
    const failing = new Child(t, SYNCER, [data], shim.environment);
    t.equal((await failing.ended).code, 0, failing.errors);
    matchExactly(t, failing.lines, [
      new RegExp(`^a folder: Error ${code}: .*, fsync$`),
      new RegExp(`^the start: Error ${code}: .*, fsync$`),
      new RegExp(`^a file: FailedWrite ${code}: .*, fsync$`),
      new RegExp(`^a rename: Error ${code}: .*, fsync$`),
      new RegExp(`^a removal: FailedWrite ${code}: .*, fsync$`),
    ]);
  }
  fs.rmSync(path.join(data, 'snapshots'), { recursive: true });
  shim.pass();
  const sound = new Child(t, SYNCER, [data], shim.environment);
  await sound.ended;
  t.equal(sound.lines.filter((line) => line.endsWith(': done')).length, 5, `${sound.lines}`);
});
