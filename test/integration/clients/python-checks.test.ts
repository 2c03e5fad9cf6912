/** Checks all Python in the repository, and runs the client's own tests. */
import t from 'tap';
import { testFunctionLengths } from '../../repo/function-lengths.js';
import { filesBelow, projectFile, projectRoot } from '../../repo/paths.js';
import { toolPath } from '../cluster/programs.js';
import { run, scratchDirectory } from '../package/project.js';

const PYTHON = 'src/clients/python';
const sources = ['src', 'test', 'loadtest', 'native-bench', 'docs'].flatMap(filesBelow);
const pythonFiles = sources.filter((file) => file.endsWith('.py'));

for (const words of [['check'], ['format', '--diff']]) {
  t.test(`ruff ${words[0]}`, async (t) => {
    const settings = ['--no-cache', `--config=${PYTHON}/pyproject.toml`];
    await t.resolves(run(projectRoot, [toolPath('ruff'), ...words, ...settings, ...pythonFiles]));
  });
}

testFunctionLengths(t, 'python', 'python3');

t.test('mypy --strict', async (t) => {
  const cache = `--cache-dir=${scratchDirectory(t)}`;
  await t.resolves(run(projectFile(PYTHON), [toolPath('mypy'), '--strict', cache]));
});

t.test('unittest', async (t) => {
  // Python 3.11 also succeeds if it finds no test.
  const line = 'python3 -B -m unittest discover -s tests 2>&1';
  t.match(await run(projectFile(PYTHON), ['sh', '-c', line]), /^Ran [1-9]/m);
});
