/**
 * Assigns ids to one client's requests and records them. One answered request in ten is repeated on
 * a second connection: at once, seconds later, or after a leader kill. Reads go to any node.
 */
import { Prng } from '../../src/collections/prng.js';
import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import type { Reply } from '../../src/wire/client/reply-decoder.js';
import type { PackValue } from '../../src/wire/msgpack/writer.js';
import type { Login } from '../cluster/acceptance/raw-connection.js';
import type { History, Operation } from '../sim/history.js';
import { KIND_NAMES, type SessionKey } from '../sim/sim-call.js';
import { type Asker, nowUs, pause, type Question } from './asker.js';
import type { LeaderDeaths } from './leader-deaths.js';
import { Router } from './router.js';

const AGAIN_IN = 10;
/** One request in so many is abandoned if its outcome is unknown. That of a session never is. */
const IMPATIENT_IN = 3;
/** After one read in so many, the reader turns to another node. */
const HOP_IN = 20;
const LATER_MS_MAX = 5_000;
const DEATH_MS_MAX = 20_000;
const LOOK_MS = 50;

export interface CallerOptions {
  /** The endpoints of each shard. */
  readonly shards: readonly (readonly string[])[];
  readonly login: Login | undefined;
  readonly deaths: LeaderDeaths;
  readonly seed: number;
  readonly usesRelays?: boolean;
}

/** What histories keep of an operation beside its request id. */
export interface About {
  readonly lock?: string;
  readonly ttlMs?: number;
  readonly waitMs?: number;
  readonly aboutToken?: number;
  readonly target?: string;
  readonly isShared?: boolean;
  /** The shard of the lease, or the one in which to open a session. */
  readonly shard?: number | undefined;
}

/** By what an operation of a session is named. */
export interface Naming {
  readonly session: SessionKey;
  readonly sessionHex: string;
  readonly shard: number;
  readonly sequence: number;
  readonly acknowledged: PackValue;
}

export class Caller {
  /** Called with every operation that was answered. */
  onAcknowledged: () => void = () => undefined;
  /** Called when nobody asks by this name any more. */
  onDone: (sequence: number, session: SessionKey) => void = () => undefined;
  /** Repeats that were answered: at once, later, behind the death of a leader. */
  readonly repeats = [0, 0, 0];
  private readonly own: Router;
  private readonly others: Router;
  private readonly reader: Router;
  private readonly prng: Prng;
  private readonly repeating = new Set<Promise<void>>();
  private lastRequest = 0;
  private isStopping = false;

  constructor(
    readonly name: string,
    private readonly history: History,
    private readonly options: CallerOptions,
  ) {
    const { shards, login, seed } = options;
    this.prng = new Prng(seed + 7);
    this.own = new Router(shards, login, this.prng);
    this.others = new Router(shards, login, this.prng);
    this.reader = new Router(shards, login, this.prng);
    for (const asker of this.own.askers) asker.usesRelays = options.usesRelays === true;
  }

  get relayed(): number {
    return this.own.askers.reduce((sum, { relayed }) => sum + relayed, 0);
  }

  /** Requests that were sent twice at once. */
  get twice(): number {
    return this.askers.reduce((sum, { twice }) => sum + twice, 0);
  }

  /** Requests that were cut within their frame. */
  get cut(): number {
    return this.askers.reduce((sum, { cut }) => sum + cut, 0);
  }

  /** Resolves when every repeat is answered. */
  async stop(): Promise<void> {
    this.isStopping = true;
    await Promise.all(this.repeating);
    this.breakConnections();
  }

  /** The cluster is gone: what is under way stays undecided. */
  giveUp(): void {
    this.isStopping = true;
    for (const asker of this.askers) asker.giveUp();
  }

  breakConnections(): void {
    for (const asker of this.askers) asker.breakConnection();
  }

