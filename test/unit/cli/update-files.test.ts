/** The upgrade's script leaves a configuration alone if it cannot add to it safely. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import t from 'tap';
import { projectFile } from '../../repo/paths.js';

const ADDED = 'auth-required: true\nmemory-max: 2GiB\n';
const CASES = {
  'a plain file gets both': ['data: d\n# memory-max: 8GiB\n', ADDED],
  'another spelling counts': ['data: d\nmemory_max: 8GiB\nauthRequired: false\n', ''],
  'JSON is not changed': ['{\n  "data": "d"\n}\n', ''],
  'an indented file is not changed': ['  data: d\n', ''],
};

for (const [name, [text = '', added]] of Object.entries(CASES)) {
  t.test(name, async (t) => {
    const directory = t.testdir({ 'holdfast.yaml': text, 'holdfast.service': '[Service]\n' });
    const script = projectFile('docs/deploy/update-files.sh');
    t.equal(spawnSync('sh', [script, directory, 'auth-required', 'memory-max']).status, 0);
    const read = (file: string): string => readFileSync(`${directory}/${file}`, 'utf8');
    t.equal(read('holdfast.yaml'), text + added);
    t.equal(read('holdfast.service').includes('MemoryMax=2G'), added !== '');
  });
}
