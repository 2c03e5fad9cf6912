/** A relay in front of one node's HTTP port. It passes request targets on unchanged. */
import http from 'node:http';
import { buffer } from 'node:stream/consumers';
import type { Kind, Traffic } from './traffic.js';

const ROUTES: readonly [RegExp, Kind][] = [
  [/^POST .*\/(acquire|campaign)$/, 'acquire'],
  [/^POST .*\/renew$/, 'renew'],
  [/^DELETE \/v1\/(leases|sessions)\/|^POST .*\/resign$/, 'release'],
  [/^DELETE \/v1\/requests\//, 'cancel'],
  [/^GET .*\/(watch|observe)$/, 'watch'],
  [/^GET \/v1\/sessions\/.*\/leases$/, 'leases'],
];

function kindOf({ method, url = '' }: http.IncomingMessage): Kind {
  const line = `${method} ${url.split('?')[0]}`;
  return ROUTES.find(([route]) => route.test(line))?.[1] ?? 'other';
}

function keyOf({ headers }: http.IncomingMessage, body: Buffer): string {
  const inBody = /"request_id":\s*"([^"]*)"/.exec(body.toString())?.[1];
  return String(headers['idempotency-key'] ?? inBody ?? '');
}

export function httpRelay(traffic: Traffic, nodeId: number, port: number): http.Server {
  const agent = new http.Agent({ keepAlive: true });

  async function relay(request: http.IncomingMessage, response: http.ServerResponse) {
    const body = await buffer(request);
    const call = traffic.record(kindOf(request), keyOf(request, body), nodeId);
    const forward = () =>
      new Promise<http.IncomingMessage>((resolve, reject) => {
        const { method, url: path, headers } = request;
        const sent = http.request({ host: '127.0.0.1', port, agent, method, path, headers });
        sent.on('response', resolve).on('error', reject).end(body);
        // A delayed request still reaches the node if its client has left before this point.
        response.once('close', () => response.writableEnded || sent.destroy());
      });
    const action = await traffic.decide('request', call);
    if (action === 'drop') return response.destroy();
    // HTTP has one reply for each request, so the client gets the reply to the second copy.
    if (action === 'repeat' && call.kind !== 'watch') await buffer(await forward());
    const reply = await forward();
    response.writeHead(reply.statusCode ?? 502, reply.headers);
    if (call.kind === 'watch') response.flushHeaders();
    for await (const part of call.kind === 'watch' ? reply : [await buffer(reply)]) {
      if ((await traffic.decide('reply', call)) === 'drop') return response.destroy();
      call.isAnswered = true;
      response.write(part);
    }
    return response.end();
  }

  const server = http.createServer({ keepAliveTimeout: 0 }, (request, response) => {
    relay(request, response).catch(() => response.destroy());
  });
  return server.on('close', () => agent.destroy());
}
