/** The Python and Go clients, with tokens and cluster times beyond 2^32 and holds of 40 days. */
import t from 'tap';
import { projectFile } from '../../repo/paths.js';
import { numbersFrom } from '../../unit/uptime/aged.js';
import { agedNode, EDGE } from '../../unit/uptime/aged-node.js';
import { run } from '../package/project.js';
import { GO_ENVIRONMENT } from './go-environment.js';

const PYTHON = { PYTHONPATH: projectFile('src/clients/python'), PYTHONDONTWRITEBYTECODE: '1' };
const PROGRAMS = [
  { name: 'Python', words: ['python3', 'main.py'], environment: PYTHON },
  { name: 'Go', words: ['go', 'run', '.'], environment: GO_ENVIRONMENT },
];

for (const { name, words, environment } of PROGRAMS) {
  t.test(name, async (t) => {
    const { url, passEdge } = await agedNode(t);
    passEdge();
    const directory = projectFile('test/integration/clients/uptime');
    const printed = await run(directory, [...words, url], environment);
    const tokens = numbersFrom(EDGE - 1, 3);
    t.strictSame(printed.trim().split('\n').map(Number), [...tokens, ...tokens, EDGE + 1]);
  });
}
