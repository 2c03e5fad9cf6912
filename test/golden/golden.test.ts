/**
 * Each golden script still has the output that was reviewed.
 *
 * HOLDFAST_UPDATE_GOLDEN=1 rewrites the scripts. Read the difference before you commit it.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import t from 'tap';
import { filesBelow, projectFile } from '../repo/paths.js';
import { ExchangeScript } from './exchange-script.js';
import { LockScript } from './lock-script.js';
import { RaftScript } from './raft-script.js';
import { runScript } from './script.js';

const isUpdate = process.env['HOLDFAST_UPDATE_GOLDEN'] === '1';

for (const [directory, Script, least] of [
  ['raft', RaftScript, 11],
  ['locks', LockScript, 15],
  ['watches', LockScript, 3],
  ['exchange', ExchangeScript, 5],
] as const) {
  const files = filesBelow(`test/golden/${directory}`);
  t.ok(files.length >= least, `the scripts of ${directory} are there`);
  for (const file of files) {
    t.test(file, async (t) => {
      const expected = readFileSync(projectFile(file), 'utf8');
      const actual = runScript(expected, new Script());
      if (isUpdate && actual !== expected) writeFileSync(projectFile(file), actual);
      t.equal(actual, isUpdate ? actual : expected);
      t.equal(runScript(actual, new Script()), actual, 'a second run has the same output');
    });
  }
}

t.test('a wrong output or a wrong command is noticed', async (t) => {
  const script = 'cluster 1\n----\n\ncampaign 1\ndisk 1\n----\nnonsense\n';
  const actual = runScript(script, new RaftScript());
  t.notMatch(actual, 'nonsense');
  t.match(actual, '1 leads term 1');
  t.throws(() => runScript('fly 1\n----\n', new RaftScript()), /no such command/);
  t.throws(() => runScript('a fly\n----\n', new LockScript()), /no such command/);
  t.throws(() => runScript('a get colour=1\n----\n', new LockScript()), /get has no field colour/);
  t.throws(() => runScript('cluster 3\n', new RaftScript()), /no ----/);
});
