/** Checks all Go in the repository, and runs the client's own tests, with the oldest Go. */
import t from 'tap';
import { projectFile, projectRoot } from '../../repo/paths.js';
import { run } from '../package/project.js';
import { GO_ENVIRONMENT, testOldestGo } from './go-environment.js';
import { GO, otherGoFiles, vetOtherPrograms } from './go-programs.js';

testOldestGo(t);

t.test('gofmt', async (t) => {
  t.equal(await run(projectRoot, ['gofmt', '-d', GO, ...otherGoFiles]), '');
});

t.test('go vet and go test of the client', async (t) => {
  await t.resolves(run(projectFile(GO), ['go', 'vet', './...'], GO_ENVIRONMENT));
  t.match(await run(projectFile(GO), ['go', 'test', '-count=1', './...'], GO_ENVIRONMENT), /^ok/m);
});

// The benchmark of etcd compiles about 200 libraries, so go-race.test.ts vets that one.
t.test('go vet of the other programs', (t) => vetOtherPrograms(t, (tag) => tag !== 'etcd'));
