/** Everybody who sends requests in a chaos run, and the history that they record together. */
import type { Login } from '../cluster/acceptance/raw-connection.js';
import { WHY } from '../cluster/shards/sharded.js';
import { History } from '../sim/history.js';
import type { Caller } from './caller.js';
import { ChaosClient } from './chaos-client.js';
import { ChaosOperator } from './chaos-operator.js';
import { LeaderDeaths } from './leader-deaths.js';
import { PREFIX } from './lock-names.js';
import { Outages } from './outages.js';
import { ShardMover } from './shard-mover.js';
import type { Site } from './site.js';

const CLIENTS = 16;
/** One client in so many works in sessions. */
const SESSIONS_IN = 3;

interface Logins {
  readonly client?: Login;
  readonly operator?: Login;
}

/** With shards, the clients have a principal that may only lock the names of the run. */
async function logIn({ sharded }: Site): Promise<Logins> {
  if (sharded === null) return {};
  const root = await sharded.connect();
  await root.auth.grant('worker', { verbs: ['lock'], prefix: PREFIX }, WHY);
  await root.auth.setPrincipal('worker', { roles: ['worker'] }, WHY);
  const { token } = await root.auth.createToken('worker', {}, WHY);
  await root.close();
  const ca = String(sharded.main.credentials.tls?.ca);
  return { client: { ca, token }, operator: { ca, token: sharded.token as string } };
}

export class Users {
  readonly history = new History();
  readonly outages = new Outages();
  readonly deaths = new LeaderDeaths();
  readonly clients: readonly ChaosClient[];
  /** Null without shards. */
  readonly mover: ShardMover | null;
  private readonly operator: ChaosOperator;

  private constructor(site: Site, logins: Logins, seed: number, say: (line: string) => void) {
    const { history, deaths } = this;
    const options = { shards: site.clusters.map(({ endpoints }) => endpoints), deaths };
    this.clients = Array.from({ length: CLIENTS }, (_, at) => {
      const usesSessions = at % SESSIONS_IN === 0;
      const own = { ...options, usesSessions, login: logins.client, seed: seed * 1_000 + at };
      const client = new ChaosClient(at + 1, history, { ...own, usesRelays: at < CLIENTS / 3 });
      client.caller.onAcknowledged = () => this.outages.onAcknowledged();
      return client;
    });
    const own = { ...options, login: logins.operator, seed: seed * 1_000 + 999 };
    this.operator = new ChaosOperator(history, own);
    this.mover = site.sharded && new ShardMover(site.sharded, seed * 1_000 + 998, say);
  }

  static async start(site: Site, seed: number, say: (line: string) => void): Promise<Users> {
    return new Users(site, await logIn(site), seed, say);
  }

  /** Results that came over a relay. */
  get relayed(): number {
    return this.sum(({ relayed }) => relayed);
  }

  /** True once a request was asked again, one was sent twice, and one was cut within its frame. */
  get hasRepeatedAndCut(): boolean {
    const hasRepeated = this.sum(({ repeats }) => repeats[0] ?? 0) > 0;
    return hasRepeated && this.sum(({ twice }) => twice) > 0 && this.sum(({ cut }) => cut) > 0;
  }

  /** Resolves when everything under way is answered. */
  async stop(): Promise<void> {
    await this.mover?.stop();
    await Promise.all([...this.clients, this.operator].map((user) => user.stop()));
  }

  /** The cluster is gone: what is under way stays undecided. */
  giveUp(): void {
    this.mover?.giveUp();
    for (const caller of this.callers) caller.giveUp();
  }

  report(): string[] {
    const { operations } = this.history;
    const kinds = new Map<string, number>();
    for (const { kind } of operations) kinds.set(kind, (kinds.get(kind) ?? 0) + 1);
    const [now, later, behind] = [0, 1, 2].map((when) => this.sum((c) => c.repeats[when] ?? 0));
    const [twice, cut] = [this.sum((each) => each.twice), this.sum((each) => each.cut)];
    const abandoned = operations.filter(({ isAbandoned }) => isAbandoned).length;
    return [
      [...kinds].map(([kind, count]) => `${kind} ${count}`).join(', '),
      `asked again: ${now} at once, ${later} later, ${behind} behind a leader's death;`,
      `sent twice at once: ${twice}; cut within their frame: ${cut}; abandoned: ${abandoned}`,
      ...(this.mover ? [`moves between the shards: ${this.mover.moves}`] : []),
      ...this.outages.report(),
    ];
  }

  private get callers(): readonly Caller[] {
    return [...this.clients, this.operator].map(({ caller }) => caller);
  }

  private sum(countOf: (caller: Caller) => number): number {
    return this.callers.reduce((sum, caller) => sum + countOf(caller), 0);
  }
}
