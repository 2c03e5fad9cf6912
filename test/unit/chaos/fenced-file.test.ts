import { readFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { FencedFile } from '../../chaos/fenced-file.js';

t.test('a write that is not based on the file’s content is a lost update', async (t) => {
  const name = path.join(t.testdir(), 'counter');
  const file = new FencedFile(name);
  t.equal(file.read(1), 0);
  t.ok(file.write(1, 1));
  t.equal(file.lost, 0, 'it followed from what was there');
  t.equal(file.read(2), 1);
  t.equal(file.read(2), 1, 'a second reader under the same token, which no guard can tell apart');
  t.ok(file.write(2, 2));
  t.ok(file.write(2, 2), 'and its write is taken');
  t.same([file.lost, file.accepted, file.count], [1, 3, 2]);
  t.equal(readFileSync(name, 'utf8'), '2');
});

t.test('I3: a token below one that was shown is refused, to readers and to writers', async (t) => {
  const file = new FencedFile(path.join(t.testdir(), 'counter'));
  t.equal(file.read(7), 0);
  t.equal(file.read(6), null);
  t.notOk(file.write(6, 1));
  t.same([file.refused, file.accepted, file.lost, file.count], [2, 0, 0, 0]);
  t.equal(file.refusedWrites, 1);
});
