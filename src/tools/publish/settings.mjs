/** Reads and checks what a release is told by its workflow, in environment variables. */

import fs from 'node:fs';
import path from 'node:path';
import { goModuleOf } from '../go-module.mjs';
import { JAVA_GROUP } from '../pack-java.mjs';
import { PYTHON_NAME } from '../pack-languages.mjs';
import { readJson, root } from '../project.mjs';

/** A failure that the person who releases can correct. It is printed without a stack. */
export class ReleaseError extends Error {}

/** @type {string} */
export const version = readJson('package.json').version;

/** The Go module's directory in the commit of its tag. It ends with the package's name. */
export const GO_DIRECTORY = 'go/holdfast';

const NPM_NAME = /^(@[a-z\d][a-z\d._-]*\/)?[a-z\d][a-z\d._-]*$/;
const ANY = /./;
const WITH_IDENTITY = 'set by GitHub in a job that has the permission id-token: write';

/** The form of each variable, and what to say about it if it is wrong. */
const VARIABLES = {
  NPM_PACKAGE: { form: NPM_NAME, is: 'the repository variable that names the whole npm package' },
  NPM_CLIENT_PACKAGE: { form: NPM_NAME, is: 'the repository variable that names the npm client' },
  PYPI_PROJECT: {
    form: PYTHON_NAME,
    is: 'the repository variable that names the project on PyPI, in lower case',
  },
  MAVEN_GROUP: { form: JAVA_GROUP, is: 'the repository variable with the group id of the jar' },
  MAVEN_TOKEN: { form: /^[!-~]+$/, is: 'the repository secret with Maven Central’s USER:PASSWORD' },
  MAVEN_SIGNING_KEY: { form: ANY, is: 'the repository secret with the PGP key that signs the jar' },
  MAVEN_PORTAL: { form: /^https?:\/\/\S+\/$/, is: 'the URL of the portal, with a final slash' },
  PYPI_INDEX: { form: /^https?:\/\/\S+\/$/, is: 'the URL of PyPI, with a final slash' },
  ACTIONS_ID_TOKEN_REQUEST_URL: { form: /^https?:\/\/\S+$/, is: WITH_IDENTITY },
  ACTIONS_ID_TOKEN_REQUEST_TOKEN: { form: ANY, is: WITH_IDENTITY },
  NPM_REGISTRY: { form: /^https?:\/\/\S+\/$/, is: 'the URL of the registry, with a final slash' },
  GITHUB_REF_NAME: { form: ANY, is: 'the tag that is released' },
  GITHUB_SHA: { form: /^[\da-f]{40,64}$/, is: 'the commit that is released' },
  GITHUB_SERVER_URL: { form: /^https:\/\/[^/\s]+$/, is: 'the https URL of the git host' },
  GITHUB_REPOSITORY: { form: /^[\w.-]+\/[\w.-]+$/, is: 'the repository, as OWNER/REPOSITORY' },
  GITHUB_ACTOR: { form: ANY, is: 'the user who logs in to the container registry' },
  GH_TOKEN: { form: ANY, is: 'the token of the workflow’s job' },
};

/**
 * Throws one error that names every variable that is missing or malformed. It shows no value.
 *
 * @param {(keyof typeof VARIABLES)[]} names
 * @returns {Record<string, string>}
 */
export function need(...names) {
  const faults = names.flatMap((name) => {
    const [value, { form, is }] = [process.env[name], VARIABLES[name]];
    if (value && form.test(value)) return [];
    return `${name} is ${value ? 'not valid' : 'not set'}; it is ${is}`;
  });
  if (faults.length > 0) throw new ReleaseError(faults.join('\n'));
  return Object.fromEntries(names.map((name) => [name, String(process.env[name])]));
}

/** The repository's URL, and its name without the scheme, as Go spells it. */
export function repository() {
  const given = need('GITHUB_SERVER_URL', 'GITHUB_REPOSITORY');
  const url = `${given.GITHUB_SERVER_URL}/${given.GITHUB_REPOSITORY}`;
  return { url, name: url.slice('https://'.length) };
}

export function goModule() {
  const { name } = repository();
  try {
    return goModuleOf(name, GO_DIRECTORY, version);
  } catch (error) {
    throw new ReleaseError(`Go cannot fetch from ${name}: ${/** @type {Error} */ (error).message}`);
  }
}

/** The changelog's section for this version, without its heading. */
export function releaseNotes() {
  const sections = fs.readFileSync(path.join(root, 'CHANGELOG.md'), 'utf8').split(/^## /m);
  const notes = sections.find((section) => section.startsWith(`${version}\n`));
  if (notes === undefined) throw new ReleaseError(`CHANGELOG.md has no heading "## ${version}"`);
  return notes.slice(version.length).trim();
}

/** Throws unless the tag, the changelog and the owner's settings allow a release. */
export function checkRelease() {
  const given = need(
    'GITHUB_REF_NAME',
    'NPM_PACKAGE',
    'NPM_CLIENT_PACKAGE',
    'PYPI_PROJECT',
    'MAVEN_GROUP',
    'MAVEN_TOKEN',
    'MAVEN_SIGNING_KEY',
  );
  if (given.GITHUB_REF_NAME !== `v${version}`) {
    const tag = JSON.stringify(given.GITHUB_REF_NAME);
    throw new ReleaseError(`the tag is ${tag}, but the version in package.json needs v${version}`);
  }
  // npm and PyPI spell the versions of prereleases differently.
  if (!/^\d+\.\d+\.\d+$/.test(version)) {
    throw new ReleaseError(`the version is ${version}; it must be MAJOR.MINOR.PATCH`);
  }
  if (given.NPM_PACKAGE === given.NPM_CLIENT_PACKAGE) {
    throw new ReleaseError('NPM_PACKAGE and NPM_CLIENT_PACKAGE must be two different names');
  }
  releaseNotes();
  goModule();
}
