/**
 * The step that tries every name and credential before the first thing is published. A version
 * cannot be taken back from any registry, so a later refusal would leave half a release.
 */

import { tryMaven } from './maven.mjs';
import { need, ReleaseError, repository, version } from './settings.mjs';
import { checkedFiles, npmPackages } from './steps.mjs';

const FIRST_RELEASE = 'see "Before the first release" in docs/CONTRIBUTING.md';

/** @type {(url: string | URL, init?: RequestInit) => Promise<Response>} */
async function ask(url, init) {
  return fetch(url, init).catch((error) => {
    throw new ReleaseError(`${new URL(url).origin} did not answer: ${error.cause ?? error}`);
  });
}

/** @param {string} url Returns false for 404, and throws for any other failure. */
async function lookUp(url) {
  const response = await ask(url);
  if (response.ok) return response;
  if (response.status === 404) return false;
  throw new ReleaseError(`${url} was answered with ${response.status}`);
}

/** @param {string} audience Returns GitHub's proof that this job belongs to this workflow. */
async function identityFor(audience) {
  const given = need('ACTIONS_ID_TOKEN_REQUEST_URL', 'ACTIONS_ID_TOKEN_REQUEST_TOKEN');
  const url = new URL(given.ACTIONS_ID_TOKEN_REQUEST_URL);
  url.searchParams.set('audience', audience);
  const headers = { Authorization: `Bearer ${given.ACTIONS_ID_TOKEN_REQUEST_TOKEN}` };
  const response = await ask(url, { headers });
  if (!response.ok) throw new ReleaseError(`GitHub refused an identity with ${response.status}`);
  return String(JSON.parse(await response.text()).value);
}

/** @type {(who: string, response: Response) => Promise<void>} The body of a success is a secret. */
async function demandTrust(who, response) {
  if (response.ok) return;
  const answer = `${response.status} ${JSON.stringify((await response.text()).slice(0, 300))}`;
  throw new ReleaseError(`${who} does not trust this workflow (${answer}); ${FIRST_RELEASE}`);
}

/** @param {string} name */
async function tryNpm(name) {
  const { NPM_REGISTRY: registry } = need('NPM_REGISTRY');
  const escaped = name.replace('/', '%2f');
  if (!(await lookUp(registry + escaped))) {
    throw new ReleaseError(`npm has no package ${name}, so create it by hand; ${FIRST_RELEASE}`);
  }
  const identity = await identityFor(`npm:${new URL(registry).hostname}`);
  const init = { method: 'POST', headers: { Authorization: `Bearer ${identity}` } };
  const exchange = `${registry}-/npm/v1/oidc/token/exchange/package/${escaped}`;
  await demandTrust(`the npm package ${name}`, await ask(exchange, init));
}

/** @param {string} directory */
async function tryPypi(directory) {
  const { PYPI_INDEX: index, PYPI_PROJECT: name } = need('PYPI_INDEX', 'PYPI_PROJECT');
  const wheel = `${name.replace(/[-_.]+/g, '_')}-${version}-py3-none-any.whl`;
  if (!checkedFiles(directory).some((file) => file === wheel)) {
    throw new ReleaseError(`the wheel was not built as ${name}; to rename it, run all jobs again`);
  }
  const released = await lookUp(`${index}pypi/${name}/json`);
  const source =
    released && (JSON.parse(await released.text()).info.project_urls?.Source ?? 'none');
  if (released && ![repository().url, process.env['PYPI_FORMER_SOURCE']].includes(source)) {
    const found = `${name} on PyPI has the source ${JSON.stringify(source)}`;
    throw new ReleaseError(`${found}; choose another name, or set PYPI_FORMER_SOURCE to that`);
  }
  const body = JSON.stringify({ token: await identityFor('pypi') });
  const init = { method: 'POST', headers: { 'Content-Type': 'application/json' }, body };
  await demandTrust('PyPI', await ask(`${index}_/oidc/mint-token`, init));
  // PyPI has now created the project of a pending publisher, whose name may be another.
  if (!released && !(await lookUp(`${index}simple/${name}/`))) {
    throw new ReleaseError(`PyPI trusts this workflow, but not for ${name}; ${FIRST_RELEASE}`);
  }
}

/** @param {string} directory Throws one error that names every registry that would refuse. */
export async function tryCredentials(directory) {
  const names = npmPackages(directory).map(({ own }) => own.name);
  const trials = [...names.map(tryNpm), tryPypi(directory), tryMaven(directory)];
  const errors = (await Promise.allSettled(trials)).flatMap((each) =>
    each.status === 'rejected' ? [each.reason] : [],
  );
  const unexpected = errors.find((error) => !(error instanceof ReleaseError));
  if (unexpected !== undefined) throw unexpected;
  if (errors.length > 0) throw new ReleaseError(errors.map(({ message }) => message).join('\n'));
  console.log('npm, PyPI and Maven Central accept this workflow');
}
