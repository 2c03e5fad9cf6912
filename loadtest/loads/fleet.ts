/**
 * The connections, sessions and virtual clients of one load, and the checks on every reply. A
 * virtual client has at most one request in flight, and sends the fields that the shipped client
 * sends. Nothing is allocated per operation, and nothing is retried.
 */
import { SESSION_SEQUENCES_MAX, WAIT_DEFAULT_MS } from '../../src/client/bounds.js';
import { CommandKind } from '../../src/schema/commands.js';
import { codeName, ErrorCode, OutcomeCode } from '../../src/schema/errors.js';
import { integerBytes, unsignedAt } from '../../src/wire/msgpack/reader.js';
import type { PackValue } from '../../src/wire/msgpack/writer.js';
import { CLOSED_CONNECTION } from '../cluster/leader-loss.js';
import type { LoadCredentials } from '../cluster/secured.js';
import type { Meter } from '../meters/meter.js';
import { encodeAcquire, encodeLeaseRelease, encodeRenew } from '../wire/fast-requests.js';
import { HELLO, RawConnection } from '../wire/raw-connection.js';
import type { ReplyReader } from '../wire/reply-reader.js';

const ID_BYTES = 16;
/** A packed id: bin8 header, then its bytes. */
const PACKED_ID_BYTES = ID_BYTES + 2;
/** Correlation ids: 1 is the hello, then come virtual clients, then sessions. */
const FIRST_CLIENT = 2;
const FIRST_SESSION = 1 << 24;
const OPEN_MS_MAX = 60_000;
/** Connections that are opened at once. More would overflow the node's listen backlog. */
const CONNECTING_MAX = 256;
/** As a TTL: the acquire names none, so the cluster's default applies. */
export const DEFAULT_TTL = -1;
/** Field counts of successful replies. */
const GRANT_FIELDS = 5;
const RELEASE_FIELDS = 1;
const RENEW_FIELDS = 3;

/** The node that a fleet sends to. */
export interface Leader {
  readonly host: string;
  readonly port: number;
  /** For a cluster with TLS and authentication. */
  readonly credentials?: LoadCredentials | undefined;
  /** With this, `port` is the HTTP port. */
  readonly transport?: 'websocket';
  /** Called with the reason when the node loses leadership, which invalidates the run. */
  onLost(why: string): void;
}

export interface FleetOptions {
  readonly leader: Leader;
  readonly connections: number;
  /** Total virtual clients, which is the maximum number of requests in flight. */
  readonly virtualClients: number;
  /** Sessions over all connections; virtual client i belongs to session i modulo this. */
  readonly sessions: number;
  readonly sessionTtlMs: number;
  /** Time that a request has, ms. */
  readonly deadlineMs: number;
  /**
   * If true, an operation ends and the next begins when the reply was read from the socket, so one
   * clock read serves many operations. Otherwise it ends when the reply is handled.
   */
  readonly isChained?: boolean;
}

/** What a load does with an answer; the virtual client is free again. */
export interface FleetHandler {
  /** Called for every final reply except loss of the leader. `code` is Ok on success. */
  onAnswer(virtualClient: VirtualClient, kind: number, code: number): void;
  /** An acquire was queued at `virtualClient.place`; its final reply comes later. */
  onQueued(virtualClient: VirtualClient): void;
}

export class Session {
  readonly id = new Uint8Array(ID_BYTES);
  sequence = 0;
  /**
   * The acknowledgement watermark: every sequence up to here has been answered. Replies of one
   * connection come in order unless an acquire is queued, so a load that queues shares no session.
   */
  answered = 0;

  /** True while another acquire fits the session's window. */
  get hasCapacity(): boolean {
    return this.sequence - this.answered < SESSION_SEQUENCES_MAX;
  }
}

/** One session for each connection, as the client has, or more if their windows are too small. */
export function sharedSessions(connections: number, inflight: number): number {
  return connections * Math.ceil(inflight / connections / SESSION_SEQUENCES_MAX);
}

/** A sender with at most one request in flight. */
export class VirtualClient {
  readonly lease = new Uint8Array(ID_BYTES);
  token = 0;
  isHolding = false;
  /** Queue position of its last acquire, or 0 if that was decided at once. */
  place = 0;
  /** Command of the request in flight, or 0. */
  kind = 0;
  sequence = 0;
  /** Start of the latency, by performance.now(): the actual or the scheduled send time. */
  beganMs = 0;
  /** Cluster time of the entry that answered last, and the deadline it gave, ms. */
  entryMs = 0;
  deadlineMs = 0;

  constructor(
    readonly index: number,
    readonly lane: Lane,
    /** Its correlation on its connection. */
    readonly correlation: number,
    readonly session: Session,
  ) {}
}

