/** Shards of one real replica each, which ask each other for changes under a virtual clock. */
import type { LockMachine } from '../../../../src/core/locks/lock-machine.js';
import type { ShardReply } from '../../../../src/replica/ports.js';
import type { ReadContext } from '../../../../src/replica/read/context.js';
import { answerOf } from '../../../../src/replica/read/sync-answers.js';
import { encodeMessage } from '../../../../src/replica/read/sync-messages.js';
import { Commands } from '../../../../src/schema/commands.js';
import type { ShardRecord } from '../../../../src/schema/shards/layout.js';
import { LoneLeader } from '../access/lone-leader.js';

const STEP_MS = 50;
/** The promise: a change reaches each shard within this time of their being able to talk. */
export const SPREAD_MS = 5_000;

export class Shard extends LoneLeader {
  isCut = false;
  /** The last request that it sent to each address. */
  readonly requests = new Map<string, Uint8Array>();
  address: string;

  constructor(readonly number: number) {
    super({}, undefined, null, number + 1);
    this.address = `host:${number + 1}`;
    this.connectRoot();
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
    const rest = { base: 0, base_time: 0, version: 0, addresses: [address], http: [] };
    return { number, name, state: 'active', cluster_id: this.machine.clusterId, ...rest };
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
  private readonly answers: (() => void)[] = [];

  /** `prepare` runs in each cluster before it becomes a shard. */
  constructor(count: number, prepare: (shard: Shard) => void = () => undefined) {
    this.all = Array.from({ length: count }, (_, number) => new Shard(number));
    for (const shard of this.all) {
      prepare(shard);
      for (const { record } of [shard, ...this.all]) shard.learn(record);
      shard.links = { ask: (...asked) => this.answers.push(() => this.answer(shard, ...asked)) };
    }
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
    const to = this.all.find((each) => each.address === address);
    from.requests.set(address, request);
    const answer = to === undefined || to.isCut || from.isCut ? null : answerOf(to.state, request);
    const isAnswer = typeof answer === 'object' && answer !== null;
    then(isAnswer ? encodeMessage(answer) : { code: answer, message: 'no answer' });
  }
}
