/**
 * Sends each operation to its shard, and follows WRONG_SHARD as docs/reference/shards.md tells a
 * client to. A cluster without shards is shard 0.
 */
import type { Prng } from '../../src/collections/prng.js';
import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import type { Reply } from '../../src/wire/client/reply-decoder.js';
import type { Login } from '../cluster/acceptance/raw-connection.js';
import { Asker, pause, type Question } from './asker.js';

/** A detour takes three hops. After more, the slot is between two owners. */
const HOPS_WITHOUT_PAUSE = 4;
const PAUSE_MS = 50;
/** Where each command that can be passed on has its `checked_epoch`. */
const EPOCH_POSITIONS: Readonly<Record<number, number>> = {
  [CommandKind.Acquire]: 21,
  [CommandKind.Cancel]: 7,
  [CommandKind.ForceRelease]: 10,
};

function withEpoch(question: Question, epoch: number): Question {
  const position = EPOCH_POSITIONS[question.command];
  if (position === undefined || epoch === 0) return question;
  const sent = Array.from({ length: position }, (_, at) => question.sent[at] ?? null);
  return { ...question, sent: [...sent, epoch] };
}

export class Router {
  /** One for each shard. */
  readonly askers: readonly Asker[];

  constructor(
    shards: readonly (readonly string[])[],
    login: Login | undefined,
    private readonly prng: Prng,
  ) {
    this.askers = shards.map((endpoints, shard) => new Asker({ shard, endpoints, login }, prng));
  }

  /** An operation that belongs to no shard begins at a random one, as with an outdated map. */
  async ask(question: Question): Promise<Reply> {
    const { askers } = this;
    if (question.shard !== null) return askers[question.shard]!.ask(question);
    let [shard, epoch] = [this.prng.below(askers.length), 0];
    for (let hops = 1; ; hops += 1) {
      const reply = await askers[shard]!.ask(withEpoch(question, epoch));
      if (reply.code !== OutcomeCode.WrongShard) return reply;
      [shard, epoch] = [Number(reply.fields[0]), Number(reply.fields[3])];
      if (hops >= HOPS_WITHOUT_PAUSE) await pause(PAUSE_MS);
    }
  }
}
