/** An npm registry on loopback, with as much of the protocol as `npm publish` and `install` use. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import type { Test } from 'tap';
import { identityFor } from './trusted-publishing.js';

const EXCHANGE = '-/npm/v1/oidc/token/exchange/package/';

interface Packument {
  readonly versions: Record<
    string,
    { repository?: object; gitHead?: string; dist: { tarball: string } }
  >;
  readonly _attachments: Record<string, { data: string }>;
}

export interface Registry {
  readonly url: string;
  /** What was published, by the name of the package. */
  readonly packages: Map<string, Packument>;
  /** The names whose owner has published a first version by hand. */
  readonly created: Set<string>;
  /** The names that trust the workflow. */
  readonly allowed: Set<string>;
}

/** It has the packages `names`, and redirects a read of any other to `upstream`. */
export async function startRegistry(
  t: Test,
  { names, upstream }: { names: readonly string[]; upstream: string },
): Promise<Registry> {
  const packages = new Map<string, Packument>();
  const [created, allowed] = [new Set<string>(), new Set<string>()];
  const answer = async (request: IncomingMessage, response: ServerResponse): Promise<unknown> => {
    const target = request.url!.slice(1);
    const [name = '', file] = decodeURIComponent(target).split('/-/');
    const send = (status: number, body: object): unknown =>
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    const known = packages.get(name);
    if (request.method === 'POST' && name.startsWith(EXCHANGE)) {
      const wanted = name.slice(EXCHANGE.length);
      const isKnown = request.headers.authorization === `Bearer ${identityFor('npm:127.0.0.1')}`;
      return isKnown && allowed.has(wanted) ? send(201, { token: `for-${wanted}` }) : send(404, {});
    }
    if (request.method === 'PUT') {
      const given = (await json(request)) as Packument;
      const isAllowed = request.headers.authorization === `Bearer for-${name}`;
      if (!isAllowed || known !== undefined) return send(403, { error: 'forbidden' });
      packages.set(name, given);
      return send(201, {});
    }
    if (request.method === 'GET' && !names.includes(name)) {
      return response.writeHead(302, { location: upstream + target }).end();
    }
    if (known === undefined && created.has(name)) {
      const versions = { '0.0.0': { name, version: '0.0.0' } };
      return send(200, { name, 'dist-tags': { latest: '0.0.0' }, versions });
    }
    if (known === undefined) return send(404, { error: 'not found' });
    const { _attachments: attachments, ...packument } = known;
    if (file === undefined) return send(200, packument);
    return response.end(Buffer.from(attachments[file]!.data, 'base64'));
  };
  const server = createServer((request, response) => void answer(request, response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  return { url, packages, created, allowed };
}
