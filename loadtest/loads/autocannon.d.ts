/** What this project uses of autocannon, which has no types of its own. */
declare module 'autocannon' {
  /** The request that is about to be sent. */
  export interface Request {
    method?: string;
    path?: string;
    headers?: Record<string, string>;
    body?: string;
    setupRequest?: (request: Request) => Request;
    onResponse?: (status: number, body: string) => void;
  }

  export interface Client {
    setRequests(requests: readonly Request[]): void;
    /* The rest is undocumented; recheck it when upgrading autocannon. */
    /** Once it has sent this many requests, it closes instead of sending another. */
    responseMax: number | undefined;
    once(event: 'done', handler: () => void): void;
    /** Asked once for each request that is sent. */
    getRequestBuffer(): string;
    /** Called with each complete response, before the next request is built. */
    readonly requestIterator: { recordBody(request: unknown, status: number, body: string): void };
  }

  export interface Options {
    /** Connection i goes to the URL at i modulo their number. */
    readonly url: string | readonly string[];
    readonly connections: number;
    readonly pipelining: number;
    /** Seconds. */
    readonly duration: number;
    readonly timeout: number;
    /** Milliseconds between two samples. A run ends only at a sample. */
    readonly sampleInt?: number;
    readonly setupClient: (client: Client) => void;
  }

  export interface Result {
    readonly errors: number;
    readonly timeouts: number;
    readonly non2xx: number;
    readonly mismatches: number;
    readonly resets: number;
    /** Request bytes, response bytes. */
    readonly throughput: { readonly total: number };
  }

  export interface Instance extends Promise<Result> {
    stop(): void;
    on(event: 'response', handler: (client: Client, status: number, bytes: number) => void): void;
  }

  export default function autocannon(options: Options): Instance;
}
