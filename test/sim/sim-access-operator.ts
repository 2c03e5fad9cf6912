/**
 * A simulated administrator: turns authentication on under load, then adds and revokes tokens, and
 * changes principals, roles, quotas and settings. It also logs the nodes' audit notes.
 */
import { Commands } from '../../src/schema/commands.js';
import type { CommandRow } from '../../src/schema/define.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import { operationOf } from '../../src/wire/client/encode.js';
import type { Plan } from './plan.js';
import { isDecided } from './sim-call.js';
import { type Reply, SimClient } from './sim-client.js';
import type { SimCluster } from './sim-cluster.js';
import { type AccessHistory, hashOf, ISSUER, unixMsAt } from './sim-security.js';
import { type Keyring, TENANTS } from './sim-tenant.js';

const PACE_US = [3_000, 30_000] as const;
const PATIENCE_US = 400_000;
const DEADLINE_MS = 2_000;
/** So short that a change often expires when it has to be sent again. */
const EXPIRY_MS = 400;
const ROOT_TOKEN = 'root';
const LIMITS = ['rateMax', 'leasesMax', 'waitsMax', 'sessionsMax', 'resultsMax', 'connectionsMax'];
/** The checkers assume that resultRetentionMs stays as it is. */
const SETTINGS = [
  'encryption=optional',
  ...['tls=required', 'tls=optional', 'sessionResultsMax=30', 'sessionResultsMax=100000'],
  ...['waitersPerLockMax=3,idleLocksMax=1', 'endedLeasesMax=16', 'endedLeasesMax=100'],
  ...['expiriesPerEntryMax=2', 'freeResultsMax=500', 'freeResultsMax=100000', 'sessionWindow=0'],
];

type Change = readonly [CommandRow, Record<string, unknown>];

/** The other simulated clients have no token, and work through the role of anonymous callers. */
const ENABLE: Change = [Commands.AuthEnable, { roles: 'admin' }];

function tokenAdd(subject: string, token: string, expiresAt: number | null = null): Change {
  return [Commands.TokenAdd, { subject, tokenHash: Buffer.from(hashOf(token), 'hex'), expiresAt }];
}

export class SimAccessOperator {
  private readonly client: SimClient;
  private readonly notes: SimClient;
  /** Changes that are sent in this order, each until it is decided. */
  private readonly queue: Change[] = [];
  private readonly correlations = new Set<number>();
  private lastRequest = 0;
  /** That of the first change in the queue, once it was sent with one. */
  private notAfter: number | undefined;
  private sentUs = Number.NEGATIVE_INFINITY;
  private isStopping = false;

  constructor(
    private readonly cluster: SimCluster,
    private readonly history: AccessHistory,
    private readonly keyring: Keyring,
    id: number,
    plan: Plan,
  ) {
    this.client = new SimClient(cluster, id);
    this.client.token = ROOT_TOKEN;
    this.client.delayUs = plan.clientDelayUs;
    this.client.onReply = (reply) => this.onReply(reply);
    this.notes = new SimClient(cluster, id + 1);
    this.notes.isNode = true;
    this.notes.onReply = () => undefined;
    cluster.onSubmit = (operation) => cluster.world.after(0, () => this.logNote(operation));
    this.queue.push([Commands.PrincipalSet, { subject: 'root', roles: 'admin' }]);
    this.queue.push(tokenAdd('root', ROOT_TOKEN));
    for (const name of TENANTS) this.queue.push(this.grant(name, 'lock'), ...this.create(name));
    this.queue.splice(cluster.world.between(2, this.queue.length), 0, ENABLE);
    // It stores more results than a real administrator, so its share would not be enough.
    this.queue.push([Commands.QuotaSet, { scope: 'principal', subject: 'root', resultsMax: 1e6 }]);
  }

  start(): void {
    const { world } = this.cluster;
    world.after(world.between(...PACE_US), () => {
      if (this.queue.length === 0 && this.isLockingOut && (this.isStopping || world.chance(0.2))) {
        this.queue.push(ENABLE);
      }
      if (this.queue.length === 0 && !this.isStopping) this.queue.push(...this.draw());
      if (world.nowUs - this.sentUs > PATIENCE_US) this.send();
      this.start();
    });
  }

  /** Gives anonymous callers their role back, so that they can finish. */
  stop(): void {
    this.isStopping = true;
    this.queue.length = 0;
    this.next();
  }

  get isIdle(): boolean {
    return this.isStopping && this.queue.length === 0 && !this.isLockingOut;
  }

  private get isLockingOut(): boolean {
    const switches = this.cluster.serving()?.parts?.machine.access.cluster;
    return switches?.isAuthEnabled === true && switches.anonymousRole === '';
  }

  /** True while the reserve of stored results is free for the command that ends a lockout. */
  private get hasRoom(): boolean {
    const machine = this.cluster.serving()?.parts?.machine;
    return machine !== undefined && machine.usage.freeResults < machine.settings.freeResultsMax;
  }

  private pick<T>(of: readonly T[]): T {
    return of[this.cluster.world.prng.below(of.length)] as T;
  }

