/** Runs the Python tests that need the real Django, Starlette or asgiref, with the fake node. */
import t from 'tap';
import { projectFile } from '../../repo/paths.js';
import { run, scratchDirectory } from '../package/project.js';
import { installFrameworks } from './framework-servers.js';

t.setTimeout(0);
t.test('unittest', { timeout: 0 }, async (t) => {
  const python = await installFrameworks(scratchDirectory(t));
  const checks = projectFile('test/integration/clients/frameworks/checks');
  const environment = { PYTHONPATH: projectFile('src/clients/python') };
  await t.resolves(run(checks, [python, '-B', '-m', 'unittest', 'discover'], environment));
});
