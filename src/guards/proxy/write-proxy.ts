/**
 * A fencing proxy for an HTTP service that cannot check tokens itself. It forwards one write per
 * lock at a time and refuses stale tokens. A read is checked if it presents a fence.
 *
 * Invariants: a write is forwarded only after the lock's previous write has got a final status, or
 * an operator has lifted its quarantine. A checked read is answered only if no write with another
 * exclusive token has overlapped it.
 *
 * It is weaker than a guard at the resource: it sees only the writes sent through it, and a
 * write without a final answer may still take effect later, so it quarantines the lock.
 */

import { setMaxListeners } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import { brand } from '../../client/brand.js';
import {
  checkBoolean,
  checkObject,
  checkString,
  checkTimeout,
  wrongArgument,
} from '../arguments.js';
import { checkMayWrite, type Fence } from '../fence.js';
import { PROXY_REQUESTS_MAX } from '../limits.js';
import type { SqliteDatabase } from '../sqlite/database.js';
import { StaleTokenError } from '../stale-token.js';
import { type GuardObserver, Tally } from '../tally.js';
import { fenceOfHeaders, presentsFence } from './fence-headers.js';
import { finalStatusesWith } from './final-statuses.js';
import { FlightLog, type Quarantine, reasonOfStatus } from './flight-log.js';
import { GroupCommit } from './group-commit.js';
import { LockQueue } from './lock-queue.js';
import {
  answer,
  FULL,
  fail,
  OVERLOADED,
  pass,
  refusalOfQuarantine,
  refusalOfStale,
  refuseTunnel,
  TOO_LARGE,
  UNREACHABLE,
  unknownOutcome,
} from './replies.js';
import {
  checkTarget,
  forward,
  isRead,
  parseUpstream,
  readBody,
  type UpstreamAnswer,
  UpstreamError,
} from './upstream.js';

export interface WriteProxyOptions {
  /** The origin that receives all requests, such as `http://10.0.0.7:8080`, without a path. */
  readonly upstream: string;
  /**
   * Stores marks and quarantines. It must not be shared with another proxy. Prepare it once, with
   * `holdfast guard migrate` or `new SqliteGuard(database)`.
   */
  readonly database: SqliteDatabase;
  /** How long the upstream may take to answer a write, ms. Default 30,000. */
  readonly upstreamMsMax?: number;
  /**
   * Answers 400 to a write with a shared fence. Default true. With false, a reader can POST a
   * query, but two readers can also overwrite each other's writes.
   */
  readonly refuseSharedWrites?: boolean;
  /**
   * Further statuses that end a write, such as 503, instead of quarantining its lock. A write that
   * takes effect after such an answer can overwrite a newer one.
   */
  readonly finalStatuses?: readonly number[];
  readonly observer?: GuardObserver;
}

const RESOURCE = 'proxy';
const UPSTREAM_MS_DEFAULT = 30_000;
const PORT_MAX = 65_535;

export class WriteProxy {
  readonly tally: Tally;
  readonly flights: FlightLog;
  readonly #upstream: URL;
  readonly #upstreamMsMax: number;
  readonly #refusesSharedWrites: boolean;
  readonly #finalStatuses: ReadonlySet<number>;
  readonly #server: Server;
  readonly #commits: GroupCommit;
  readonly #queue = new LockQueue();
  readonly #ended = new AbortController();
  /** Requests in progress. */
  readonly #handling = new Set<Promise<void>>();
  /** Responses that may still be buffered, because their client reads slowly. */
  readonly #leaving = new Map<ServerResponse, Duplex>();

  private constructor(options: WriteProxyOptions) {
    this.#upstream = parseUpstream(options.upstream);
    const { upstreamMsMax = UPSTREAM_MS_DEFAULT, refuseSharedWrites = true } = options;
    this.#refusesSharedWrites = checkBoolean('refuseSharedWrites', refuseSharedWrites);
    this.#upstreamMsMax = checkTimeout('upstreamMsMax', upstreamMsMax);
    this.#finalStatuses = finalStatusesWith(options.finalStatuses);
    this.tally = new Tally(RESOURCE, options.observer);
    this.flights = FlightLog.open(options.database);
    this.#commits = new GroupCommit(options.database);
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
   * Rejects with BAD_REQUEST if the upstream is not an origin or the database has no table of
   * marks, or with the error from listening.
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
    if (isRead(request)) {
      if (presentsFence(request)) return this.#read(request, response, body);
      return pass(response, await this.#forward(request, body), 'none');
    }
    const fence = fenceOfHeaders(request, 'exclusive');
    if (this.#refusesSharedWrites) checkMayWrite(fence, `${request.method}`);
    const turn = this.#queue.run(fence.lock, () => this.#write(fence, request, response, body));
    if (turn === false) return answer(response, OVERLOADED);
    return turn;
  }

  async #read(request: IncomingMessage, response: ServerResponse, body: Uint8Array): Promise<void> {
    // Reads default to shared, so that one without a mode does not shut out other readers. A shared
    // mark still stops older writers, and an exclusive holder's own token passes it.
    const fence = fenceOfHeaders(request, 'shared');
    // Only the check is queued behind the lock's write in flight. The read itself blocks nobody.
    const turn = this.#queue.run(fence.lock, async () => {
      await this.#admit(fence, response, () => this.flights.admitRead(fence));
    });
    if (turn === false) return answer(response, OVERLOADED);
    await turn;
    if (response.headersSent) return;
    const reply = await this.#forward(request, body);
    // A newer holder does not wait for this read, so the reply may show a part of its write. That
    // write has raised the mark before it was forwarded.
    const { token: seen } = await this.flights.mark(fence.lock);
    if (seen > fence.token) {
      return this.#refuse(fence, new StaleTokenError(RESOURCE, fence, seen), response);
    }
    this.tally.onAccepted(fence, seen);
    pass(response, reply, 'none');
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
      const { status } = reply;
      if (!this.#finalStatuses.has(status)) {
        this.#quarantine(fence, what, reasonOfStatus(status));
        const why = `the upstream answered ${status}, so the write may still be under way`;
        return answer(response, unknownOutcome(fence.lock, why, status));
      }
      await this.#commits.run(() => this.flights.end(fence.lock));
      this.tally.onAccepted(fence, seen);
      pass(response, reply, status < 300 ? 'applied' : 'unknown');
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
      const quarantine = await this.#commits.run(check);
      if (quarantine === null) return seen;
      answer(response, refusalOfQuarantine(quarantine));
    } catch (error) {
      if (!(error instanceof StaleTokenError)) throw error;
      this.#refuse(fence, error, response);
    }
    return null;
  }

  #refuse(fence: Fence, error: StaleTokenError, response: ServerResponse): void {
    this.tally.onRefused(fence, error.seen);
    answer(response, refusalOfStale(error));
  }

  #quarantine(fence: Fence, what: string, reason: string): void {
    this.flights.quarantine(fence, what, reason);
    this.tally.onUnknown(fence);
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
    this.#quarantine(fence, what, reason);
    answer(response, unknownOutcome(fence.lock, message));
  }
}
brand(WriteProxy, 'WriteProxy');
