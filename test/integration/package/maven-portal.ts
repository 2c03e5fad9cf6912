/** A stand-in for the Publisher API of Maven Central, which keeps the bundle that it is given. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import type { Test } from 'tap';

export async function startPortal(t: Test, token: string) {
  const portal = { url: '', bundles: [] as Buffer[], verdict: 'FAILED', dropped: 0 };
  let isPublished = false;
  const server = createServer(async (request, response) => {
    const body = new Uint8Array(await buffer(request));
    const route = `${request.method} ${request.url?.replace('/api/v1/publisher/', '')}`;
    if (request.headers.authorization !== `Bearer ${btoa(token)}`) {
      response.writeHead(401).end('invalid token');
    } else if (route.startsWith('GET published?')) {
      response.end(JSON.stringify({ published: isPublished }));
    } else if (route === 'POST upload?publishingType=AUTOMATIC') {
      const headers = { 'content-type': String(request.headers['content-type']) };
      const form = await new Response(body, { headers }).formData();
      portal.bundles.push(Buffer.from(await (form.get('bundle') as Blob).arrayBuffer()));
      response.writeHead(201).end('deployment-1');
    } else if (route === 'POST upload?publishingType=USER_MANAGED') {
      response.writeHead(201).end('trial');
    } else if (route === 'POST status?id=trial') {
      const deploymentState = portal.verdict === 'FAILED' ? 'FAILED' : 'VALIDATED';
      response.end(JSON.stringify({ deploymentState, errors: { key: 'unknown' } }));
    } else if (route === 'DELETE deployment/trial') {
      portal.dropped += 1;
      response.writeHead(204).end();
    } else if (route === 'POST status?id=deployment-1') {
      isPublished = portal.verdict === 'PUBLISHING';
      response.end(JSON.stringify({ deploymentState: portal.verdict, errors: { key: 'unknown' } }));
    } else {
      response.writeHead(404).end();
    }
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.teardown(() => server.close());
  portal.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  return portal;
}
