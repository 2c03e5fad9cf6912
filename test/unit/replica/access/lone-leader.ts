/** A cluster of one replica in this process, with a virtual clock and a disk that is instant. */
import type { LockMachine } from '../../../../src/core/locks/lock-machine.js';
import type { Entry } from '../../../../src/core/raft/message.js';
import { hashToken, newToken } from '../../../../src/net/bearer-token.js';
import { type Origin, UNKNOWN_ORIGIN } from '../../../../src/replica/base/origin.js';
import { Connection } from '../../../../src/replica/connections/connection.js';
import type {
  FetchedSnapshot,
  HistoryPort,
  SecurityPort,
  ShardLinkPort,
} from '../../../../src/replica/ports.js';
import { Replica } from '../../../../src/replica/replica.js';
import { Commands, FEATURE_LEVEL_MAX } from '../../../../src/schema/commands.js';
import type { CommandRow } from '../../../../src/schema/define.js';
import { codeName, ErrorCode } from '../../../../src/schema/errors.js';
import { defaultSettings, type Settings } from '../../../../src/schema/settings.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { beginFrame, endFrame, frameBytesAt } from '../../../../src/wire/client/frame.js';
import { decodeReplies, type Reply } from '../../../../src/wire/client/reply-decoder.js';
import { encodeRequest } from '../../../../src/wire/client/request.js';
import { OutBuffer } from '../../../../src/wire/msgpack/out-buffer.js';
import type { PackValue } from '../../../../src/wire/msgpack/writer.js';

/** The code of a reply, with the field of a LIMIT or BAD_REQUEST. */
export function outcomeOf({ code, fields }: Reply): string {
  const name = codeName(code);
  return name === 'LIMIT' || name === 'BAD_REQUEST' ? `${name} ${fields[0]}` : name;
}

/** How many replies had each outcome. */
export function tally(replies: readonly Reply[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const outcome of replies.map(outcomeOf)) counts[outcome] = (counts[outcome] ?? 0) + 1;
  return counts;
}

export class Caller {
  readonly replies = new Map<number, Reply>();
  /** The events of all its watches. */
  readonly events: unknown[][] = [];
  /** What each flush has sent, if the node `keepsBytes`. */
  readonly received: Uint8Array[] = [];
  readonly connection: Connection;
  readonly hello: Reply;
  private last = 0;

  constructor(
    private readonly node: LoneLeader,
    token: string | null,
    origin: Partial<Origin> = {},
    hello: object = {},
  ) {
    const flush = (): void => {
      this.connection.sealFrame();
      const bytes = this.connection.out.take();
      if (node.keepsBytes) this.received.push(bytes);
      for (let at = 0, end = 0; at < bytes.length; at = end) {
        end = at + frameBytesAt(bytes, at, bytes.length);
        for (const reply of decodeReplies(bytes, at + 4, end)!) {
          this.replies.set(reply.correlation, reply);
          if (reply.code === ErrorCode.Watching)
            this.events.push(...(reply.fields[0] as unknown[][]));
        }
      }
    };
    const ignore = (): void => undefined;
    const close = (): void => {
      flush();
      this.close();
    };
    const transport = {
      backlogBytes: 0,
      flush,
      close,
      pauseReading: ignore,
      resumeReading: ignore,
    };
    this.connection = new Connection(1, 1, transport, 'test');
    this.connection.origin = { ...UNKNOWN_ORIGIN, address: '127.0.0.1', ...origin };
    node.replica.connectionOpened(this.connection);
    this.hello = this.call(
      operationOf(Commands.Hello, { versionMax: 1, credential: token, ...hello }),
    );
  }

  close(): void {
    if (this.connection.closed) return;
    this.connection.closed = true;
    this.node.replica.connectionClosed(this.connection);
  }

