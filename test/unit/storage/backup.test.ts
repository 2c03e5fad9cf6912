/** What makes a backup whole: every byte of every file of it. */

import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { checkBackup } from '../../../src/storage/backup/backup-directory.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { makeBackup } from './backup-maker.js';
import { flipAt } from './scrub/scrub-fixture.js';

const INDEX = 120;

t.test('a flipped byte of a backup is found, by the name of its file', async (t) => {
  const from = path.join(t.testdir({}), 'backup');
  makeBackup(from, INDEX);
  t.strictSame(checkBackup(from).faults, []);
  for (const name of fs.readdirSync(from)) {
    const file = path.join(from, name);
    const { size } = fs.statSync(file);
    const step = name === 'BACKUP.json' ? 1 : Math.ceil(size / 40);
    for (let at = 0; at < size; at += step) {
      flipAt(file, at);
      const { faults, machine, newerFormat } = checkBackup(from);
      flipAt(file, at);
      if (faults.length === 1 && faults[0]?.file === file && machine === null) continue;
      t.fail(`${name} at ${at}: ${JSON.stringify({ faults, newerFormat })}`);
    }
  }
  t.strictSame(checkBackup(from).faults, [], 'the last flip was undone');
});

t.test('a file that is missing, cut or of another backup is found', async (t) => {
  const parent = t.testdir({});
  const from = path.join(parent, 'backup');
  makeBackup(from, INDEX);
  const chunk = path.join(from, 'chunk-000001');
  const bytes = fs.readFileSync(chunk);
  fs.rmSync(chunk);
  matchExactly(t, checkBackup(from).faults, [{ file: chunk, found: 'is missing' }]);
  fs.writeFileSync(chunk, bytes.subarray(1));
  matchExactly(t, checkBackup(from).faults, [{ file: chunk, found: /has \d+ bytes, wanted \d+/ }]);
  fs.writeFileSync(chunk, bytes);
  const other = path.join(parent, 'other');
  makeBackup(other, INDEX + 1);
  fs.cpSync(path.join(other, 'BACKUP.json'), path.join(from, 'BACKUP.json'));
  matchExactly(t, checkBackup(from).faults[0], { file: /BACKUP.json$/, found: /says index 121/ });
  fs.rmSync(path.join(from, 'MANIFEST'));
  matchExactly(t, checkBackup(from).faults, [{ file: /MANIFEST$/, found: 'is missing' }]);
});

t.test('other files in an intact backup are listed, and are no fault', async (t) => {
  const from = path.join(t.testdir({}), 'backup');
  const { digest } = makeBackup(from, INDEX);
  const files = ['.DS_Store', '._MANIFEST', 'KEYS', 'SHA256SUMS', 'chunk-000999'];
  for (const name of files) fs.writeFileSync(path.join(from, name), 'x');
  fs.mkdirSync(path.join(from, 'lost+found'));
  const { faults, ignored, machine } = checkBackup(from);
  t.strictSame(faults, []);
  t.strictSame([...ignored].sort(), [...files, 'lost+found']);
  t.equal(machine?.digest(), digest);
});
