/**
 * Acquires and releases over HTTP/JSON with autocannon, and checks every response. A keep-alive
 * connection has one request in flight, because autocannon pipelines only identical requests.
 */
import autocannon, { type Client, type Instance } from 'autocannon';
import { CommandKind } from '../../src/schema/commands.js';
import { ERROR_ROWS, ErrorCode, OutcomeCode } from '../../src/schema/errors.js';
import { Meter } from '../meters/meter.js';
import type { HttpCaller, OpenCaller } from './http-callers.js';
import { type Load, NAMES_DEFAULT } from './load.js';

const SECONDS_MAX = 100_000;
const TIMEOUT_S = 10;
const SAMPLE_MS = 50;
const OK = 200;
const CODES = new Map(ERROR_ROWS.map(({ code, number }) => [code, number]));

/** One connection and its request in flight. */
export interface Connection {
  /** The command of the operations in flight, or 0 for none, and their number. */
  readonly kind: number;
  readonly count: number;
  /** The next request as it goes on the wire. */
  next(): string;
  answer(status: number, text: string): void;
  close(): Promise<void>;
}

/** Makes one connection to `host`, which is `host:port`. */
export type OpenConnection = (host: string, load: HttpLoad) => Promise<Connection>;

/** Each connection has a caller, and one operation in each request. */
export function connectionsOf(openCaller: OpenCaller): OpenConnection {
  return async (host, load) => new CallerConnection(load, await openCaller(host, load.meter));
}

class CallerConnection implements Connection {
  kind = 0;
  readonly count = 1;
  private beganMs = 0;
  private isHolding = false;

  constructor(
    private readonly load: HttpLoad,
    private readonly caller: HttpCaller,
  ) {}

  next(): string {
    const { load, caller, isHolding } = this;
    this.beganMs = performance.now();
    this.kind = isHolding ? CommandKind.Release : CommandKind.Acquire;
    load.meter.onSent(this.kind);
    return isHolding ? caller.release() : caller.acquire(load.nextName());
  }

  answer(status: number, text: string): void {
    const { meter } = this.load;
    const { kind, caller } = this;
    this.kind = 0;
    const latencyMs = performance.now() - this.beganMs;
    meter.onAnswer(kind, status === OK ? OutcomeCode.Ok : codeIn(text), latencyMs);
    this.isHolding = status === OK && kind === CommandKind.Acquire;
    if (status !== OK) return;
    const isGood = this.isHolding ? caller.isGranted(text) : caller.isReleased(text);
    if (!isGood) meter.onWrong(`${Meter.kindName(kind)} was answered ${text}`);
  }

  async close(): Promise<void> {
    await this.caller.close?.();
  }
}

/** The numeric code of an error response. An unknown error counts as a wrong reply. */
export function codeIn(text: string): number {
  const code = /"code":"([A-Z_]+)"/.exec(text)?.[1] ?? '';
  return CODES.get(code) ?? ErrorCode.BadRequest;
}

export class HttpLoad implements Load {
  readonly meter = new Meter();
  /** Response body bytes; autocannon does not report what it sent. */
  bytes = 0;
  /** Errors that autocannon itself counted; known after close(). */
  faults = 0;
  private names = 0;
  private readonly virtualClients: Connection[] = [];
  private readonly runs: Instance[] = [];
  private readonly clients: Client[] = [];

  /** @param hosts `host:port` of each server; the connections go to them in turn */
  constructor(
    private readonly hosts: readonly string[],
    private readonly connections: number,
    private readonly openConnection: OpenConnection,
  ) {}

  nextName(): string {
    this.names += 1;
    return `http/${this.names % NAMES_DEFAULT}`;
  }

  async open(): Promise<void> {
    const { hosts, connections } = this;
    for (let at = 0; at < connections; at += 1) {
      this.virtualClients.push(await this.openConnection(hosts[at % hosts.length] as string, this));
    }
  }

  start(): void {
    const { hosts, connections } = this;
    const free = [...this.virtualClients];
    const run = autocannon({
      url: hosts.map((host) => `http://${host}`),
      connections,
      pipelining: 1,
      duration: SECONDS_MAX,
      timeout: TIMEOUT_S,
      sampleInt: SAMPLE_MS,
      setupClient: (client) => {
        const virtualClient = free.shift();
        if (virtualClient === undefined)
          throw new Error('http: more connections than virtual clients');
        this.virtualClientOn(client, virtualClient);
        this.clients.push(client);
      },
    });
    this.runs.push(run);
  }

  /**
   * Hands autocannon ready-made request bytes. Its `setupRequest` and `onResponse` hooks merge
   * options and copy headers per request, which costs as much CPU as the leader uses.
   */
  private virtualClientOn(client: Client, virtualClient: Connection): void {
    client.getRequestBuffer = () => virtualClient.next();
    client.requestIterator.recordBody = (_request, status, text) => {
      this.bytes += text.length;
      virtualClient.answer(status, text);
    };
  }

  /** Each connection closes after its next response. A request that fails may be in the log. */
  async stop(): Promise<void> {
    const closing = this.clients.splice(0).map((client) => {
      client.responseMax = 1;
      return new Promise<void>((resolve) => client.once('done', resolve));
    });
    await Promise.all(closing);
    this.runs.at(-1)?.stop();
    for (const { kind, count } of this.virtualClients) {
      if (kind !== 0) this.meter.doubtful[kind] = (this.meter.doubtful[kind] ?? 0) + count;
    }
  }

  async close(): Promise<void> {
    for (const each of this.virtualClients) await each.close();
    for (const { errors, timeouts, non2xx, resets } of await Promise.all(this.runs.splice(0))) {
      this.faults += errors + timeouts + non2xx + resets;
    }
  }
}