  /** Sends the operations in one frame. Returns the correlation of the first. */
  send(operations: readonly (readonly PackValue[])[], deadlineMs = 60_000): number {
    const out = new OutBuffer();
    const position = beginFrame(out);
    const first = this.last + 1;
    for (const operation of operations) encodeRequest(out, ++this.last, deadlineMs, operation);
    endFrame(out, position, operations.length);
    this.node.replica.receive(this.connection, out.bytes, 4, out.length);
    return first;
  }

  /** All operations are admitted before any is applied. */
  burst(operations: readonly (readonly PackValue[])[]): Reply[] {
    const first = this.send(operations);
    this.node.settle(() => operations.every((_, at) => this.replies.has(first + at)));
    return operations.map((_, at) => this.replies.get(first + at)!);
  }

  call(operation: readonly PackValue[]): Reply {
    return this.burst([operation])[0]!;
  }

  openSession(): { session: Uint8Array; secret: Uint8Array } {
    const reply = this.call(operationOf(Commands.SessionOpen, {}, { request: this.node.id() }));
    return { session: reply.fields[0] as Uint8Array, secret: reply.fields[1] as Uint8Array };
  }
}

export class LoneLeader {
  nowUs = 1;
  replica!: Replica;
  /** The operations that the replica wanted logged as its own, and the causes that it logged. */
  readonly submitted: PackValue[][] = [];
  readonly causes: string[] = [];
  exposed: string | null = null;
  plain: number[] = [];
  joinedIndex = 0;
  keepsBytes = false;
  /** These four apply from the next `start` on. */
  hasWallClock = false;
  usesRuns = true;
  featureLevel: number;
  port: Partial<SecurityPort> = {};
  /** Its way to the other shards. */
  links: ShardLinkPort | undefined;
  root!: Caller;
  rootToken: string | null = null;
  readonly log: Entry[] = [];
  private readonly onDisk: (() => void)[] = [];
  private ids = 0;
  private term = 0;

  constructor(
    private readonly settings: Partial<Settings> = {},
    private readonly applyStepsMax = Number.POSITIVE_INFINITY,
    private readonly history: HistoryPort | null = null,
    /** Every byte of the cluster id. */
    readonly idByte = 1,
    private readonly stateBytesMax?: number,
    featureLevel = FEATURE_LEVEL_MAX,
  ) {
    this.featureLevel = featureLevel;
    this.start(false);
    this.lead();
  }

  /** Leads again with an empty log after a snapshot of `machine`. */
  startFrom(machine: LockMachine): void {
    this.log.length = 0;
    this.start(false, { index: machine.appliedIndex, term: this.term, bytes: 1, machine });
    this.lead();
  }

  /** Starts again from the log, of which nothing is known to be committed. It does not lead yet. */
  start(wasAuthEnabled: boolean, start: FetchedSnapshot | null = null): void {
    const base = start?.index ?? 0;
    const diskId = new Uint8Array(16).fill(this.idByte);
    const { log } = this;
    const termStarts = log.filter(({ term }, at) => term !== log[at - 1]?.term);
    const links = (): ShardLinkPort | undefined => this.links;
    this.replica = new Replica({
      get shardLinks() {
        return links();
      },
      shard: 0,
      nodeId: 1,
      clusterId: diskId,
      diskId,
      members: [{ nodeId: 1, diskId, peer: 'p:1', client: 'c:1', zone: null, isLearner: false }],
      membersIndex: 0,
      settings: { ...defaultSettings(), ...this.settings },
      featureLevel: this.featureLevel,
      seed: 1,
      start,
      history: this.history,
      applyStepsMax: this.applyStepsMax,
      usesRuns: this.usesRuns,
      stateBytesMax: this.stateBytesMax,
      log: {
        append: ({ appendId, entries, hardState }) => {
          log.push(...entries);
          this.term = hardState?.term ?? this.term;
          this.onDisk.push(() => this.replica.onDurable(appendId));
        },
        read: () => undefined,
        close: () => Promise.resolve(),
      },
      logState: {
        ...{ hardState: { term: this.term, votedFor: 0 }, firstIndex: base + 1 },
        lastIndex: base + log.length,
        ...{ termStarts, memberships: [], tail: [...log], commitIndex: 0 },
      },
      peers: { send: () => undefined, levelOf: () => 0, flush: () => undefined },
      clock: { nowUs: () => this.nowUs },
      ...(this.hasWallClock && { unixMs: () => this.unixMs }),
      entropy: { fill16: (target, at) => target.set(hashToken(this.id()).subarray(0, 16), at) },
      turn: { soon: () => undefined, after: () => undefined },
      security: this.security(wasAuthEnabled),
    });
  }

