/**
 * A fencing proxy for an HTTP service that cannot check tokens itself. It forwards one write per
 * lock at a time and refuses stale tokens. A read is checked only if its fence is shared.
 *
 * It is weaker than a guard at the resource: it sees only the writes sent through it, and an
 * unanswered write may still arrive later, so it quarantines the lock.
 */

import { setMaxListeners } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import { brand } from '../../client/brand.js';
import { badRequest, HoldfastError } from '../../client/errors.js';
import {
  checkBoolean,
  checkObject,
  checkString,
  checkTimeout,
  wrongArgument,
} from '../arguments.js';
import { checkFence, checkMayWrite, type Fence, type FenceKind } from '../fence.js';
import { PROXY_REQUESTS_MAX } from '../limits.js';
import type { SqliteDatabase } from '../sqlite/sqlite-guard.js';
import { StaleTokenError } from '../stale-token.js';
import { type GuardObserver, Tally } from '../tally.js';
import { FlightLog, type Quarantine } from './flight-log.js';
import { LockQueue } from './lock-queue.js';
import {
  BODY_BYTES_MAX,
  checkTarget,
  forward,
  isRead,
  parseUpstream,
  readBody,
  type UpstreamAnswer,
  UpstreamError,
} from './upstream.js';

/** The lock's name, percent-encoded as in a URL. */
export const LOCK_HEADER = 'holdfast-lock';
/** The fencing token, in decimal. */
export const TOKEN_HEADER = 'holdfast-token';
/** `exclusive` (default) or `shared`. With `shared`, a GET, HEAD or OPTIONS is checked too. */
export const KIND_HEADER = 'holdfast-kind';

export interface WriteProxyOptions {
  /** The origin that receives all requests, such as `http://10.0.0.7:8080`, without a path. */
  readonly upstream: string;
  /** Stores marks and quarantines. It must not be shared with another proxy. */
  readonly database: SqliteDatabase;
  /** How long the upstream may take to answer a write, ms. Default 30,000. */
  readonly upstreamMsMax?: number;
  /** Answers 400 to a write with a shared fence. Default false, since a POST may only read. */
  readonly refuseSharedWrites?: boolean;
  readonly observer?: GuardObserver;
}

const RESOURCE = 'proxy';
const UPSTREAM_MS_DEFAULT = 30_000;
const PORT_MAX = 65_535;
/** A gateway forwarded the write and does not know its outcome either (RFC 9110 §15.6.5). */
const GATEWAY_TIMEOUT = 504;

/** An error response. */
interface ProxyErrorReply {
  readonly status: number;
  readonly code: string;
  readonly message: string;
  readonly retryable: boolean;
  readonly outcome: 'none' | 'applied' | 'unknown';
  readonly details?: Readonly<Record<string, unknown>>;
}

export class WriteProxy {
  readonly tally: Tally;
  readonly flights: FlightLog;
  readonly #upstream: URL;
  readonly #upstreamMsMax: number;
  readonly #refusesSharedWrites: boolean;
  readonly #server: Server;
  readonly #queue = new LockQueue();
  readonly #ended = new AbortController();
  /** Requests in progress. */
  readonly #handling = new Set<Promise<void>>();
  /** Responses that may still be buffered, because their client reads slowly. */
  readonly #leaving = new Map<ServerResponse, Duplex>();

