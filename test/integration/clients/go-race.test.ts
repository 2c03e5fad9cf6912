/** The slow checks of Go: the race detector and the newest Go. */
import t from 'tap';
import { projectFile, projectRoot } from '../../repo/paths.js';
import { programsNamed, toolPath } from '../cluster/programs.js';
import { run } from '../package/project.js';
import { GO_ENVIRONMENT } from './go-environment.js';
import { GO, otherGoFiles } from './go-programs.js';

t.test('gofmt of the newest Go', async (t) => {
  t.equal(await run(projectRoot, [toolPath('gofmt'), '-d', GO, ...otherGoFiles]), '');
});

// In CI, these are the oldest supported version, from Debian, and the current one.
for (const go of new Set([...programsNamed('go').slice(0, 1), toolPath('go')])) {
  t.test(`vet and test -race with ${go}`, async (t) => {
    // The race detector needs cgo, which conda-forge's build turns off by default.
    const environment = { ...GO_ENVIRONMENT, CGO_ENABLED: '1', CC: 'gcc' };
    await t.resolves(run(projectFile(GO), [go, 'vet', './...'], environment));
    t.match(
      await run(projectFile(GO), [go, 'test', '-race', '-count=1', './...'], environment),
      /^ok/m,
    );
  });
}