  lead(): void {
    while (this.replica.featureLevel < this.featureLevel || !this.replica.isServing) this.pass(10);
    this.root = this.connect(this.rootToken);
  }

  get unixMs(): number {
    return 1_800_000_000_000 + Math.floor(this.nowUs / 1_000);
  }

  id(): string {
    return `id-${++this.ids}`;
  }

  connect(token: string | null = null, origin: Partial<Origin> = {}, hello: object = {}): Caller {
    return new Caller(this, token, origin, hello);
  }

  /** Runs turns until `isDone`. The clock moves only if the replica waits for it. */
  settle(isDone: () => boolean = () => true): void {
    for (let turn = 0; turn < 4 || !isDone(); turn += 1) {
      if (turn > 10_000) throw new Error('the replica does not answer');
      if (turn >= 4) {
        this.nowUs += 100;
        this.replica.runTimers();
      }
      this.step();
    }
  }

  /** Runs one turn. */
  step(): void {
    this.replica.turn();
    for (const done of this.onDisk.splice(0)) done();
  }

  pass(ms: number): void {
    for (let left = ms; left > 0; left -= 10) {
      this.nowUs += 10_000;
      this.replica.runTimers();
      this.replica.turn();
      this.settle();
    }
  }

  /** Sends an administrative command as `root`. */
  ask(command: CommandRow, fields: object = {}, caller = this.root): Reply {
    const all = { actor: 'test', reason: 'a test', ...fields };
    return caller.call(operationOf(command, all as never, { request: this.id() }));
  }

  change(command: CommandRow, fields: object = {}): void {
    const reply = this.ask(command, fields);
    if (reply.code !== 0) throw new Error(`${command.name}: ${outcomeOf(reply)} ${reply.message}`);
  }

  /** Creates a principal. Returns its token. */
  principal(subject: string, roles = 'app', tenant = '', expiresAt?: number): string {
    const { token, hash: tokenHash } = newToken();
    this.change(Commands.PrincipalSet, { subject, roles, tenant });
    this.change(Commands.TokenAdd, { subject, tokenHash, expiresAt });
    return token;
  }

  /** Turns authentication on, with a role `app` that may lock and watch everything. */
  enable(fields: object = {}): this {
    this.change(Commands.RoleGrant, { subject: 'app', verbs: 'lock,watch' });
    this.rootToken = this.principal('root', 'admin');
    this.root = this.connect(this.rootToken);
    this.change(Commands.AuthEnable, fields);
    return this;
  }

  acquire(name: string, fields: object = {}): PackValue[] {
    return operationOf(Commands.Acquire, { name, ...fields }, { request: this.id() });
  }

  private security(wasAuthEnabled: boolean): SecurityPort {
    return {
      wasAuthEnabled,
      joinedIndex: this.joinedIndex,
      hashToken: (token) => hashToken(token).toString('hex'),
      unixMs: () => this.unixMs,
      exposedAddress: () => this.exposed,
      plainMembers: () => this.plain,
      submit: (operation) => this.submitted.push(operation),
      onUnauthenticated: (cause) => this.causes.push(cause),
      ...this.port,
    };
  }
}

export function times<Item>(count: number, make: (at: number) => Item): Item[] {
  return Array.from({ length: count }, (_, at) => make(at));
}
