/**
 * A client of a real cluster that randomly acquires, renews, reads, releases, cancels, and abandons
 * leases and sessions. Every operation is recorded in the history with its send and reply times.
 */
import { connect } from 'node:net';
import { Prng } from '../../src/collections/prng.js';
import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import type { Reply } from '../../src/wire/client/reply-decoder.js';
import type { PackValue } from '../../src/wire/msgpack/writer.js';
import { endpointOf } from '../cluster/acceptance/raw-connection.js';
import { type Answer, finalAnswer, type History, type Operation } from '../sim/history.js';
import { WorkerBeliefs } from '../sim/worker-beliefs.js';
import { WorkerSession } from '../sim/worker-session.js';
import { nowUs, pause } from './asker.js';
import { type About, Caller, type CallerOptions, type Naming, wasQueued } from './caller.js';
import { drawLock, mayBeShared } from './lock-names.js';

const THINK_MS_MAX = 40;
const SHARED_MODE = 1;

export interface ChaosClientOptions extends CallerOptions {
  readonly usesSessions: boolean;
}

export class ChaosClient {
  readonly caller: Caller;
  private isStopping = false;
  private readonly session = new WorkerSession();
  /** A session stays in its shard, which answers WRONG_SHARD for the names of the other. */
  private sessionShard = 0;
  private readonly beliefs: WorkerBeliefs;
  /** The moment that a belief begins or ends at, µs: that of an answer, or the present one. */
  private momentUs = 0;
  private readonly prng: Prng;
  private readonly loop: Promise<void>;

  constructor(
    id: number,
    history: History,
    private readonly options: ChaosClientOptions,
  ) {
    this.prng = new Prng(options.seed);
    this.caller = new Caller(String(id), history, options);
    this.caller.onDone = (sequence, key) => this.session.onDone(sequence, key);
    this.beliefs = new WorkerBeliefs(history, 1, () => this.momentUs);
    this.loop = this.run();
  }

  /** Begins nothing new; resolves when everything under way is answered. */
  async stop(): Promise<void> {
    this.isStopping = true;
    await this.loop;
    await this.caller.stop();
  }

  private async run(): Promise<void> {
    while (!this.isStopping) {
      await this.turn();
      await pause(this.prng.below(THINK_MS_MAX));
    }
  }

  private async turn(): Promise<void> {
    const { prng } = this;
    if (this.options.usesSessions) await this.sessionTurn();
    const lock = drawLock(prng);
    if (prng.below(5) === 0) await this.call(CommandKind.Get, [lock], { lock });
    else await this.acquire(lock);
  }

  /** Opens a session where there is none; keeps it, closes it, or forgets it. */
  private async sessionTurn(): Promise<void> {
    const { prng, session } = this;
    const roll = prng.below(60);
    if (session.isOpen && roll < 10) {
      await this.call(CommandKind.SessionRenew, [null], {});
    } else if (session.isOpen && roll === 10) {
      this.stopBeliefs(0, nowUs());
      const naming = this.naming(CommandKind.SessionClose);
      this.endSession();
      await this.caller.call(CommandKind.SessionClose, [], {}, naming);
    } else if (session.isOpen && roll === 11) this.endSession();
    if (session.isOpen) return;
    const ttlMs = 2_000 + prng.below(4_000);
    const about = { ttlMs, shard: prng.below(this.options.shards.length) };
    const { code, fields } = await this.caller.call(CommandKind.SessionOpen, [ttlMs], about);
    if (code !== OutcomeCode.Ok) return;
    this.sessionShard = about.shard;
    session.onOpened(fields[0] as Uint8Array, fields[1] as Uint8Array);
  }

  private endSession(): void {
    this.session.end();
    this.beliefs.forget();
  }

  private async acquire(lock: string): Promise<void> {
    const { prng, caller } = this;
    const ttlMs = 200 + prng.below(2_800);
    const waitMs = prng.below(2) === 0 ? 0 : 1 + prng.below(2_000);
    const command = CommandKind.Acquire;
    const isShared = mayBeShared(lock) && prng.below(3) > 0;
    const about = { lock, ttlMs, waitMs, isShared };
    const fields = [lock, ttlMs, waitMs, ...(isShared ? [SHARED_MODE] : [])];
    const naming = this.naming(command);
    const question = caller.question(command, fields, about, naming);
    const { operation, sent } = question;
    const isCancelled = waitMs > 0 && prng.below(6) === 0;
    const [reply] = await Promise.all([
      caller.ask(question),
      isCancelled ? this.cancel(operation, sent[1] as PackValue, naming) : null,
    ]);
    this.noteExpiry(operation, reply);
    const isOver = naming !== null && naming.session !== this.session.key;
    if (reply.code === OutcomeCode.Ok && !isOver) await this.hold(operation, reply);
  }

