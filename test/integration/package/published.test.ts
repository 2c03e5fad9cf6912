/**
 * The steps of the release workflow publish to a local npm registry, git repository and Maven
 * portal. Every package then installs by its name, outside the checkout, and takes a lock.
 */
import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { Cluster } from '../../cluster/harness/cluster.js';
import { readPage } from '../../docs/markdown.js';
import { projectRoot } from '../../repo/paths.js';
import { GO_ENVIRONMENT } from '../clients/go-environment.js';
import { runFirstExample } from './java-project.js';
import { startPortal } from './maven-portal.js';
import { run, scratchDirectory, TAKE_LOCK, useInstalled } from './project.js';
import { startRegistry } from './registry.js';
import { startTrustedPublishing } from './trusted-publishing.js';

const { version } = JSON.parse(readPage('package.json'));
/** Two of the packages have other names than in the checkout, as when those names are taken. */
const NAMES = {
  NPM_PACKAGE: 'holdfast',
  NPM_CLIENT_PACKAGE: '@owner/holdfast-client',
  PYPI_PROJECT: 'holdfast-locks',
  // Maven keeps what it has once fetched, so each run has a group of its own.
  MAVEN_GROUP: `test.example.run-${randomUUID()}`,
};
/** With `.git` in a path, Go asks no web server where the repository is. */
const MODULE = 'example.test/owner/locks.git/go/holdfast';

const PYTHON_PROGRAM = `import sys, holdfast
with holdfast.Client([sys.argv[1]]) as client, client.lock("python", ttl=600, wait=60) as lease:
    print(lease.token, end="")`;
const GO_PROGRAM = `package main
import ("context"; "fmt"; "os"; "${MODULE}")
func main() {
  client, err := holdfast.Connect(context.Background(), holdfast.Config{Endpoints: os.Args[1:]})
  if err != nil { panic(err) }
  lease, err := client.Acquire(context.Background(), "go")
  if err != nil { panic(err) }
  fmt.Print(lease.Token())
}`;
const SOURCE = 'https://example.test/owner/locks.git';
const TOKEN = /^[1-9]\d*$/;

const [release, site] = [scratchDirectory(t), scratchDirectory(t)];
const upstream = (await run(site, ['npm', 'config', 'get', 'registry']))
  .trim()
  .replace(/\/?$/, '/');
const names = [NAMES.NPM_PACKAGE, NAMES.NPM_CLIENT_PACKAGE];
const registry = await startRegistry(t, { names, upstream });
const { pypi, environment: identity } = await startTrustedPublishing(t);
// Git may use no protocol but files.
fs.writeFileSync(
  path.join(site, 'gitconfig'),
  `[protocol]\nallow = never\n[protocol "file"]\nallow = always
[url "${pathToFileURL(site)}/"]\ninsteadOf = https://`,
);
await run(site, ['git', 'init', '--bare', 'example.test/owner/locks.git']);
const GIT = { GIT_CONFIG_GLOBAL: path.join(site, 'gitconfig'), GIT_CONFIG_NOSYSTEM: '1' };
const portal = await startPortal(t, 'user:secret');
const GPG = { GNUPGHOME: scratchDirectory(t) };
const gpg = (...words: string[]) => run(site, ['gpg', '--batch', '--quiet', ...words], GPG);
await gpg('--passphrase=', '--quick-generate-key', 'releases@example.test', 'ed25519');
const signingKey = await gpg('--armor', '--export-secret-keys');
await run(site, ['gpgconf', '--kill', 'gpg-agent'], GPG);
const SETTINGS = {
  MAVEN_PORTAL: portal.url,
  MAVEN_TOKEN: 'user:secret',
  MAVEN_SIGNING_KEY: signingKey,
  ...NAMES,
  ...GIT,
  NPM_REGISTRY: registry.url,
  ...identity,
  GITHUB_REF_NAME: `v${version}`,
  GITHUB_SERVER_URL: 'https://example.test',
  GITHUB_REPOSITORY: 'owner/locks.git',
  GITHUB_ACTOR: 'owner',
  GITHUB_SHA: 'a'.repeat(40),
  GH_TOKEN: 'job-secret',
};

