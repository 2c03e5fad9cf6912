/**
 * A simulated caller with a token that may be new, revoked or expired. It keeps sending on a
 * connection that the node has closed, and tries the locks, leases and sessions of other tenants.
 */
import { Role } from '../../src/core/raft/effects.js';
import { CommandKind, Commands } from '../../src/schema/commands.js';
import type { CommandRow } from '../../src/schema/define.js';
import { ErrorCode } from '../../src/schema/errors.js';
import { operationOf } from '../../src/wire/client/encode.js';
import type { Plan } from './plan.js';
import type { SessionKey } from './sim-call.js';
import { type Reply, SimClient } from './sim-client.js';
import type { SimCluster, SimNode } from './sim-cluster.js';
import { type AccessHistory, type Attempt, hashOf, ISSUER, unixMsAt } from './sim-security.js';

/** Each is a principal, its role, and the prefix of its locks, which no other client uses. */
export const TENANTS: readonly string[] = ['x', 'y'];

const PACE_US = [3_000, 20_000] as const;
const PATIENCE_US = 400_000;
const DEADLINE_MS = 2_000;
const TTL_MS = 600;
const WHY = { actor: 'tenant', reason: 'test' };
/** Refusals after which a connection is of no more use. */
const ENDS: ReadonlySet<number> = new Set([
  ErrorCode.Unauthenticated,
  ErrorCode.NotLeader,
  ErrorCode.NoQuorum,
]);

/** Every token, lease id and session secret of the tenants. All of them know all of it. */
export class Keyring {
  readonly leases: Uint8Array[] = [];
  readonly sessions: SessionKey[] = [];
  private readonly tokens = new Map<string, string[]>();

  issue(name: string): string {
    const tokens = this.tokens.get(name) ?? [];
    this.tokens.set(name, tokens);
    tokens.push(`${name}-${tokens.length}`);
    return tokens.at(-1) as string;
  }

  recent(name: string, back: number): string | undefined {
    return this.tokens.get(name)?.at(-1 - back);
  }
}

export class SimTenant {
  private readonly client: SimClient;
  private readonly sent = new Map<number, Attempt>();
  private readonly name: string;
  private isAccepted = false;
  private wasInTouch = false;
  /** It connects again at this time, unless a useful reply comes first. */
  private giveUpUs = 0;
  private isStopping = false;

  constructor(
    private readonly cluster: SimCluster,
    private readonly history: AccessHistory,
    private readonly keyring: Keyring,
    id: number,
    plan: Plan,
  ) {
    this.name = TENANTS[id % TENANTS.length] as string;
    this.client = new SimClient(cluster, id);
    this.client.delayUs = plan.clientDelayUs;
    this.client.onReply = (reply) => this.onReply(reply);
    this.client.onClose = (node) => {
      this.wasInTouch = this.isInTouch(node);
    };
  }

  start(): void {
    const { world } = this.cluster;
    world.after(world.between(...PACE_US), () => {
      if (this.isStopping) return;
      if (world.nowUs >= this.giveUpUs || !this.client.isConnected) this.connect();
      else if (this.isAccepted) this.act();
      this.start();
    });
  }

  stop(): void {
    this.isStopping = true;
  }

  get isIdle(): boolean {
    return this.isStopping;
  }

  /** A node without a leader, and a leader that was replaced unawares, cannot know new tokens. */
  private isInTouch({ replica, parts }: SimNode): boolean {
    if (replica === null || parts === null || replica.leaderId === 0) return false;
    const { role, term } = parts.raft;
    // Its successor may have crashed since, but the nodes that elected it know the later term.
    const isReplaced = this.cluster.nodes.some((node) => (node.parts?.raft.term ?? 0) > term);
    return role !== Role.Leader || !isReplaced;
  }

