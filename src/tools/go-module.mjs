/**
 * Gives the released Go module a path that `go get` can fetch. The checkout keeps the path
 * `holdfast`, so that programs with a `replace` keep building.
 */

import path from 'node:path';

/**
 * @typedef {object} GoModule
 * @property {string} repository
 * @property {string} directory within the repository, or '' for its root
 * @property {string} path what programs import
 * @property {string} version with its `v`
 * @property {string} tag the git tag under which Go looks for this version
 */

const EXAMPLE = 'HOST/OWNER/REPOSITORY';
/** At these hosts, Go takes the first three elements of a path for the repository. */
const FLAT_HOSTS = ['github.com', 'bitbucket.org'];

/** @param {string} element Returns why Go would refuse a path with it, or undefined. */
function faultOf(element) {
  if (element === '') return 'a slash is doubled, or is at its start or end';
  if (/[^\w.~-]/.test(element)) return 'Go allows only ASCII letters, digits and - . _ ~ in a path';
  if (/^\.|\.$/.test(element)) return `"${element}" begins or ends with a dot`;
  if (/^(con|prn|aux|nul|com[1-9]|lpt[1-9]|[^.]*~\d+)(\.|$)/i.test(element)) {
    return `"${element}" is a reserved file name on Windows`;
  }
  const isHidden = element === 'internal' || element === 'vendor';
  return isHidden ? `other modules cannot import a path with "${element}"` : undefined;
}

/** @param {string} repository */
function faultOfRepository(repository) {
  const [host = '', ...rest] = repository.split('/');
  if (/:|@/.test(repository)) return `give it as ${EXAMPLE}, with no scheme, user or port`;
  if (!/^[a-z\d][a-z\d-]*(\.[a-z\d-]+)+$/.test(host)) {
    return `it must begin with a host name in lower case that has a dot, as in ${EXAMPLE}`;
  }
  if (host === 'gopkg.in') return 'give the repository itself, because gopkg.in only redirects';
  if (FLAT_HOSTS.includes(host) && (rest.length !== 2 || repository.endsWith('.git'))) {
    return `give ${host}/OWNER/REPOSITORY without .git, and any directory in --go-directory`;
  }
  return rest.map(faultOf).find(Boolean);
}

/**
 * Throws if Go could not fetch the module.
 *
 * @param {string | undefined} repository
 * @param {string | undefined} directory
 * @param {string} version as in package.json
 * @returns {GoModule | undefined} undefined without a repository
 */
export function goModuleOf(repository, directory, version) {
  if (repository === undefined) {
    if (directory !== undefined) throw new Error('--go-directory needs --go-repository');
    return undefined;
  }
  /** @type {(flag: string, value: string | undefined, fault: string | undefined) => void} */
  const check = (flag, value, fault) => {
    if (fault) throw new Error(`${flag} is "${value}"; ${fault}`);
  };
  check('--go-repository', repository, faultOfRepository(repository));
  check('--go-directory', directory, directory?.split('/').map(faultOf).find(Boolean));
  const base = path.posix.join(repository, directory ?? '');
  if (/\/v[\d.]+$/.test(base)) {
    throw new Error(
      `the Go module's path ${base} must not end with a version; the release adds it`,
    );
  }
  const major = Number.parseInt(version, 10);
  return {
    repository,
    directory: directory ?? '',
    path: major < 2 ? base : `${base}/v${major}`,
    version: `v${version}`,
    tag: path.posix.join(directory ?? '', `v${version}`),
  };
}

/**
 * Returns the text that a file of the checkout has in the released module.
 *
 * @param {GoModule} released
 * @param {string} file relative to the module
 * @param {string} text
 */
export function rewritten(released, file, text) {
  if (file === 'go.mod') return text.replace(/^module holdfast$/m, `module ${released.path}`);
  if (file === 'README.md') {
    const command = `\`\`\`\ngo get ${released.path}@${released.version}\n\`\`\``;
    return `${text}\n## Install\n${command}\nThen \`import "${released.path}"\`.\n`;
  }
  return text.replace(/^import (\([^)]*\)|.*)/gm, (declaration) =>
    declaration.replace(/"holdfast(?=["/])/g, `"${released.path}`),
  );
}

/** @param {GoModule | undefined} released Says what the owner must do for `go get` to work. */
export function adviceOn(released) {
  if (released === undefined) {
    const advice = `To publish it for go get instead, give --go-repository ${EXAMPLE}.`;
    return `the Go archive is ready to be unpacked into your module. ${advice}`;
  }
  const { repository, directory, tag } = released;
  const place = `${directory ? `the directory ${directory}` : 'the root'} of ${repository}`;
  const advice = `Commit the archive's files to ${place}, and give that commit the tag ${tag}`;
  return `the Go module has the path ${released.path}. ${advice}`;
}