export class Fleet {
  readonly virtualClients: VirtualClient[] = [];
  readonly sessions: Session[] = [];
  /** Requests in flight. */
  waiting = 0;
  private readonly lanes: Lane[] = [];
  private onIdle: (() => void) | null = null;

  constructor(
    readonly options: FleetOptions,
    readonly meter: Meter,
    readonly handler: FleetHandler,
  ) {}

  /** Connects and opens every session; resolves when every virtual client may send. */
  async open(): Promise<void> {
    const { connections, virtualClients, sessions } = this.options;
    for (let c = 0; c < connections; c += 1) {
      const lane = new Lane(this, c);
      this.lanes.push(lane);
      if (this.lanes.length % CONNECTING_MAX === 0) await lane.connected();
    }
    for (let s = 0; s < sessions; s += 1) {
      const session = new Session();
      this.sessions.push(session);
      (this.lanes[s % connections] as Lane).sessions.push(session);
    }
    for (let index = 0; index < virtualClients; index += 1) {
      const at = index % sessions;
      const lane = this.lanes[at % connections] as Lane;
      const correlation = FIRST_CLIENT + lane.virtualClients.length;
      const virtualClient = new VirtualClient(
        index,
        lane,
        correlation,
        this.sessions[at] as Session,
      );
      this.virtualClients.push(virtualClient);
      lane.virtualClients.push(virtualClient);
    }
    await Promise.all(this.lanes.map((lane) => lane.open()));
  }

  get bytes(): number {
    let sum = 0;
    for (const lane of this.lanes) sum += lane.bytes;
    return sum;
  }

  /** Resolves when nothing is in flight, or after `timeoutMs`; the rest then counts as missing. */
  async drain(timeoutMs: number): Promise<void> {
    if (this.waiting > 0) {
      await new Promise<void>((resolve) => {
        const late = setTimeout(resolve, timeoutMs);
        this.onIdle = () => {
          clearTimeout(late);
          resolve();
        };
      });
      this.onIdle = null;
    }
    this.meter.missing += this.waiting;
  }

  /** Closes every session, which releases its leases, then every connection. */
  async close(): Promise<void> {
    await Promise.all(this.lanes.map((lane) => lane.closeSessions()));
    for (const lane of this.lanes) lane.connection.close();
  }

  /** Closes every connection; sessions and leases stay. */
  leave(): void {
    for (const lane of this.lanes) lane.leave();
  }

  onSent(): void {
    this.waiting += 1;
  }

  onDone(): void {
    this.waiting -= 1;
  }

  /** Called after the load has handled a reply and possibly sent a new request. */
  tellIdle(): void {
    if (this.waiting === 0 && this.onIdle !== null) this.onIdle();
  }
}

/** One connection and the virtual clients that send on it. */
export class Lane {
  readonly connection: RawConnection;
  readonly virtualClients: VirtualClient[] = [];
  readonly sessions: Session[] = [];
  private readonly meter: Meter;
  private lastToken = 0;
  /** Session requests that still await a reply. */
  private due = 0;
  private onSessions: (() => void) | null = null;
  private readonly hasHandshake: Promise<void>;
  private onHandshakeDone: () => void = () => undefined;
  private isClosing = false;

  constructor(
    private readonly fleet: Fleet,
    readonly number: number,
  ) {
    this.meter = fleet.meter;
    this.hasHandshake = new Promise((resolve) => {
      this.onHandshakeDone = resolve;
    });
    const { host, port, credentials, transport } = fleet.options.leader;
    this.connection = new RawConnection(
      host,
      port,
      {
        onReply: (reader, bytes) => this.onReply(reader, bytes),
        onClose: () => this.onClose(),
      },
      transport ?? credentials,
    );
  }

  get bytes(): number {
    return this.connection.bytesSent + this.connection.bytesReceived;
  }

  connected(): Promise<void> {
    return within(this.hasHandshake, OPEN_MS_MAX, 'hello');
  }

  async open(): Promise<void> {
    await this.connected();
    const ttlMs = this.fleet.options.sessionTtlMs;
    const stem = `load-${process.pid}-${Date.now()}-${this.number}`;
    await this.forSessions((at) => {
      this.meter.onSent(CommandKind.SessionOpen);
      return [CommandKind.SessionOpen, `${stem}-${at}`, null, null, null, ttlMs];
    });
  }

  leave(): void {
    this.isClosing = true;
    this.connection.close();
  }

  async closeSessions(): Promise<void> {
    this.isClosing = true;
    const { sessions } = this;
    await this.forSessions((at) => {
      this.meter.onSent(CommandKind.SessionClose);
      return [CommandKind.SessionClose, null, (sessions[at] as Session).id];
    });
  }

