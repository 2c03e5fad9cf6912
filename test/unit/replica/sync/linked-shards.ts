/** Shards of one real replica each, which ask each other for changes under a virtual clock. */
import type { LockMachine } from '../../../../src/core/locks/lock-machine.js';
import { restartSync } from '../../../../src/core/locks/sync/start.js';
import { hashToken, newToken, tokenIdOf } from '../../../../src/net/bearer-token.js';
import type { ShardReply } from '../../../../src/replica/ports.js';
import type { ReadContext } from '../../../../src/replica/read/context.js';
import { answerOf } from '../../../../src/replica/sync/sync-answers.js';
import { encodeMessage } from '../../../../src/replica/sync/sync-messages.js';
import { Commands } from '../../../../src/schema/commands.js';
import type { CommandRow } from '../../../../src/schema/define.js';
import type { ShardRecord } from '../../../../src/schema/shards/layout.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { LoneLeader, outcomeOf } from '../access/lone-leader.js';

const STEP_MS = 50;
/** The promise: a change reaches each shard within this time of their being able to talk. */
const SPREAD_MS = 5_000;
export const ROOT = newToken().token;

type Backup = readonly [key: string, text: string][];

export interface ShardOptions {
  /** The feature level that it starts with; the highest by default. */
  readonly level?: number;
  readonly applyStepsMax?: number;
}

export class Shard extends LoneLeader {
  isCut = false;
  /** It can ask the others, but they cannot ask it. */
  isUnreachable = false;
  /** It answers as a shard of this feature level does. */
  claimedLevel: number | undefined;
  /** The last request that it sent to each address. */
  readonly requests = new Map<string, Uint8Array>();
  readonly warnings: string[] = [];
  address: string;
  /** A second address that leads to it. */
  alias = '';

  constructor(
    readonly number: number,
    idByte = number + 1,
    { level, applyStepsMax }: ShardOptions = {},
  ) {
    super({}, applyStepsMax, null, idByte);
    this.address = `host:${idByte}`;
    if (level !== undefined) {
      this.log.length = 0;
      this.restart(level);
    }
    this.connectRoot();
  }

  /** Starts from its log, and leads a new term. */
  restart(level = this.featureLevel): void {
    this.featureLevel = level;
    this.start(false);
    this.lead();
    this.connectRoot();
  }

  get journalSize(): number {
    return this.machine.access.all('change').size;
  }

  /** Sends a change with this request id, as a client does to each shard. Returns its outcome. */
  request(request: string, command: CommandRow, fields: object, caller = this.root): string {
    const all = { actor: 'test', reason: 'a test', ...fields };
    return outcomeOf(caller.call(operationOf(command, all as never, { request })));
  }

  get state(): ReadContext {
    return Reflect.get(this.replica, 'state');
  }

  get machine(): LockMachine {
    return this.state.machine;
  }

  get config(): string[] {
    return this.machine.sharedConfig(this.unixMs);
  }

  get record(): ShardRecord {
    const { number, address } = this;
    const name = number === 0 ? 'main' : `s${number}`;
    const rest = { base: this.idByte, base_time: 0, version: 0, addresses: [address], http: [] };
    return { number, name, state: 'active', cluster_id: this.machine.clusterId, ...rest };
  }

  /** What a backup has of the exchange. */
  backUp(): Backup {
    const texts = Object.entries(this.machine.access.texts);
    return texts.filter(([key]) => /^(sync|peer|change|pending|revoked|requests|keys)\//.test(key));
  }

  /** A connection of a client that knows shards. */
  as(token: string | null) {
    return this.connect(token, {}, { versionMax: 2 });
  }

  connectRoot(): void {
    this.root = this.as(this.rootToken);
  }

  accepts(token: string): boolean {
    return this.as(token).hello.code === 0;
  }

  learn(record: ShardRecord): void {
    this.change(Commands.ShardLayout, { shardRecord: JSON.stringify(record) });
  }
}

export class LinkedShards {
  readonly all: Shard[];
  /** With node certificates, a shard needs no token to ask another. */
  hasCertificates = false;
  private readonly answers: (() => void)[] = [];

  /** `prepare` runs in each cluster before it becomes a shard. */
  constructor(
    count: number,
    prepare: (shard: Shard) => void = () => undefined,
    options?: ShardOptions,
  ) {
    this.all = Array.from({ length: count }, (_, number) => new Shard(number, undefined, options));
    for (const shard of this.all) prepare(shard);
    this.join();
  }

  /**
   * Replaces shards with new clusters that have the records of their backups. `prepare` stands for
   * the rejoin, which copies the configuration.
   */
  restore(backups: Record<number, Backup>, prepare = secure): Shard[] {
    for (const [number, backup] of Object.entries(backups)) {
      const shard = new Shard(
        Number(number),
        1 + Math.max(...this.all.map(({ idByte }) => idByte)),
      );
      prepare(shard);
      for (const [key, text] of backup) shard.machine.access.load(key, text);
      restartSync(shard.machine.access);
      this.all[shard.number] = shard;
    }
    this.join();
    return [...this.all];
  }

  private join(): void {
    for (const shard of this.all) {
      for (const { record } of [shard, ...this.all]) shard.learn(record);
      this.link(shard);
    }
  }

  link(shard: Shard): void {
    shard.links = {
      ask: (...asked) => this.answers.push(() => this.answer(shard, ...asked)),
      warnOnce: (text) => shard.warnings.push(text),
    };
  }

  pass(ms = SPREAD_MS): void {
    for (let left = ms; left > 0; left -= STEP_MS) {
      for (const shard of this.all) {
        shard.nowUs += (STEP_MS - 10) * 1_000;
        shard.pass(10);
        const submitted = shard.submitted
          .splice(0)
          .filter(([kind]) => kind === Commands.ShardLayout.number);
        for (const operation of submitted) shard.root.call(operation);
      }
      for (const answer of this.answers.splice(0)) answer();
    }
  }

  private answer(
    from: Shard,
    address: string,
    request: Uint8Array,
    then: (reply: ShardReply) => void,
  ): void {
    const to = this.all.find((each) => each.address === address || each.alias === address);
    from.requests.set(address, request);
    const answer =
      to === undefined || to.isCut || to.isUnreachable || from.isCut
        ? null
        : answerOf(to.state, request, this.hasCertificates);
    const isAnswer = typeof answer === 'object' && answer !== null;
    const claim = to?.claimedLevel !== undefined && { level: to.claimedLevel };
    then(
      isAnswer ? encodeMessage({ ...answer, ...claim }) : { code: answer, message: 'no answer' },
    );
  }
}

/** Turns authentication on, with the administrator ROOT and a role `app`. */
export function secure(shard: Shard): void {
  shard.change(Commands.PrincipalSet, { subject: 'root', roles: 'admin' });
  shard.change(Commands.TokenAdd, { subject: 'root', tokenHash: hashToken(ROOT) });
  shard.change(Commands.RoleGrant, { subject: 'app', verbs: 'lock' });
  shard.rootToken = ROOT;
  shard.connectRoot();
  shard.change(Commands.AuthEnable);
}

export function linked(count = 2, prepare = secure, options?: ShardOptions) {
  const shards = new LinkedShards(count, prepare, options);
  shards.pass(1_000);
  const [main, s1, s2] = shards.all as [Shard, Shard, Shard];
  return { shards, main, s1, s2 };
}

export function revoke(shard: Shard, token: string): void {
  shard.change(Commands.TokenRevoke, { subject: tokenIdOf(token) });
}
