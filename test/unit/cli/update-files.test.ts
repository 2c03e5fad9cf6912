/** The upgrade's script leaves a configuration alone if it cannot add to it safely. */
import { readdirSync, readFileSync } from 'node:fs';
import t from 'tap';
import { matchExactly } from '../../repo/match-exactly.js';
import { OLD_HOLDFAST, runScript } from '../ops/script-shell.js';

const SCRIPT = 'sh update-files.sh . auth-required memory-max';
const ADDED = 'auth-required: true\nmemory-max: 2GiB\n';
const CASES = {
  'a plain file gets both': ['data: /d/{node-id}\r\n# memory-max: 8GiB', `\n${ADDED}`],
  'another spelling counts': ['data: d\nmemory_max: 8GiB\nauth:\n  required: false\n', ''],
  'JSON is not changed': ['{\n  "data": "d"\n}\n', ''],
  'an indented file is not changed': ['  data: d\n', ''],
  'a document with an end is not changed': ['data: d\n...\n', ''],
};

for (const [name, [text = '', added]] of Object.entries(CASES)) {
  t.test(name, async (t) => {
    const directory = t.testdir({ 'holdfast.yaml': text, 'holdfast.service': '[Service]\n' });
    t.equal(runScript(directory, SCRIPT).status, 0);
    const read = (file: string): string => readFileSync(`${directory}/${file}`, 'utf8');
    t.equal(read('holdfast.yaml'), text + added);
    t.equal(read('holdfast.service').includes('MemoryMax=2G'), added !== '');
    const others = readdirSync(directory).filter((file) => /^holdfast\.\w+\./.test(file));
    t.strictSame(others, added === '' ? [] : ['holdfast.service.old', 'holdfast.yaml.old']);
  });
}

t.test('an older command changes nothing', async (t) => {
  const directory = t.testdir({ 'holdfast.yaml': 'data: d\n', 'holdfast.service': '[Service]\n' });
  const end = runScript(directory, SCRIPT, { holdfast: OLD_HOLDFAST });
  matchExactly(t, end, { status: 64, stdout: /^$/, stderr: /newer than 0\.3\.0/ });
});