  /**
   * Acquires `name` for an idle virtual client, by default with the client's TTL and wait. For
   * `beganMs`, see VirtualClient.
   */
  acquire(
    virtualClient: VirtualClient,
    name: Uint8Array,
    beganMs: number,
    ttlMs: number = DEFAULT_TTL,
    waitMs: number = WAIT_DEFAULT_MS,
  ): void {
    const { session, correlation } = virtualClient;
    const out = this.connection.begin();
    this.begin(virtualClient, CommandKind.Acquire, beganMs);
    virtualClient.place = 0;
    session.sequence += 1;
    virtualClient.sequence = session.sequence;
    const { deadlineMs } = this.fleet.options;
    const mark = session.answered;
    encodeAcquire(
      out,
      correlation,
      deadlineMs,
      session.id,
      virtualClient.sequence,
      mark,
      name,
      ttlMs,
      waitMs,
    );
    this.connection.end();
  }

  /** Releases what the virtual client holds. */
  release(virtualClient: VirtualClient, beganMs: number): void {
    const out = this.connection.begin();
    this.begin(virtualClient, CommandKind.Release, beganMs);
    const { deadlineMs } = this.fleet.options;
    encodeLeaseRelease(out, virtualClient.correlation, deadlineMs, virtualClient.lease);
    this.connection.end();
  }

  /** Renews what the virtual client holds, by its lease id. */
  renew(virtualClient: VirtualClient, beganMs: number): void {
    const out = this.connection.begin();
    this.begin(virtualClient, CommandKind.Renew, beganMs);
    encodeRenew(
      out,
      virtualClient.correlation,
      this.fleet.options.deadlineMs,
      virtualClient.lease,
      -1,
    );
    this.connection.end();
  }

  private begin(virtualClient: VirtualClient, kind: number, beganMs: number): void {
    virtualClient.kind = kind;
    virtualClient.beganMs = beganMs;
    this.meter.onSent(kind);
    this.fleet.onSent();
  }

  private onReply(reader: ReplyReader, bytes: Uint8Array): void {
    const { correlation } = reader;
    if (correlation >= FIRST_SESSION) this.onSession(reader, bytes);
    else if (correlation === HELLO) this.onHandshakeDone();
    else if (correlation === 0) this.onNotice(reader.code);
    else this.onVirtualClient(reader, bytes);
  }

  /** Handles an unsolicited notice, after which the requests in flight will not be answered. */
  private onNotice(code: number): void {
    this.meter.onWrong(`a notice of ${codeName(code)}`);
    this.fleet.options.leader.onLost(`it sent a notice of ${codeName(code)}`);
  }

  private onVirtualClient(reader: ReplyReader, bytes: Uint8Array): void {
    const virtualClient = this.virtualClients[reader.correlation - FIRST_CLIENT];
    if (virtualClient === undefined || virtualClient.kind === 0) {
      this.meter.onWrong(`a reply to nothing, correlation ${reader.correlation}`);
      return;
    }
    const { handler } = this.fleet;
    if (reader.code === OutcomeCode.Queued) {
      this.onPlace(virtualClient, reader, bytes);
      handler.onQueued(virtualClient);
      return;
    }
    const { kind } = virtualClient;
    const endedMs = this.fleet.options.isChained ? this.connection.receivedMs : performance.now();
    const latencyMs = endedMs - virtualClient.beganMs;
    virtualClient.kind = 0;
    if (kind === CommandKind.Acquire && virtualClient.session.answered < virtualClient.sequence) {
      virtualClient.session.answered = virtualClient.sequence;
    }
    if (reader.code === OutcomeCode.Ok) this.onGood(virtualClient, kind, reader, bytes);
    this.meter.onAnswer(kind, reader.code, latencyMs);
    this.fleet.onDone();
    // Continuing would resend as fast as refusals arrive, and take CPU from the election.
    if (!this.isLeaderLost(reader.code)) handler.onAnswer(virtualClient, kind, reader.code);
    this.fleet.tellIdle();
  }

  /** Checks whether a reply's code means that the node lost leadership, and reports it if so. */
  private isLeaderLost(code: number): boolean {
    const isLost = code === ErrorCode.NotLeader || code === ErrorCode.NoQuorum;
    if (isLost) this.fleet.options.leader.onLost(`it answered ${codeName(code)}`);
    return isLost;
  }

  private onPlace(virtualClient: VirtualClient, reader: ReplyReader, bytes: Uint8Array): void {
    const place = unsignedAt(bytes, reader.fieldsStart, reader.fieldsEnd);
    if (virtualClient.kind !== CommandKind.Acquire || virtualClient.place !== 0 || place <= 0) {
      this.meter.onWrong(`queued at ${place}, after ${virtualClient.place}`);
    }
    virtualClient.place = place;
  }

