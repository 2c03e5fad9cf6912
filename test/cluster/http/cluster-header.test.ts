/** On each engine, a node refuses every kind of request that names another cluster. */
import http from 'node:http';
import t from 'tap';
import { Cluster } from '../harness/cluster.js';
import { uwsSkip } from './engines.js';

const OTHER = 'f'.repeat(32);
const BODY = '{"ttl_ms":600000}';
const JSON_TYPE = { 'content-type': 'application/json' };
const UPGRADE = {
  connection: 'upgrade',
  upgrade: 'websocket',
  'sec-websocket-version': '13',
  'sec-websocket-key': Buffer.alloc(16).toString('base64'),
};
/** A chunked body leaves the fast path of the engine `node`. */
const REQUESTS: readonly (readonly [path: string, headers: object, status: number])[] = [
  ['/v1/locks/fast/acquire', { ...JSON_TYPE, 'content-length': BODY.length }, 200],
  ['/v1/locks/parsed/acquire', { ...JSON_TYPE, 'transfer-encoding': 'chunked' }, 200],
  ['/v1/locks/fast', {}, 200],
  ['/v1/locks/fast/watch', { accept: 'text/event-stream' }, 200],
  ['/v1/locks/fast/watch', UPGRADE, 101],
  ['/v1/ws', UPGRADE, 101],
];

function statusOf(url: string, headers: http.OutgoingHttpHeaders): Promise<number | undefined> {
  const isPost = url.endsWith('/acquire');
  return new Promise((resolve, reject) => {
    const onAnswer = ({ statusCode, socket }: http.IncomingMessage): void => {
      resolve(statusCode);
      socket.destroy();
    };
    const request = http.request(url, { method: isPost ? 'POST' : 'GET', headers }, onAnswer);
    request
      .on('upgrade', onAnswer)
      .on('error', reject)
      .end(isPost ? BODY : undefined);
  });
}

for (const engine of ['node', 'uws']) {
  t.test(`--http-engine ${engine}`, { skip: engine === 'uws' && uwsSkip() }, async (t) => {
    const nodeArguments = () => [`--http-engine=${engine}`];
    const cluster = await Cluster.start({ test: t, nodes: 1, nodeArguments });
    const map = await fetch(`${cluster.httpUrl(1)}/v1/shards`);
    const clusterId = JSON.parse(await map.text()).cluster_id;
    for (const [path, headers, status] of REQUESTS) {
      const ask = (ids: string) =>
        statusOf(cluster.httpUrl(1) + path, { ...headers, 'Holdfast-Cluster': ids });
      t.strictSame([await ask(OTHER), await ask(`${OTHER}, ${clusterId}`)], [400, status], path);
    }
  });
}