  private draw(): Change[] {
    const { world } = this.cluster;
    const subject = this.pick(TENANTS);
    const roll = world.prng.below(100);
    if (roll < 14 && !this.isLockingOut) return this.rebind(subject);
    if (roll < 34 || this.isLockingOut) return this.rotate(subject);
    if (roll < 45) return [this.grant(subject, this.pick(['lock', 'lock', 'force', 'read']))];
    if (roll < 57) {
      const revoke: Change = [Commands.RoleRevoke, { subject, rulePrefix: `${subject}/` }];
      return [revoke, ...this.draw(), this.grant(subject, 'lock')];
    }
    if (roll < 62) return [[Commands.PrincipalRemove, { subject }], ...this.create(subject)];
    if (roll < 68) return [[Commands.PrincipalSet, { subject, roles: TENANTS.join() }]];
    if (roll < 80) return [this.quota(subject)];
    if (roll < 88) return [[Commands.SettingsSet, { changes: this.pick(SETTINGS) }]];
    if (roll < 93 && this.hasRoom) return [[Commands.AuthEnable, {}]];
    if (roll < 96) return [[Commands.AuthDisable, {}], ...this.draw(), ENABLE];
    return [[Commands.RoleRemove, { subject }]];
  }

  private rebind(subject: string): Change[] {
    const binding = { subject, issuerName: ISSUER, value: subject };
    const roll = this.cluster.world.prng.below(10);
    if (roll < 1) return [[Commands.IssuerRemove, { subject: ISSUER }]];
    if (roll < 4) return [[Commands.BindingRemove, binding]];
    const issuer = { subject: ISSUER, issuer: 'i', audience: 'a', jwks: `keys ${roll}` };
    return [
      [Commands.IssuerSet, issuer],
      [Commands.BindingSet, binding],
    ];
  }

  private create(subject: string): Change[] {
    const tenant = this.pick(['', 'shared']);
    const token = tokenAdd(subject, this.keyring.issue(subject));
    return [[Commands.PrincipalSet, { subject, roles: subject, tenant }], token];
  }

  private grant(subject: string, verbs: string): Change {
    return [Commands.RoleGrant, { subject, verbs, rulePrefix: `${subject}/` }];
  }

  private rotate(subject: string): Change[] {
    const { world } = this.cluster;
    const id = hashOf(this.keyring.recent(subject, 0) ?? '').slice(0, 16);
    const expiresAt = world.chance(0.3) ? unixMsAt(world.nowUs) + world.between(50, 600) : null;
    const added = tokenAdd(subject, this.keyring.issue(subject), expiresAt);
    return [added, [Commands.TokenRevoke, { subject: id }]];
  }

  /** Half of them remove a quota. */
  private quota(name: string): Change {
    const { world } = this.cluster;
    const [scope, subject] = this.pick([
      ['principal', name],
      ['tenant', 'shared'],
      ['lock', `${name}/`],
    ]);
    const limit = this.pick(LIMITS);
    const value = world.prng.below(limit === 'rateMax' || limit === 'resultsMax' ? 100 : 4);
    return [Commands.QuotaSet, { scope, subject, ...(world.chance(0.5) && { [limit]: value }) }];
  }

  private send(): void {
    const { cluster, client } = this;
    const [change] = this.queue;
    const serving = cluster.serving();
    if (change === undefined || serving === undefined) return;
    if (this.correlations.size > 0 || !client.isConnected) client.connect(serving);
    const [row, fields] = change;
    const machine = serving.parts?.machine;
    if (machine) this.notAfter ??= machine.now + EXPIRY_MS;
    const named = { ...fields, notAfter: this.notAfter, actor: 'ops', reason: 'drill' };
    const operation = operationOf(row, named as never, { request: `access-${this.lastRequest}` });
    this.correlations.add(client.send(operation, DEADLINE_MS));
    this.sentUs = cluster.world.nowUs;
  }

  private onReply(reply: Reply): void {
    if (!this.correlations.has(reply[0])) return;
    const [, code, , , revision] = reply;
    this.sentUs = Number.NEGATIVE_INFINITY;
    // A token whose expiry has passed on its way is refused before it is logged.
    if (!isDecided(reply) && code !== OutcomeCode.BadRequest) return;
    if (code === OutcomeCode.DeadlinePassed) {
      // It is sent again with the same request id and a later time.
      this.notAfter = undefined;
      return;
    }
    if (code === OutcomeCode.Ok && typeof revision === 'number' && revision > 0) {
      this.history.acknowledged.push({ revision, atUs: this.cluster.world.nowUs });
    }
    this.queue.shift();
    this.next();
  }

  private next(): void {
    this.correlations.clear();
    this.notAfter = undefined;
    this.lastRequest += 1;
  }

  /** Unlike a node, it sends each note only once. */
  private logNote(operation: readonly unknown[]): void {
    const serving = this.cluster.serving();
    if (serving === undefined) return;
    if (!this.notes.isConnected || this.notes.nodeId !== serving.nodeId)
      this.notes.connect(serving);
    this.notes.send(operation, DEADLINE_MS);
  }
}
