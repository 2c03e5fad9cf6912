/** The Python client passes its own tests and the conformance suite on the newest Python. */
import t from 'tap';
import { testConformance } from '../../clients/as-test.js';
import { projectFile } from '../../repo/paths.js';
import { toolPath } from '../cluster/programs.js';
import { run } from '../package/project.js';

t.setTimeout(0);
await t.test('unittest', async (t) => {
  t.setTimeout(0);
  // From Python 3.12 on, this fails if it finds no test.
  const words = [toolPath('python3.14'), '-B', '-m', 'unittest', 'discover', '-s', 'tests'];
  await t.resolves(run(projectFile('src/clients/python'), words));
});

await t.test('conformance', (t) => testConformance(t, [{ client: 'python-newest' }]));
