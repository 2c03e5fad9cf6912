/**
 * The steps that build and publish a release. Each step that publishes leaves alone what an earlier
 * run has published, so that a release can be run again after a partial failure.
 */

import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { temporaryDirectory } from '../packages.mjs';
import { root } from '../project.mjs';
import {
  GO_DIRECTORY,
  goModule,
  need,
  ReleaseError,
  releaseNotes,
  repository,
  version,
} from './settings.mjs';

/** @typedef {import('node:child_process').SpawnSyncOptions} Options */

/**
 * Runs a program without a shell, and passes on its standard error.
 *
 * @param {string[]} command
 * @param {Options} options
 */
function attempt([program, ...args], options = {}) {
  const { error, status, stdout } = spawnSync(program, args, {
    stdio: ['pipe', 'pipe', 'inherit'],
    ...options,
  });
  if (error) throw new ReleaseError(`${program} could not be run: ${error.message}`);
  return { isOk: status === 0, output: String(stdout).trim() };
}

/** @type {(command: string[], options?: Options) => string} throws if the program fails */
export function run(command, options) {
  const { isOk, output } = attempt(command, options);
  if (!isOk) throw new ReleaseError(`this command failed: ${command.join(' ')}\n${output}`.trim());
  return output;
}

/** @param {string} directory Returns the names of the release's files, if their checksums match. */
export function checkedFiles(directory) {
  if (!fs.existsSync(path.join(directory, 'SHA256SUMS'))) {
    throw new ReleaseError(`${directory} has no SHA256SUMS; run the step build first`);
  }
  return run(['sha256sum', '-c', 'SHA256SUMS'], { cwd: directory }).match(/^[^:\n]+/gm) ?? [];
}

/** @param {string} directory receives the files, and in pypi/ a copy of those for PyPI */
export function build(directory) {
  const names = need('NPM_PACKAGE', 'NPM_CLIENT_PACKAGE', 'PYPI_PROJECT', 'GITHUB_SHA');
  const { url, name } = repository();
  const flags = [
    `--npm-name=${names.NPM_PACKAGE}`,
    `--npm-client-name=${names.NPM_CLIENT_PACKAGE}`,
    `--python-name=${names.PYPI_PROJECT}`,
    `--java-group=${need('MAVEN_GROUP').MAVEN_GROUP}`,
    `--source-url=${url}`,
    `--source-commit=${names.GITHUB_SHA}`,
    `--go-repository=${name}`,
    `--go-directory=${GO_DIRECTORY}`,
  ];
  console.log(
    run([process.execPath, path.join(root, 'src/tools/release.mjs'), directory, ...flags]),
  );
  if (!checkedFiles(directory).some((file) => file.endsWith('.jar'))) {
    throw new ReleaseError('the jar needs Maven and a JDK 17 or later');
  }
  const wheel = checkedFiles(directory).find((file) => file.endsWith('.whl'));
  if (wheel === undefined) throw new ReleaseError('the wheel needs python3 with venv, and PyPI');
  for (const file of [wheel, wheel.replace('-py3-none-any.whl', '.tar.gz')]) {
    fs.cpSync(path.join(directory, file), path.join(directory, 'pypi', file));
  }
}

/** @param {string} directory Returns each tarball and its manifest. Throws if a name is stale. */
export function npmPackages(directory) {
  const names = Object.values(need('NPM_PACKAGE', 'NPM_CLIENT_PACKAGE'));
  const files = checkedFiles(directory).filter((name) => name.endsWith('.tgz'));
  return files
    .filter((name) => name !== `holdfast-chart-${version}.tgz`)
    .map((file) => {
      const tarball = path.join(directory, file);
      const own = JSON.parse(run(['tar', '-xzOf', tarball, 'package/package.json']));
      if (names.includes(own.name)) return { tarball, own };
      throw new ReleaseError(`${file} was built as ${own.name}; to rename it, run all jobs again`);
    });
}

/**
 * This step publishes first, and fails if the tag has moved since. So all parts of a version come
 * from one commit.
 *
 * @param {string} directory
 */
export function npm(directory) {
  const { NPM_REGISTRY: registry } = need('NPM_REGISTRY');
  // With these, npm logs in as the package's trusted publisher.
  need('ACTIONS_ID_TOKEN_REQUEST_URL', 'ACTIONS_ID_TOKEN_REQUEST_TOKEN');
  // This file replaces the user's own, so no token or registry of a scope applies.
  const cwd = temporaryDirectory();
  const config = path.join(cwd, 'npmrc');
  fs.writeFileSync(config, '');
  const flags = [`--userconfig=${config}`, `--registry=${registry}`, `--cache=${cwd}/cache`];
  for (const { tarball, own } of npmPackages(directory)) {
    const wanted = `${own.name}@${version}`;
    const view = ['npm', 'view', wanted, '--json', '--loglevel=silent', ...flags];
    const found = JSON.parse(attempt(view, { cwd }).output || 'null');
    if (found === null || found.error?.code === 'E404') {
      run(['npm', 'publish', tarball, '--access=public', '--loglevel=warn', ...flags], { cwd });
      console.log(`published ${wanted}`);
    } else if (found.error) {
      throw new ReleaseError(`${wanted} could not be looked up: ${found.error.summary}`);
    } else if (found.repository?.url !== own.repository?.url) {
      throw new ReleaseError(`${wanted} belongs to another project; choose another name`);
    } else if (found.gitHead !== own.gitHead) {
      throw new ReleaseError(`${wanted} was published from another commit; release a new version`);
    } else {
      console.log(`${wanted} is already published`);
    }
  }
}

