/** Checks all Go in the repository, and runs the client's own tests, with the Go on PATH. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { filesBelow, projectFile, projectRoot } from '../../repo/paths.js';
import { run, scratchDirectory } from '../package/project.js';
import { GO_ENVIRONMENT } from './go-environment.js';

const GO = 'src/clients/go';
const sources = ['src', 'test', 'loadtest', 'native-bench', 'docs'].flatMap(filesBelow);
const otherGoFiles = sources.filter((file) => file.endsWith('.go') && !file.startsWith(`${GO}/`));

t.test('gofmt', async (t) => {
  t.equal(await run(projectRoot, ['gofmt', '-d', GO, ...otherGoFiles]), '');
});

t.test('go vet and go test of the client', async (t) => {
  await t.resolves(run(projectFile(GO), ['go', 'vet', './...'], GO_ENVIRONMENT));
  t.match(await run(projectFile(GO), ['go', 'test', '-count=1', './...'], GO_ENVIRONMENT), /^ok/m);
});

t.test('go vet of the other programs, with each of their build tags', async (t) => {
  // Debian installs Go libraries as a GOPATH, not as modules.
  const top = scratchDirectory(t);
  fs.cpSync(projectFile(GO), path.join(top, 'src/holdfast'), { recursive: true });
  const environment = { ...GO_ENVIRONMENT, GO111MODULE: 'off', GOPATH: `${top}:/usr/share/gocode` };
  const tagsByDirectory = new Map<string, Set<string>>();
  for (const file of otherGoFiles) {
    const tag = /^\/\/go:build (\w+)$/m.exec(fs.readFileSync(projectFile(file), 'utf8'))?.[1] ?? '';
    const directory = path.dirname(file);
    tagsByDirectory.set(directory, (tagsByDirectory.get(directory) ?? new Set<string>()).add(tag));
  }
  for (const [directory, tags] of tagsByDirectory) {
    for (const tag of tags) {
      const vetted = run(projectFile(directory), ['go', 'vet', `-tags=${tag}`], environment);
      await t.resolves(vetted, `${directory} ${tag}`);
    }
  }
});