  private connect(): void {
    const { world, nodes } = this.cluster;
    const serving = this.cluster.serving();
    const anywhere = nodes[world.prng.below(nodes.length)] as SimNode;
    const back = world.chance(0.7) ? 0 : world.between(1, 2);
    this.client.token = world.chance(0.1) ? null : (this.keyring.recent(this.name, back) ?? null);
    if (world.chance(0.25)) {
      const expiryMs = unixMsAt(world.nowUs) + world.between(20, 900);
      this.client.token = `${ISSUER}.${this.name}.${expiryMs}`;
    }
    this.isAccepted = false;
    this.giveUpUs = world.nowUs + PATIENCE_US;
    const node = serving !== undefined && world.chance(0.5) ? serving : anywhere;
    this.record(this.client.connect(node), CommandKind.Hello, '', '');
  }

  private act(): void {
    const { world } = this.cluster;
    const owner = world.chance(0.8) ? this.name : TENANTS[world.prng.below(TENANTS.length)];
    const name = `${owner}/${world.prng.below(6)}`;
    const lease = this.keyring.leases.at(-1 - world.prng.below(4));
    const roll = world.prng.below(100);
    // On a follower it mostly reads, since a write sends it elsewhere.
    const isReading = this.cluster.serving()?.nodeId !== this.client.nodeId && world.chance(0.9);
    if (roll < 10 || isReading) this.send(Commands.Get, { name });
    else if (roll < 45) this.send(Commands.Acquire, this.acquireOf(name));
    else if (roll < 60 && lease) this.send(Commands.Renew, { lease });
    else if (roll < 75 && lease) this.send(Commands.Release, { lease });
    else if (roll < 79) this.send(Commands.SessionOpen, { ttlMs: TTL_MS });
    else if (roll < 92) this.useSession(name);
    else if (roll < 96) this.send(Commands.ForceRelease, { name, ...WHY });
    else if (roll < 98) this.send(Commands.RoleRemove, { subject: 'none', ...WHY });
    else this.connect();
  }

  private acquireOf(name: string): Record<string, unknown> {
    return { name, ttlMs: TTL_MS, waitMs: this.cluster.world.chance(0.3) ? 200 : 0 };
  }

  private useSession(name: string): void {
    const { world } = this.cluster;
    const key = this.keyring.sessions.at(-1 - world.prng.below(3));
    if (key === undefined) return;
    this.client.send([CommandKind.SessionAttach, key.id, key.secret], DEADLINE_MS);
    const roll = world.prng.below(10);
    if (roll < 5) this.send(Commands.Acquire, this.acquireOf(name), key.id);
    else this.send(roll < 9 ? Commands.SessionRenew : Commands.SessionClose, {}, key.id);
  }

  private send(
    row: CommandRow,
    fields: Record<string, unknown>,
    session: Uint8Array | null = null,
  ): void {
    const request = row.isLogged ? `tenant-${this.history.attempts.length}` : '';
    const operation = operationOf(row, fields as never, { request, session });
    const correlation = this.client.send(operation, DEADLINE_MS);
    this.record(correlation, row.number, request, String(fields['name'] ?? ''));
  }

  private record(correlation: number, kind: number, id: string, name: string): void {
    const { token } = this.client;
    const tokenHash = token === null || token.includes('.') ? token : hashOf(token);
    const attempt = { kind, id, name, tokenHash, sentUs: this.cluster.world.nowUs };
    this.history.attempts.push(attempt);
    this.sent.set(correlation, attempt);
  }

  private onReply(reply: Reply): void {
    const { world } = this.cluster;
    const [correlation, code, , , id, secret] = reply;
    const attempt = this.sent.get(correlation);
    if (attempt === undefined) return;
    attempt.reply = { code, atUs: world.nowUs, wasInTouch: this.wasInTouch };
    const isEnd = ENDS.has(code) || (attempt.kind === CommandKind.Hello && code !== ErrorCode.Ok);
    this.giveUpUs = isEnd
      ? Math.min(this.giveUpUs, world.nowUs + 20_000)
      : world.nowUs + PATIENCE_US;
    if (code !== ErrorCode.Ok) return;
    if (attempt.kind === CommandKind.Hello) this.isAccepted = true;
    else if (attempt.kind === CommandKind.Acquire) this.keyring.leases.push(id as Uint8Array);
    else if (attempt.kind === CommandKind.SessionOpen) {
      this.keyring.sessions.push({ id: id as Uint8Array, secret: secret as Uint8Array });
    }
  }
}
