import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import t from 'tap';
import { writeWhole } from '../../../src/ops/recovery/whole-directory.js';

const NOBODY = 65_534;

t.test('a backup can be put in a directory that may be written, but not read', async (t) => {
  const box = fs.mkdtempSync(path.join(tmpdir(), 'holdfast-box-'));
  t.teardown(() => fs.rmSync(box, { recursive: true }));
  const isRoot = process.geteuid?.() === 0;
  if (isRoot) fs.chownSync(box, NOBODY, NOBODY);
  fs.chmodSync(box, 0o333);
  if (isRoot) process.seteuid?.(NOBODY);
  try {
    await writeWhole(path.join(box, 'backup'), async (draft) => {
      fs.writeFileSync(path.join(draft, 'file'), 'whole');
      return draft;
    });
  } finally {
    if (isRoot) process.seteuid?.(0);
    fs.chmodSync(box, 0o700);
  }
  t.same(fs.readdirSync(box, { recursive: true }), ['backup', 'backup/file']);
});
