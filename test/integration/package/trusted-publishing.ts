/** Stand-ins for GitHub's service of identities, and for the routes of PyPI that check them. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import type { Test } from 'tap';

const JOB_TOKEN = 'identity-secret';

export const identityFor = (audience: string): string => `identity-for-${audience}`;

export async function startTrustedPublishing(t: Test) {
  const pypi = {
    /** The project of the pending or present publisher. */
    trusted: null as string | null,
    /** The source URL of each project, or null for one without a release. */
    projects: new Map<string, string | null>(),
  };
  const server = createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url!, 'http://localhost');
    const [, route, name = ''] = pathname.split('/');
    const send = (status: number, body = {}) =>
      response.writeHead(status).end(JSON.stringify(body));
    const source = pypi.projects.get(name);
    if (route === 'identity' && request.headers.authorization === `Bearer ${JOB_TOKEN}`) {
      send(200, { value: identityFor(searchParams.get('audience')!) });
    } else if (pathname === '/_/oidc/mint-token') {
      const { token } = (await json(request)) as { token: string };
      if (token !== identityFor('pypi') || pypi.trusted === null) {
        send(422, { errors: [{ code: 'invalid-publisher' }] });
        return;
      }
      pypi.projects.set(pypi.trusted, pypi.projects.get(pypi.trusted) ?? null);
      send(200, { token: 'pypi-secret' });
    } else if (route === 'pypi' && source)
      send(200, { info: { project_urls: { Source: source } } });
    else send(route === 'simple' && source !== undefined ? 200 : 404);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const environment = {
    PYPI_INDEX: url,
    GITHUB_ACTIONS: 'true',
    ACTIONS_ID_TOKEN_REQUEST_URL: `${url}identity?api-version=2.0`,
    ACTIONS_ID_TOKEN_REQUEST_TOKEN: JOB_TOKEN,
  };
  return { pypi, environment };
}