  /** Some time into a wait, and now and then before anybody has heard of it. */
  private async cancel(
    { id: target, lock, waitMs }: Operation,
    request: PackValue,
    naming: Naming | null,
  ): Promise<void> {
    const { prng } = this;
    if (prng.below(4) > 0) await pause(prng.below(waitMs));
    // Its session may be over: then it has no wait any more.
    const isSame = naming === null || naming.session === this.session.key;
    const isRouted = naming === null && this.options.shards.length > 1;
    const fields = isRouted ? [request, lock] : [request];
    if (isSame) await this.call(CommandKind.Cancel, fields, { lock, target });
  }

  private async hold(operation: Operation, reply: Reply): Promise<void> {
    const { prng } = this;
    const { lock, ttlMs } = operation;
    const lease = reply.fields[0] as Uint8Array;
    const token = reply.fields[1] as number;
    const about = { lock, aboutToken: token, shard: finalAnswer(operation)?.shard };
    const isSample = !wasQueued(operation) && !reply.isReplay;
    if (isSample) this.believe(operation, token);
    if (!isSample || prng.below(4) === 0) {
      const renewed = await this.call(CommandKind.Renew, [lease], about);
      if (renewed.reply.code !== OutcomeCode.Ok) {
        // Somebody else may have ended it: it is told so here, and nowhere else.
        this.stopBeliefs(token, this.toldUs(renewed.operation));
        return;
      }
      this.believe(renewed.operation, token);
    }
    if (prng.below(12) === 0) return; // forgets it: the lease has to expire
    await pause(prng.below(Math.max(1, Math.floor(ttlMs / 8))));
    this.stopBeliefs(token, nowUs());
    await this.call(CommandKind.Release, [lease], about);
  }

  private believe(operation: Operation, token: number): void {
    const answer = finalAnswer(operation) as Answer;
    this.momentUs = nowUs();
    this.beliefs.add(operation, token, answer);
  }

  private stopBeliefs(token: number, atUs: number): void {
    this.momentUs = atUs;
    this.beliefs.stop(token);
  }

  private toldUs({ answers }: Operation): number {
    return answers.at(-1)?.atUs ?? nowUs();
  }

  /** The next sequence of its session; null without one, and for what has none. */
  private naming(command: number): Naming | null {
    const { session, prng } = this;
    const { key: owner, hex } = session;
    const isRead = command < CommandKind.SessionOpen;
    if (owner === null || isRead || command === CommandKind.Renew) return null;
    const sequence = session.nextSequence();
    const chances = { chance: (share: number) => prng.below(1_000) < share * 1_000 };
    const acknowledged = session.acknowledgements(sequence, chances) as PackValue;
    return { session: owner, sessionHex: hex, shard: this.sessionShard, sequence, acknowledged };
  }

  private async call(
    command: number,
    fields: readonly PackValue[],
    about: About,
  ): Promise<{ operation: Operation; reply: Reply }> {
    const question = this.caller.question(command, fields, about, this.naming(command));
    const reply = await this.caller.ask(question);
    this.noteExpiry(question.operation, reply);
    return { operation: question.operation, reply };
  }

  /** Told that its session is over: it holds nothing by it any more. */
  private noteExpiry(operation: Operation, { code }: Reply): void {
    if (code !== OutcomeCode.SessionExpired || !this.session.isOpen) return;
    if (operation.session !== '' && operation.session !== this.session.hex) return;
    this.stopBeliefs(0, this.toldUs(operation));
    this.endSession();
  }
}

/** Opens a connection, sends the beginning of a frame and is gone. */
export function cutMidFrame(endpoint: string): void {
  const socket = connect({ ...endpointOf(endpoint), noDelay: true });
  socket.on('error', () => undefined); // a node that is down cannot be cut off from
  const frame = Buffer.alloc(64, 0x92);
  frame.writeUInt32BE(1_000);
  socket.on('connect', () => socket.write(frame, () => socket.destroy()));
}