  private constructor(options: WriteProxyOptions) {
    this.#upstream = parseUpstream(options.upstream);
    const { upstreamMsMax = UPSTREAM_MS_DEFAULT, refuseSharedWrites = false } = options;
    this.#refusesSharedWrites = checkBoolean('refuseSharedWrites', refuseSharedWrites);
    this.#upstreamMsMax = checkTimeout('upstreamMsMax', upstreamMsMax);
    this.tally = new Tally(RESOURCE, options.observer);
    this.flights = new FlightLog(options.database);
    setMaxListeners(0, this.#ended.signal); // one listener per request in flight
    // Reject ambiguous body lengths even if Node runs with --insecure-http-parser.
    this.#server = createServer({ insecureHTTPParser: false }, (request, response) => {
      if (this.#countHeld() >= PROXY_REQUESTS_MAX) return answer(response, FULL);
      const { socket } = request;
      const handled = this.#handle(request, response)
        .catch((error: unknown) => fail(response, error))
        .finally(() => {
          this.#handling.delete(handled);
          this.#leaving.set(response, socket);
        });
      this.#handling.add(handled);
    });
    this.#server.on('connect', (request: IncomingMessage, socket: Duplex) => {
      refuseTunnel(request, socket);
    });
  }

  /**
   * Starts listening. Locks that had a write in flight when the proxy last stopped are quarantined.
   * Rejects with BAD_REQUEST if the upstream is not an origin, or with the error from listening.
   */
  static async start(options: WriteProxyOptions, host: string, port: number): Promise<WriteProxy> {
    checkObject('options', options);
    checkString('host', host);
    if (!Number.isInteger(port) || port < 0 || port > PORT_MAX) {
      throw wrongArgument('port', port, `a whole number from 0 to ${PORT_MAX}`);
    }
    const proxy = new WriteProxy(options);
    proxy.flights.recover();
    await new Promise<void>((resolve, reject) => {
      // The listener stays registered, so that a failed accept (EMFILE) does not end the process.
      proxy.#server.on('error', reject);
      proxy.#server.listen(port, host, resolve);
    });
    return proxy;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /**
   * Stops accepting requests and aborts those in flight, whose locks stay quarantined. Resolves
   * when the database is no longer used.
   */
  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    this.#server.closeAllConnections();
    this.#ended.abort();
    await closed;
    await Promise.all(this.#handling);
  }

  /** Polls, because a pipelined response gets no event when its connection closes. */
  #countHeld(): number {
    for (const [response, socket] of this.#leaving) {
      if (response.writableFinished || socket.destroyed) this.#leaving.delete(response);
    }
    return this.#handling.size + this.#leaving.size;
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    checkTarget(request.url ?? '');
    // Read the whole body before queueing, so that a slow client blocks no other write.
    const body = await readBody(request);
    if (body === null) return answer(response, TOO_LARGE);
    if (isRead(request)) return this.#read(request, response, body);
    const fence = fenceOfHeaders(request);
    if (this.#refusesSharedWrites) checkMayWrite(fence, `${request.method}`);
    const turn = this.#queue.run(fence.lock, () => this.#write(fence, request, response, body));
    if (turn === false) return answer(response, OVERLOADED);
    return turn;
  }

  async #read(request: IncomingMessage, response: ServerResponse, body: Uint8Array): Promise<void> {
    // A misspelt kind is refused here, because its reader would otherwise go unprotected.
    if (request.headersDistinct[KIND_HEADER]?.some((kind) => kind !== 'exclusive')) {
      const fence = fenceOfHeaders(request);
      // Only the check takes a turn: it follows the write in flight, and holds up no other reader.
      const turn = this.#queue.run(fence.lock, async () => {
        const seen = await this.#admit(fence, response, () => this.flights.admitRead(fence));
        if (seen !== null) this.tally.onAccepted(fence, seen);
      });
      if (turn === false) return answer(response, OVERLOADED);
      await turn;
      if (response.headersSent) return;
    }
    pass(response, await this.#forward(request, body), 'none');
  }

  async #write(
    fence: Required<Fence>,
    request: IncomingMessage,
    response: ServerResponse,
    body: Uint8Array,
  ): Promise<void> {
    // Skip the write if its client disconnected while queued: it could not learn the outcome.
    if (response.destroyed) return;
    const what = `${request.method} ${request.url}`;
    const seen = await this.#admit(fence, response, () => this.flights.start(fence, what));
    if (seen === null) return;
    try {
      const reply = await this.#forward(request, body);
      if (reply.status === GATEWAY_TIMEOUT) {
        const summary = 'upstream answered 504: a gateway in front of the service timed out';
        throw new UpstreamError('timeout', summary);
      }
      this.flights.end(fence.lock);
      this.tally.onAccepted(fence, seen);
      pass(response, reply, reply.status < 300 ? 'applied' : 'unknown');
    } catch (error) {
      // From here on the write may have been applied, whatever failed.
      try {
        if (!(error instanceof UpstreamError)) throw error;
        this.#onSilence(fence, what, error, response);
      } catch (fault) {
        fail(response, fault, 'unknown');
      }
    }
  }

  #forward(request: IncomingMessage, body: Uint8Array): Promise<UpstreamAnswer> {
    return forward(this.#upstream, request, body, this.#upstreamMsMax, this.#ended.signal);
  }

  /** Returns the mark before this request, or null after responding with a refusal. */
  async #admit(
    fence: Required<Fence>,
    response: ServerResponse,
    check: () => Quarantine | null,
  ): Promise<number | null> {
    const { token: seen } = await this.flights.mark(fence.lock);
    try {
      const quarantine = check();
      if (quarantine === null) return seen;
      answer(response, refusalOfQuarantine(quarantine));
    } catch (error) {
      if (!(error instanceof StaleTokenError)) throw error;
      this.tally.onRefused(fence, error.seen);
      const { message, offered } = error;
      const details = { seen: error.seen, offered };
      const outcome = 'none';
      answer(response, {
        status: 410,
        code: error.code,
        message,
        retryable: false,
        outcome,
        details,
      });
    }
    return null;
  }

  #onSilence(
    fence: Required<Fence>,
    what: string,
    error: UpstreamError,
    response: ServerResponse,
  ): void {
    const { reason, message } = error;
    if (reason === 'unreachable') {
      this.flights.end(fence.lock);
      answer(response, { ...UNREACHABLE, message });
      return;
    }
    this.flights.quarantine(fence, what, reason);
    this.tally.onUnknown(fence);
    answer(response, { ...UNANSWERED, message: `${message}; lock ${fence.lock} is in quarantine` });
  }
}
brand(WriteProxy, 'WriteProxy');