  /** Validates every field of a successful reply. */
  private onGood(
    virtualClient: VirtualClient,
    kind: number,
    reader: ReplyReader,
    bytes: Uint8Array,
  ): void {
    if (reader.isReplay) this.meter.onWrong('a reply that says replay to a first request');
    if (reader.clusterTimeMs < 0) this.meter.onWrong('a reply without cluster time');
    virtualClient.entryMs = reader.clusterTimeMs;
    if (kind === CommandKind.Acquire) this.onGranted(virtualClient, reader, bytes);
    else if (kind === CommandKind.Release) this.onReleased(virtualClient, reader, bytes);
    else this.onRenewed(virtualClient, reader, bytes);
  }

  private onGranted(virtualClient: VirtualClient, reader: ReplyReader, bytes: Uint8Array): void {
    const { lease } = virtualClient;
    let at = reader.fieldsStart + 2;
    for (let i = 0; i < ID_BYTES; i += 1) lease[i] = bytes[at + i] as number;
    at = reader.fieldsStart + PACKED_ID_BYTES;
    const token = unsignedAt(bytes, at, reader.fieldsEnd);
    at += integerBytes(bytes[at] as number);
    const revision = unsignedAt(bytes, at, reader.fieldsEnd);
    at += integerBytes(bytes[at] as number);
    const deadline = unsignedAt(bytes, at, reader.fieldsEnd);
    if (
      reader.fieldCount !== GRANT_FIELDS ||
      revision !== token ||
      deadline <= virtualClient.entryMs
    ) {
      this.meter.onWrong(`a grant of ${reader.fieldCount} fields, token ${token}`);
    }
    if (token <= this.lastToken) this.meter.onWrong(`token ${token} after ${this.lastToken}`);
    if (virtualClient.isHolding) this.meter.onWrong('a grant to a client that holds');
    this.lastToken = token;
    virtualClient.token = token;
    virtualClient.deadlineMs = deadline;
    virtualClient.isHolding = true;
  }

  private onReleased(virtualClient: VirtualClient, reader: ReplyReader, bytes: Uint8Array): void {
    const revision = unsignedAt(bytes, reader.fieldsStart, reader.fieldsEnd);
    if (reader.fieldCount !== RELEASE_FIELDS || revision <= virtualClient.token) {
      this.meter.onWrong(`a release at revision ${revision} of token ${virtualClient.token}`);
    }
    virtualClient.isHolding = false;
  }

  private onRenewed(virtualClient: VirtualClient, reader: ReplyReader, bytes: Uint8Array): void {
    let at = reader.fieldsStart;
    const deadline = unsignedAt(bytes, at, reader.fieldsEnd);
    at += integerBytes(bytes[at] as number);
    at += integerBytes(bytes[at] as number);
    const token = unsignedAt(bytes, at, reader.fieldsEnd);
    if (
      reader.fieldCount !== RENEW_FIELDS ||
      token !== virtualClient.token ||
      deadline < virtualClient.deadlineMs
    ) {
      this.meter.onWrong(`a renewal with token ${token} of token ${virtualClient.token}`);
    }
    virtualClient.deadlineMs = deadline;
  }

  /** Sends one operation for each session; resolves when all are answered. */
  private async forSessions(operation: (at: number) => PackValue[]): Promise<void> {
    const { sessions, connection } = this;
    if (sessions.length === 0) return;
    this.due = sessions.length;
    const done = new Promise<void>((resolve) => {
      this.onSessions = resolve;
    });
    for (let at = 0; at < sessions.length; at += 1) {
      connection.begin();
      connection.send(FIRST_SESSION + at, OPEN_MS_MAX, operation(at));
      connection.end();
    }
    await within(done, OPEN_MS_MAX, `${sessions.length} sessions`);
  }

  private onSession(reader: ReplyReader, bytes: Uint8Array): void {
    const { isClosing, meter } = this;
    const kind = isClosing ? CommandKind.SessionClose : CommandKind.SessionOpen;
    meter.onAnswer(kind, reader.code, 0);
    this.isLeaderLost(reader.code);
    if (reader.code !== OutcomeCode.Ok) meter.onWrong(`a session answered ${reader.code}`);
    else if (!isClosing) {
      const session = this.sessions[reader.correlation - FIRST_SESSION] as Session;
      const at = reader.fieldsStart + 2;
      session.id.set(bytes.subarray(at, at + ID_BYTES));
    }
    this.due -= 1;
    if (this.due === 0) this.onSessions?.();
  }

  private onClose(): void {
    if (this.isClosing) return;
    this.meter.onWrong('the node closed a connection');
    this.fleet.options.leader.onLost(CLOSED_CONNECTION);
  }
}

/** Awaits the promise, or throws an error that names what timed out. */
async function within<T>(promise: Promise<T>, timeoutMs: number, what: string): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    const refuse = (): void => reject(new Error(`no answer to ${what} in ${timeoutMs} ms`));
    timer = setTimeout(refuse, timeoutMs);
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}
