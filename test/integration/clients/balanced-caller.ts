/** A Python or Go client behind a load balancer that a test points at one cluster or another. */
import { randomUUID } from 'node:crypto';
import http from 'node:http';
import { pipeline } from 'node:stream';
import type { Adapter } from '../../clients/adapter.js';
import type { Cluster } from '../../cluster/harness/cluster.js';
import { LONG } from '../../cluster/shards/sharded.js';

export const HEADER = 'holdfast-cluster';

/** One client behind a load balancer of its own, which passes each request to `target`. */
export class Caller {
  requests = 0;
  /** The balancer then removes the header that names the cluster. */
  dropsHeader = false;
  closesConnections = false;
  readonly pathsWithoutHeader = new Set<string | undefined>();
  readonly balancer = http.createServer({ keepAliveTimeout: 0 }, (...both) => this.pass(...both));

  constructor(
    readonly name: string,
    readonly adapter: Adapter,
    public target: Cluster,
  ) {}

  /** The Python adapter runs an abortable acquire with the asyncio client. */
  acquire(name: string = randomUUID()) {
    const terms = { ttl_ms: LONG.ttlMs, wait_ms: LONG.waitMs, abortable: this.name === 'asyncio' };
    return this.adapter.call('acquire', { names: [name], ...terms });
  }

  private pass(request: http.IncomingMessage, response: http.ServerResponse): void {
    const { method, headers, url } = request;
    this.requests += 1;
    if (!(HEADER in headers)) this.pathsWithoutHeader.add(url);
    if (this.dropsHeader) delete headers[HEADER];
    const passed = http.request(this.target.httpUrl(1) + url, { method, headers, agent: false });
    passed.on('error', () => response.destroy());
    passed.on('response', (answer) => {
      const connection = this.closesConnections ? 'close' : 'keep-alive';
      response.writeHead(answer.statusCode!, { ...answer.headers, connection });
      pipeline(answer, response, () => undefined);
    });
    request.pipe(passed);
  }
}
