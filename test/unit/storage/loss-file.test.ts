/** A node remembers across restarts that it has lost entries. */
import { writeFileSync } from 'node:fs';
import t from 'tap';
import { openLossFile } from '../../../src/storage/loss-file.js';

const [OWN, OTHER] = [1, 2].map((byte) => new Uint8Array(16).fill(byte)) as [
  Uint8Array,
  Uint8Array,
];

t.test('the loss is read again, but only in the cluster that has stored it', async (t) => {
  const directory = t.testdir();
  const open = (clusterId: Uint8Array) => openLossFile(directory, clusterId, t.fail);
  t.equal(open(OWN).stored, undefined);
  for (const isAhead of [false, true]) {
    const loss = { index: 7, term: 2, isAhead };
    open(OWN).store(loss);
    t.strictSame([open(OWN).stored, open(OTHER).stored], [loss, undefined]);
  }
});

t.test('a damaged file is not taken for no loss', async (t) => {
  const directory = t.testdir();
  writeFileSync(`${directory}/lost-entries.json`, '{"index":');
  t.throws(() => openLossFile(directory, OWN, t.fail), /lost-entries.json is damaged/);
});

t.test('a failed write is reported, and does not end the node', async (t) => {
  const messages: string[] = [];
  const port = openLossFile(`${t.testdir()}/gone`, OWN, (text) => messages.push(text));
  port.store({ index: 7, term: 2, isAhead: false });
  t.match(messages.join(), /cannot be written \(ENOENT\)/);
});
