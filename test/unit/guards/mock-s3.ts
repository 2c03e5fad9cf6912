/** A small S3 on loopback that decides conditions as S3 does, and fails as the test tells it to. */
import { createHash } from 'node:crypto';
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import type { Test } from 'tap';
import { S3Store, type S3StoreOptions } from '../../../src/guards/object-store/s3-store.js';

export interface MockRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  /** 0 until it is answered. */
  status: number;
}

/** An error to answer with; `isApplied` carries the request out first. */
interface MockError {
  readonly status: number;
  readonly code: string;
  readonly isApplied?: boolean;
  readonly headers?: Record<string, string>;
}
export type Fault = MockError | 'reset' | 'hang';

export class MockS3 {
  endpoint = '';
  readonly requests: MockRequest[] = [];
  readonly objects = new Map<string, Buffer>();
  /** Compares If-Match without quotes, as Ceph 16 does. */
  comparesBareTags = false;
  /** Conditional headers that have no effect. */
  ignored: readonly string[] = [];
  /** Further headers of a successful answer. */
  headersOf: (request: MockRequest) => Record<string, string> = () => ({});
  faultOf: (request: MockRequest) => Fault | undefined = () => undefined;

  static async start(t: Test): Promise<MockS3> {
    const mock = new MockS3();
    const server = createServer(async (message, response) => {
      const { method = '', url: path = '', headers } = message;
      mock.answer({ method, path, headers, body: await buffer(message), status: 0 }, response);
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    t.teardown(() => {
      server.closeAllConnections();
      server.close();
    });
    mock.endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    return mock;
  }

  /** A store for the bucket `guarded`, with a timeout that a busy machine does not reach. */
  store(options: Partial<S3StoreOptions> = {}): S3Store {
    const keys = { accessKeyId: 'id', secretAccessKey: 'secret', requestMsMax: 300_000 };
    return new S3Store({ endpoint: this.endpoint, bucket: 'guarded', ...keys, ...options });
  }

  /** Fails the next request that matches, once. */
  failOnce(matches: (request: MockRequest) => boolean, fault: Fault): void {
    this.faultOf = (request) => {
      if (!matches(request)) return undefined;
      this.faultOf = () => undefined;
      return fault;
    };
  }

  tagOf(path: string): string | null {
    const body = this.objects.get(path);
    return body === undefined ? null : `"${createHash('md5').update(body).digest('hex')}"`;
  }

  private answer(request: MockRequest, response: ServerResponse): void {
    this.requests.push(request);
    const fault = this.faultOf(request);
    if (fault === 'hang') return;
    if (fault === 'reset') {
      response.destroy();
      return;
    }
    if (fault?.isApplied === true) this.apply(request);
    request.status = fault?.status ?? this.apply(request);
    const { method, path, status } = request;
    if (status >= 300) {
      const code = fault?.code ?? (status === 404 ? 'NoSuchKey' : 'PreconditionFailed');
      response.writeHead(status, fault?.headers).end(`<Error><Code>${code}</Code></Error>`);
    } else if (method === 'GET') {
      const headers = { ...this.headersOf(request), etag: this.tagOf(path) ?? '' };
      response.writeHead(status, headers).end(this.objects.get(path));
    } else response.writeHead(status, this.headersOf(request)).end();
  }

  private apply({ method, path, headers, body }: MockRequest): number {
    const tag = this.tagOf(path);
    if (method === 'GET') return tag === null ? 404 : 200;
    if (method === 'DELETE') {
      this.objects.delete(path);
      return 204;
    }
    const header = (name: string) => (this.ignored.includes(name) ? undefined : headers[name]);
    const match = header('if-match');
    if (header('if-none-match') === '*' && tag !== null) return 412;
    if (match !== undefined && match !== (this.comparesBareTags ? tag?.slice(1, -1) : tag)) {
      return 412;
    }
    this.objects.set(path, body);
    return 200;
  }
}