const TOO_LARGE: ProxyErrorReply = {
  status: 413,
  code: 'TOO_LARGE',
  message: 'send a smaller body: this one is larger than the proxy holds',
  retryable: false,
  outcome: 'none',
};
const OVERLOADED: ProxyErrorReply = {
  status: 503,
  code: 'OVERLOADED',
  message: 'try later: too many writes wait for this lock',
  retryable: true,
  outcome: 'none',
};
const FULL: ProxyErrorReply = {
  ...OVERLOADED,
  message: `try later: the proxy holds ${PROXY_REQUESTS_MAX} requests already`,
};
const UNREACHABLE: ProxyErrorReply = {
  status: 502,
  code: 'UPSTREAM_UNREACHABLE',
  message: '',
  retryable: true,
  outcome: 'none',
};
const UNANSWERED: ProxyErrorReply = {
  status: 504,
  code: 'UNKNOWN_OUTCOME',
  message: '',
  retryable: false,
  outcome: 'unknown',
};

function refusalOfQuarantine({ lock, token, what, reason }: Quarantine): ProxyErrorReply {
  const summary = `lock ${lock} is in quarantine: ${what} under token ${token} was not answered`;
  return {
    status: 503,
    code: 'QUARANTINED',
    message: `${summary} (${reason || 'under way'}); lift it with holdfast guard lift`,
    retryable: false,
    outcome: 'none',
    details: { token, what, reason },
  };
}

/** Reads the headers of a write or a guarded read. Throws BAD_REQUEST. */
function fenceOfHeaders({ headers, headersDistinct }: IncomingMessage): Required<Fence> {
  const { [LOCK_HEADER]: lock, [TOKEN_HEADER]: token, [KIND_HEADER]: kind } = headers;
  for (const name of [LOCK_HEADER, TOKEN_HEADER, KIND_HEADER]) {
    const times = headersDistinct[name]?.length ?? 0;
    if (times > 1) throw badRequest('headers', `give ${name} once, not ${times} times`);
  }
  if (typeof lock !== 'string' || typeof token !== 'string') {
    throw badRequest(
      'headers',
      `a write or a guarded read needs the headers ${LOCK_HEADER} and ${TOKEN_HEADER}`,
    );
  }
  if (!/^[0-9]{1,16}$/.test(token)) throw badRequest('token', `${TOKEN_HEADER} is ${token}`);
  let name: string;
  try {
    name = decodeURIComponent(lock);
  } catch {
    throw badRequest('lock', `${LOCK_HEADER} is not percent-encoded UTF-8`);
  }
  const kinds = kind === undefined ? {} : { kind: kind as FenceKind };
  return checkFence({ lock: name, token: Number(token), ...kinds });
}

/** @param outcome the outcome to report if the response is too large to forward. */
function pass(
  response: ServerResponse,
  reply: UpstreamAnswer,
  outcome: ProxyErrorReply['outcome'],
): void {
  const { status, headers, body } = reply;
  if (body === null) {
    const message = `the upstream answered ${status} with more than ${BODY_BYTES_MAX} bytes`;
    const details = { upstream_status: status };
    answer(response, { ...TOO_LARGE, status: 502, message, outcome, details });
    return;
  }
  response.writeHead(status, headers);
  response.end(body);
}

function textOf({ status: _, details, ...error }: ProxyErrorReply): string {
  return JSON.stringify({ error: { ...error, ...details } });
}

function answer(response: ServerResponse, refusal: ProxyErrorReply): void {
  const { status } = refusal;
  const headers: Record<string, string> = { 'content-type': 'application/json' };
  if (status === 503 && refusal.retryable) headers['retry-after'] = '1';
  response.writeHead(status, headers);
  response.end(textOf(refusal));
}

/** A CONNECT request has only a socket, and no response object. */
function refuseTunnel({ url }: IncomingMessage, socket: Duplex): void {
  const message = `the request target is ${JSON.stringify(url)}: this proxy opens no tunnels`;
  const refusal = { status: 400, code: 'BAD_REQUEST', message, retryable: false } as const;
  const text = textOf({ ...refusal, outcome: 'none' });
  const head = [
    'HTTP/1.1 400 Bad Request',
    'content-type: application/json',
    `content-length: ${Buffer.byteLength(text)}`,
    'connection: close',
  ];
  socket.on('error', () => undefined); // the client has disconnected
  socket.end(`${head.join('\r\n')}\r\n\r\n${text}`);
}

/** Responds to an exception: with its own code if it has one, else with 500 FAULT. */
function fail(
  response: ServerResponse,
  error: unknown,
  outcome: ProxyErrorReply['outcome'] = 'none',
): void {
  if (response.headersSent || response.destroyed) {
    response.destroy();
    return;
  }
  if (error instanceof UpstreamError) {
    answer(response, { ...UNREACHABLE, message: error.message });
    return;
  }
  const isTyped = error instanceof HoldfastError;
  const message = error instanceof Error ? error.message : String(error);
  const code = isTyped ? error.code : 'FAULT';
  const status = isTyped ? 400 : 500;
  answer(response, { status, code, message, retryable: false, outcome });
}