  /** A new operation, recorded from now on. */
  question(
    command: number,
    fields: readonly PackValue[],
    about: About,
    naming: Naming | null = null,
  ): Question {
    const isRead = command < CommandKind.SessionOpen;
    const isNamed = !isRead && command !== CommandKind.Renew;
    this.lastRequest += 1;
    const freeId = isNamed ? `c${this.name}-${this.lastRequest}` : '';
    const session = naming?.session ?? null;
    const request = naming?.sequence ?? (isNamed ? freeId : null);
    const operation: Operation = {
      client: this.name,
      id: naming === null ? freeId : `${naming.sessionHex}/${naming.sequence}`,
      kind: KIND_NAMES[command] ?? String(command),
      lock: about.lock ?? '',
      session: naming?.sessionHex ?? '',
      ttlMs: about.ttlMs ?? 0,
      waitMs: about.waitMs ?? 0,
      aboutToken: about.aboutToken ?? 0,
      target: about.target ?? '',
      ...(about.isShared && { isShared: true }),
      sentUs: nowUs(),
      answers: [],
      isAbandoned: false,
    };
    this.history.operations.push(operation);
    const { acknowledged = null } = naming ?? {};
    const head = isRead ? [command] : [command, request, session?.id ?? null, acknowledged, null];
    const shard = naming?.shard ?? about.shard ?? null;
    const isImpatient = naming === null && !isRead && this.prng.below(IMPATIENT_IN) === 0;
    return { command, sent: [...head, ...fields], operation, session, shard, isImpatient };
  }

  /** Asks until it is decided, and maybe once more behind that. */
  async ask(question: Question): Promise<Reply> {
    const isRead = question.command < CommandKind.SessionOpen;
    if (isRead && this.prng.below(HOP_IN) === 0) turnAway(this.reader, this.reader);
    const reply = await (isRead ? this.reader : this.own).ask(question);
    const { id, isAbandoned } = question.operation;
    if (isAbandoned) return reply;
    this.onAcknowledged();
    const isAgain = id !== '' && !this.isStopping && this.prng.below(AGAIN_IN) === 0;
    if (isAgain) {
      const again = this.again(question);
      this.repeating.add(again);
      again.finally(() => this.repeating.delete(again));
    } else this.done(question);
    return reply;
  }

  call(
    command: number,
    fields: readonly PackValue[],
    about: About,
    naming: Naming | null = null,
  ): Promise<Reply> {
    return this.ask(this.question(command, fields, about, naming));
  }

  private get askers(): Asker[] {
    return [this.own, this.others, this.reader].flatMap(({ askers }) => askers);
  }

  private async again(question: Question): Promise<void> {
    let when = this.prng.below(3);
    if (when === 1) await this.rest(LATER_MS_MAX / 5 + this.prng.below((LATER_MS_MAX * 4) / 5));
    if (when === 2) {
      const { deaths } = this.options;
      const { count } = deaths;
      await this.rest(DEATH_MS_MAX, () => deaths.count > count);
      if (deaths.count === count) when = 1; // no leader has died: it is only late
    }
    // A session answers on one connection at a time, so its repeats go by the user's own.
    const router = question.session === null ? this.others : this.own;
    if (router === this.others) turnAway(router, this.own);
    await router.ask({ ...question, isImpatient: false });
    this.repeats[when] = (this.repeats[when] ?? 0) + 1;
    this.done(question);
  }

  private async rest(ms: number, isOver = () => false): Promise<void> {
    const endMs = performance.now() + ms;
    while (performance.now() < endMs && !isOver() && !this.isStopping) await pause(LOOK_MS);
  }

  private done({ sent, session }: Question): void {
    const request = sent[1];
    if (session !== null && typeof request === 'number') this.onDone(request, session);
  }
}

/** The next connections of `router` lead to other nodes than those of `other` do. */
function turnAway(router: Router, other: Router): void {
  for (const [shard, asker] of router.askers.entries()) asker.turnAwayFrom(other.askers[shard]!);
}

/** True when it stood in the queue before it was decided. */
export function wasQueued({ answers }: Operation): boolean {
  return answers.some(({ code }) => code === OutcomeCode.Queued);
}
