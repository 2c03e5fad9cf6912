/** Checks all Python and Go in the repository, and runs the clients' own tests. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { filesBelow, projectFile, projectRoot } from '../../repo/paths.js';
import { programsNamed, toolPath } from '../cluster/programs.js';
import { run, scratchDirectory } from '../package/project.js';
import { GO_ENVIRONMENT } from './go-environment.js';

const PYTHON = 'src/clients/python';
const GO = 'src/clients/go';
const sources = ['src', 'test', 'loadtest', 'native-bench', 'docs'].flatMap(filesBelow);
const pythonFiles = sources.filter((file) => file.endsWith('.py'));
const otherGoFiles = sources.filter((file) => file.endsWith('.go') && !file.startsWith(`${GO}/`));

for (const words of [['check'], ['format', '--diff']]) {
  t.test(`Python: ruff ${words[0]}`, async (t) => {
    const settings = ['--no-cache', `--config=${PYTHON}/pyproject.toml`];
    await t.resolves(run(projectRoot, [toolPath('ruff'), ...words, ...settings, ...pythonFiles]));
  });
}

t.test('Python: mypy --strict', async (t) => {
  const cache = `--cache-dir=${scratchDirectory(t)}`;
  await t.resolves(run(projectFile(PYTHON), [toolPath('mypy'), '--strict', cache]));
});

t.test('Python: unittest', async (t) => {
  // Python 3.11 also succeeds if it finds no test.
  const line = 'python3 -B -m unittest discover -s tests 2>&1';
  t.match(await run(projectFile(PYTHON), ['sh', '-c', line]), /^Ran [1-9]/m);
});

t.test('Go: gofmt', async (t) => {
  t.equal(await run(projectRoot, [toolPath('gofmt'), '-d', GO, ...otherGoFiles]), '');
});

// In CI, these are the oldest supported version, from Debian, and the current one.
for (const go of new Set([...programsNamed('go').slice(0, 1), toolPath('go')])) {
  t.test(`Go: vet and test -race with ${go}`, async (t) => {
    // The race detector needs cgo, which conda-forge's build turns off by default.
    const environment = { ...GO_ENVIRONMENT, CGO_ENABLED: '1', CC: 'gcc' };
    await t.resolves(run(projectFile(GO), [go, 'vet', './...'], environment));
    t.match(
      await run(projectFile(GO), [go, 'test', '-race', '-count=1', './...'], environment),
      /^ok/m,
    );
  });
}

t.test('Go: vet of the other programs, with each of their build tags', async (t) => {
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
