/** With a repository's name, the released Go module is one that `go get` fetches. */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { readPage } from '../../docs/markdown.js';
import { projectFile, projectRoot } from '../../repo/paths.js';
import { run, scratchDirectory } from '../package/project.js';
import { GO_ENVIRONMENT } from './go-environment.js';

const { version } = JSON.parse(readPage('package.json'));
const ARCHIVE = `holdfast-go-${version}.tar.gz`;
/** With `.git` in a path, Go asks no web server where the repository is. */
const REPOSITORY = 'example.test/locks.git';
const LIBRARY = 'example.test/library.git';

function tool(name: string, ...words: string[]) {
  const options = { cwd: projectRoot, encoding: 'utf8' } as const;
  return spawnSync(process.execPath, [`src/tools/${name}.mjs`, ...words], options);
}

function write(directory: string, files: Record<string, string>): string {
  fs.mkdirSync(directory, { recursive: true });
  for (const [name, text] of Object.entries(files)) {
    fs.writeFileSync(path.join(directory, name), text);
  }
  return directory;
}

/** Go and git for repositories and a proxy in `top`. Git may use no protocol but files. */
function siteIn(top: string) {
  const gitconfig = `[user]\nname = test\nemail = test@example.test
[protocol]\nallow = never\n[protocol "file"]\nallow = always
[url "${pathToFileURL(top)}/"]\ninsteadOf = https://`;
  write(top, { gitconfig });
  const environment = {
    ...GO_ENVIRONMENT,
    GIT_CONFIG_GLOBAL: path.join(top, 'gitconfig'),
    GIT_CONFIG_NOSYSTEM: '1',
    GOFLAGS: '-buildvcs=false -modcacherw',
    GOSUMDB: 'off',
    GOPRIVATE: '',
    GONOPROXY: '',
  };
  const proxy = { GOPROXY: `${pathToFileURL(top)}/proxy/cache/download` };
  const fill = { ...environment, GOPROXY: 'direct', GOMODCACHE: path.join(top, 'proxy') };
  return {
    go: (cwd: string, ...words: string[]) =>
      run(cwd, ['go', ...words], { ...environment, ...proxy, GOMODCACHE: path.join(top, 'user') }),
    /** Tags a repository, and lets Go fetch the module from there into the proxy's directory. */
    async publish(repository: string, tag: string, wanted: string): Promise<void> {
      const script = 'git init -q && git add . && git commit -qm release && git tag "$0"';
      await run(path.join(top, repository), ['sh', '-c', script, tag], environment);
      await run(top, ['go', 'mod', 'download', wanted], fill);
    },
  };
}

const libraryOf = (modulePath: string) => ({
  'go.mod': `module ${LIBRARY}\n\ngo 1.19\n`,
  'library.go': `package library
import ("context"; "${modulePath}")
func Token(client *holdfast.Client) (int64, error) {
  lease, err := client.Acquire(context.Background(), "a")
  if err != nil { return 0, err }
  return lease.Token(), nil
}`,
});

const programOf = (modulePath: string) => ({
  'go.mod': 'module program\n\ngo 1.19\n',
  'main.go': `package main
import ("fmt"; library "${LIBRARY}")
func main() { fmt.Printf("%T", library.Token) }`,
  'main_test.go': `package main
import ("testing"; library "${LIBRARY}"; "${modulePath}/holdfasttest")
func TestToken(t *testing.T) {
  if token, err := library.Token(holdfasttest.New(t).Client()); token < 1<<32 {
    t.Fatal(token, err)
  }
}`,
});

for (const directory of ['', 'clients/go']) {
  t.test(`a program gets the module through a library, from "${directory}"`, async (t) => {
    const top = scratchDirectory(t);
    const { go, publish } = siteIn(top);
    const flags = ['--go-repository', REPOSITORY];
    if (directory) flags.push('--go-directory', directory);
    const { stderr } = tool('pack-languages', top, ...flags);
    const [, modulePath = '', tag = ''] = /the path (\S+)\. .* the tag (\S+)$/m.exec(stderr) ?? [];
    t.equal(modulePath, path.join(REPOSITORY, directory));
    const sources = write(path.join(top, REPOSITORY, directory), {});
    await run(sources, ['tar', '-xzf', path.join(top, ARCHIVE), '--strip-components=1']);
    await t.resolves(go(sources, 'vet', './...'), 'its tests and examples compile');
    t.equal(await run(sources, ['gofmt', '-l', '.']), '');
    const readme = fs.readFileSync(path.join(sources, 'README.md'), 'utf8');
    const wanted = /^go get (.*)$/m.exec(readme)?.[1] ?? '';
    await publish(REPOSITORY, tag, wanted);

    const library = write(path.join(top, LIBRARY), libraryOf(modulePath));
    await go(library, 'get', wanted);
    await go(library, 'mod', 'tidy');
    await publish(LIBRARY, 'v1.0.0', `${LIBRARY}@v1.0.0`);

    const program = write(path.join(top, 'program'), programOf(modulePath));
    await go(program, 'mod', 'tidy');
    t.equal(await go(program, 'run', '.'), 'func(*holdfast.Client) (int64, error)');
    t.match(await go(program, 'test', '.'), /^ok/);
    t.equal(await go(program, 'list', '-m', modulePath), `${modulePath} v${version}\n`);
  });
}

t.test('without a repository, the path stays and the command says what to give', async (t) => {
  const top = scratchDirectory(t);
  t.match(tool('pack-languages', top).stderr, /ready to be unpacked.*give --go-repository/);
  const file = `holdfast-go-${version}/go.mod`;
  t.match(await run(top, ['tar', '-xzOf', ARCHIVE, file]), /^module holdfast\n/);
});

t.test('from version 2 on, the path has the major version and the tag has not', async (t) => {
  const { goModuleOf } = await import(pathToFileURL(projectFile('src/tools/go-module.mjs')).href);
  const { path: modulePath, tag } = goModuleOf('example.test/a', 'go', '2.1.0');
  t.strictSame([modulePath, tag], ['example.test/a/go/v2', 'go/v2.1.0']);
});

t.test('a path that Go cannot fetch is refused before anything is built', async (t) => {
  const output = path.join(scratchDirectory(t), 'output');
  for (const [flags, reason] of [
    [['--go-repository='], /host name/],
    [['--go-repository=holdfast'], /has a dot/],
    [['--go-repository=Example.test/a'], /lower case/],
    [['--go-repository=https://example.test/a'], /no scheme/],
    [['--go-repository=git@example.test:a'], /no scheme, user or port/],
    [['--go-repository=example.test/a/'], /slash/],
    [['--go-repository=example.test/a b'], /ASCII letters/],
    [['--go-repository=example.test/a/v2'], /end with a version/],
    [['--go-repository=example.test/aux.go'], /reserved/],
    [['--go-repository=github.com/a/b/go'], /--go-directory/],
    [['--go-repository=github.com/a/b.git'], /without \.git/],
    [['--go-repository=gopkg.in/a.v0'], /redirects/],
    [['--go-repository=example.test/a', '--go-directory=../b'], /dot/],
    [['--go-repository=example.test/a', '--go-directory=internal/go'], /cannot import/],
    [['--go-directory=go'], /needs --go-repository/],
  ] as const) {
    const { status, stderr } = tool('release', output, ...flags);
    t.equal(status, 2, flags.join(' '));
    t.match(stderr, reason);
  }
  t.notOk(fs.existsSync(output));
});
