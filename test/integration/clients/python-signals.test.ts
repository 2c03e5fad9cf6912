/** The Python client still renews, releases and closes after signals whose handler raises. */
import path from 'node:path';
import t from 'tap';
import { Cluster } from '../../cluster/harness/cluster.js';
import { projectFile } from '../../repo/paths.js';
import { toolPath } from '../cluster/programs.js';
import { run } from '../package/project.js';

const SIGNALS = 20_000;
const PYTHON = projectFile('src/clients/python');

// The program ends itself, with the stacks of its threads, if a call hangs.
t.setTimeout(0);
t.jobs = 2;
for (const python of ['python3', toolPath('python3.14')]) {
  t.test(`${SIGNALS} signals in ${path.basename(python)}`, async (t) => {
    t.setTimeout(0);
    const cluster = await Cluster.start({ test: t, nodes: 1 });
    const words = [python, '-B', 'tests/signal_storm.py', cluster.httpUrl(1), `${SIGNALS}`];
    const printed = await run(PYTHON, words, { PYTHONPATH: PYTHON });
    t.equal(printed, 'it has released\nit renews\nit has closed\n');
  });
}