/**
 * The checkout's go.mod has a path that Go cannot fetch. The module's tag therefore points to a
 * commit of its own, which has only the released module and is on no branch.
 *
 * @param {string} directory
 */
export function go(directory) {
  const { GH_TOKEN: token } = need('GH_TOKEN');
  const [{ url }, released, cwd] = [repository(), goModule(), temporaryDirectory()];
  checkedFiles(directory);
  fs.mkdirSync(path.join(cwd, GO_DIRECTORY), { recursive: true });
  const archive = path.join(directory, `holdfast-go-${version}.tar.gz`);
  run(['tar', '-xzf', archive, '--strip-components=1', '-C', GO_DIRECTORY], { cwd });
  const env = {
    ...process.env,
    GIT_CONFIG_COUNT: '1',
    GIT_CONFIG_KEY_0: `http.${url}.extraHeader`,
    GIT_CONFIG_VALUE_0: `Authorization: Basic ${btoa(`x-access-token:${token}`)}`,
  };
  /** @type {(...args: string[]) => string} */
  const git = (...args) => run(['git', ...args], { cwd, env });
  git('init', '--quiet');
  git('add', '--force', '.');
  const [tree, tag] = [git('write-tree'), `refs/tags/${released.tag}`];
  const wanted = `${released.path}@${released.version}`;
  if (git('ls-remote', url, tag) !== '') {
    git('fetch', '--quiet', '--depth=1', url, tag);
    if (git('rev-parse', 'FETCH_HEAD^{tree}') !== tree) {
      throw new ReleaseError(`the tag ${released.tag} has other files; release a new version`);
    }
    console.log(`${wanted} is already published`);
    return;
  }
  const author = ['-c', 'user.name=Holdfast', '-c', 'user.email='];
  const commit = git(...author, 'commit-tree', tree, '-m', `Release ${wanted}`);
  git('push', '--quiet', url, `${commit}:${tag}`);
  console.log(`published ${wanted}`);
}

/** @param {string} name Throws unless the image builds, and its command runs. */
function buildImage(name) {
  // The label connects the image to the repository, whose workflows may then write to it.
  const label = `--label=org.opencontainers.image.source=${repository().url}`;
  run(['docker', 'build', '--file=docs/deploy/Dockerfile', label, `--tag=${name}`, '.'], {
    cwd: root,
  });
  const printed = run(['docker', 'run', '--rm', name, '--version']);
  if (printed !== version) throw new ReleaseError(`the image has the version ${printed}`);
}

/** Finds a fault of the image before any part of the release is published. */
export function tryImage() {
  buildImage('holdfast:trial');
}

export function image() {
  const given = need('GITHUB_REPOSITORY', 'GITHUB_ACTOR', 'GH_TOKEN');
  const name = `ghcr.io/${given.GITHUB_REPOSITORY.toLowerCase()}:${version}`;
  const login = ['docker', 'login', 'ghcr.io', `--username=${given.GITHUB_ACTOR}`];
  run([...login, '--password-stdin'], { input: given.GH_TOKEN });
  if (attempt(['docker', 'manifest', 'inspect', name]).isOk) {
    console.log(`${name} is already published`);
    return;
  }
  buildImage(name);
  run(['docker', 'push', name]);
  console.log(`published ${name}`);
}

/** @param {string} directory Its files are added to a draft, so nobody sees a part of them. */
export function github(directory) {
  const { GITHUB_REPOSITORY: name } = need('GITHUB_REPOSITORY', 'GH_TOKEN');
  const [tag, files] = [`v${version}`, [...checkedFiles(directory), 'SHA256SUMS']];
  /** @type {(verb: string, ...args: string[]) => string[]} */
  const release = (verb, ...args) => ['gh', 'release', verb, tag, `--repo=${name}`, ...args];
  const isDraft = attempt(release('view', '--json=isDraft', '--jq=.isDraft'));
  if (isDraft.output === 'false') {
    console.log(`the release ${tag} is already published`);
    return;
  }
  if (!isDraft.isOk) {
    const input = releaseNotes().replaceAll('](docs/', `](${repository().url}/blob/${tag}/docs/`);
    run(release('create', '--draft', '--verify-tag', `--title=${tag}`, '--notes-file=-'), {
      input,
    });
  }
  run(release('upload', '--clobber', ...files), { cwd: directory });
  run(release('edit', '--draft=false'));
  console.log(`published the release ${tag}`);
}