function step(name: string, changes: Record<string, string> = {}): Promise<string> {
  const command = [process.execPath, 'src/tools/publish.mjs', name, release];
  return run(projectRoot, command, { ...SETTINGS, ...changes });
}

await step('build');
const cluster = await Cluster.start({ test: t, nodes: 1 });

t.test('the check names every setting that is missing, and a wrong tag', async (t) => {
  const missing = { NPM_PACKAGE: '', PYPI_PROJECT: 'a "b"', MAVEN_TOKEN: '' };
  const message = /NPM_PACKAGE is not set.*PYPI_PROJECT is not valid.*MAVEN_TOKEN is not set/s;
  await t.rejects(step('check', missing), message);
  await t.rejects(step('check', { GITHUB_REF_NAME: 'v0.0.1' }), /the tag is "v0.0.1", but/);
  await t.resolves(step('check'));
});

t.test('every name and credential is tried, and nothing is published by that', async (t) => {
  const refusal = (changes = {}) => step('try-credentials', changes).then(String, String);
  const first = await refusal();
  for (const name of names) t.match(first, `npm has no package ${name}, so create it by hand`);
  t.match(first, /PyPI does not trust this workflow \(422 .*invalid-publisher/);
  t.match(first, /Maven Central refused .*unknown/);

  for (const name of names) registry.created.add(name);
  registry.allowed.add(NAMES.NPM_PACKAGE);
  pypi.trusted = 'misspelt';
  const second = await refusal({ MAVEN_TOKEN: 'user:wrong' });
  t.notMatch(second, /npm package holdfast does not/);
  t.match(second, `the npm package ${NAMES.NPM_CLIENT_PACKAGE} does not trust this workflow`);
  t.match(second, `PyPI trusts this workflow, but not for ${NAMES.PYPI_PROJECT}`);
  t.match(second, /with 401: invalid token/);

  registry.allowed.add(NAMES.NPM_CLIENT_PACKAGE);
  [pypi.trusted, portal.verdict] = [NAMES.PYPI_PROJECT, 'PUBLISHING'];
  t.match(await refusal({ PYPI_PROJECT: 'other' }), /wheel was not built as other.*run all jobs/);
  t.match(await refusal({ NPM_CLIENT_PACKAGE: 'other' }), /was built as @owner.*run all jobs/);
  t.match(await refusal({ ACTIONS_ID_TOKEN_REQUEST_URL: '' }), /permission id-token: write/);
  t.equal(await step('try-credentials'), 'npm, PyPI and Maven Central accept this workflow\n');
  pypi.projects.set(NAMES.PYPI_PROJECT, SOURCE);
  await t.resolves(step('try-credentials'), 'a later release finds its own project');
  const another = 'https://example.test/another';
  pypi.projects.set(NAMES.PYPI_PROJECT, another);
  const third = await refusal({ MAVEN_PORTAL: portal.url.replace('http:', 'https:') });
  t.match(third, `on PyPI has the source "${another}"; choose another name`);
  t.match(third, 'Maven Central did not answer');
  await t.resolves(step('try-credentials', { PYPI_FORMER_SOURCE: another }));
  t.strictSame([registry.packages.size, portal.bundles.length, portal.dropped], [0, 0, 5]);
  portal.verdict = 'FAILED';
});

t.test('the READMEs of the clients link to the manual of this version', async (t) => {
  const readmes = {
    client: [`owner-holdfast-client-${version}.tgz`, 'package/README.md'],
    go: [`holdfast-go-${version}.tar.gz`, `holdfast-go-${version}/README.md`],
    python: [`holdfast_locks-${version}.tar.gz`, `holdfast_locks-${version}/PKG-INFO`],
  };
  for (const [guide, place] of Object.entries(readmes)) {
    const text = await run(release, ['tar', '-xzOf', ...place]);
    t.match(text, `](${SOURCE}/blob/v${version}/docs/guide/${guide}.md)`);
    if (guide === 'python') t.match(text, `\nProject-URL: Source, ${SOURCE}\n`);
  }
});

t.test('npm is completed by a second run, which publishes nothing twice', async (t) => {
  registry.allowed.delete(NAMES.NPM_CLIENT_PACKAGE);
  await t.rejects(step('npm'), /this command failed: npm publish/);
  t.strictSame([...registry.packages.keys()], ['holdfast']);
  registry.allowed.add(NAMES.NPM_CLIENT_PACKAGE);
  t.match(await step('npm'), /^holdfast@\S+ is already published\npublished @owner/);
  await t.rejects(step('npm', { NPM_PACKAGE: 'other' }), /built as holdfast.*run all jobs/);
  registry.packages.get('holdfast')!.versions[version]!.gitHead = 'b'.repeat(40);
  await t.rejects(step('npm'), /was published from another commit; release a new version/);
  registry.packages.get('holdfast')!.versions[version]!.repository = { url: 'git+file:///other' };
  await t.rejects(step('npm'), /holdfast@\S+ belongs to another project/);
});

t.test('both npm packages install by their names', async (t) => {
  const directory = scratchDirectory(t);
  fs.writeFileSync(path.join(directory, 'package.json'), '{ "private": true }');
  const flags = ['--no-audit', `--registry=${registry.url}`, `--cache=${directory}/cache`];
  const alias = `holdfast-client@npm:${NAMES.NPM_CLIENT_PACKAGE}`;
  await run(directory, ['npm', 'install', ...flags, ...names, alias]);
  await useInstalled(t, directory);
  for (const name of [NAMES.NPM_CLIENT_PACKAGE, 'holdfast-client']) {
    const program = `import { connect } from '${name}'; const endpoints = process.argv[1];`;
    const node = [process.execPath, '--input-type=module', '-e', program + TAKE_LOCK];
    await t.resolves(run(directory, [...node, cluster.endpoints.join()]));
  }
});

t.test('the jar is published once, signed, and is a project’s only dependency', async (t) => {
  await t.rejects(step('maven', { MAVEN_TOKEN: 'user:wrong' }), /with 401: invalid token/);
  await t.rejects(step('maven', { MAVEN_GROUP: 'other' }), /built for another group/);
  await t.rejects(step('maven'), /Maven Central refused .*unknown/);
  portal.verdict = 'PUBLISHING';
  t.match(await step('maven'), /^published test\.example/);
  t.match(await step('maven'), /is already published/);
  t.equal(portal.bundles.length, 2);

  const [repository, group] = [scratchDirectory(t), NAMES.MAVEN_GROUP];
  fs.writeFileSync(path.join(site, 'bundle.zip'), portal.bundles[1]!);
  await run(repository, ['jar', '-xf', path.join(site, 'bundle.zip')]);
  const stem = `holdfast-client-${version}`;
  const files = path.join(repository, ...group.split('.'), 'holdfast-client', version, stem);
  for (const end of ['.jar', '-sources.jar', '-javadoc.jar', '.pom']) {
    await t.resolves(gpg('--verify', `${files}${end}.asc`, files + end), `${end} is signed`);
  }
  t.match(fs.readFileSync(`${files}.pom`, 'utf8'), /<scm>.*<developers>.*<licenses>/s);
  const from = { group, version, repository };
  const { output, jars } = await runFirstExample(scratchDirectory(t), from, cluster.endpointList);
  t.match(output, /^writing the report under token \d+\n$/);
  t.strictSame(jars, [`${stem}.jar`]);
});

t.test('pip installs the wheel by its name, from the files for PyPI', async (t) => {
  const [directory, files] = [scratchDirectory(t), path.join(release, 'pypi')];
  const stem = `holdfast_locks-${version}`;
  t.strictSame(fs.readdirSync(files).sort(), [`${stem}-py3-none-any.whl`, `${stem}.tar.gz`]);
  await run(directory, ['python3', '-m', 'venv', 'venv']);
  const python = [path.join(directory, 'venv/bin/python'), '-I'];
  const install = ['-m', 'pip', '--isolated', 'install', '--no-cache-dir', NAMES.PYPI_PROJECT];
  await run(directory, [...python, ...install, '--no-index', '--find-links', files]);
  t.match(await run(directory, [...python, '-c', PYTHON_PROGRAM, cluster.httpUrl(1)]), TOKEN);
});

t.test('go get fetches the module from its tag', async (t) => {
  t.equal(await step('go'), `published ${MODULE}@v${version}\n`);
  t.match(await step('go'), 'is already published');
  const directory = scratchDirectory(t);
  const environment = {
    ...GO_ENVIRONMENT,
    ...GIT,
    ...{ GOPROXY: 'direct', GOSUMDB: 'off', GOMODCACHE: path.join(site, 'modules') },
    GOFLAGS: '-buildvcs=false -modcacherw',
  };
  const go = (...words: string[]) => run(directory, ['go', ...words], environment);
  fs.writeFileSync(path.join(directory, 'main.go'), GO_PROGRAM);
  await go('mod', 'init', 'user');
  await go('get', `${MODULE}@v${version}`);
  t.match(await go('run', '.', cluster.httpUrl(1)), TOKEN);
});

t.test('the server archive takes a lock, and its help names its own manual', async (t) => {
  const [parent, name] = [scratchDirectory(t), `holdfast-server-${version}-linux-${process.arch}`];
  await run(parent, ['tar', '-xzf', path.join(release, `${name}.tar.gz`)]);
  const holdfast = path.join(parent, name, 'bin/holdfast');
  await useInstalled(t, path.join(parent, name), holdfast);
  t.match(await run(parent, [holdfast, '--help']), `${name}/docs/README.md`);
});

/** Runs a step with a stand-in for `program`, and returns the first two words of each call. */
async function callsOf(name: string, program: string, cases: string): Promise<string[]> {
  const directory = fs.mkdtempSync(path.join(site, 'programs-'));
  const script = `#!/bin/sh
    cat > /dev/null
    echo "$1 $2" >> "$0.calls"
    case "$1 $2" in ${cases} esac`;
  fs.writeFileSync(path.join(directory, program), script, { mode: 0o755 });
  await step(name, { PATH: `${directory}:${process.env['PATH']}` });
  return fs
    .readFileSync(path.join(directory, `${program}.calls`), 'utf8')
    .trim()
    .split('\n');
}

t.test('an image is pushed only if it is new and prints the version', async (t) => {
  const docker = (printed: string) => `manifest*) exit 1;; run*) echo ${printed};;`;
  const calls = await callsOf('image', 'docker', docker(version));
  t.equal(calls.at(-1), `push ghcr.io/owner/locks.git:${version}`);
  for (const name of ['try-image', 'image']) {
    await t.rejects(callsOf(name, 'docker', docker('0.0.1')), /the image has the version 0.0.1/);
  }
  t.match((await callsOf('try-image', 'docker', docker(version))).join(), /^build \S+,run --rm$/);
  t.strictSame(await callsOf('image', 'docker', ''), ['login ghcr.io', 'manifest inspect']);
});

t.test('a release is created, a draft is completed, and a published one is kept', async (t) => {
  const verbsAfter = async (view: string): Promise<string> =>
    (await callsOf('github', 'gh', `*view) ${view};;`)).join(' ').replaceAll('release ', '');
  t.equal(await verbsAfter('exit 1'), 'view create upload edit');
  t.equal(await verbsAfter('echo true'), 'view upload edit');
  t.equal(await verbsAfter('echo false'), 'view');
});
