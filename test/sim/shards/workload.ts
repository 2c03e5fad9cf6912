/** Callers that use every primitive on a few names, and know nothing of shards. */
import type { Lease } from '../../../src/client/lease/lease.js';
import type { AcquireOptions } from '../../../src/client/options.js';
import { pick } from '../client/plan.js';
import type { World } from '../world.js';
import { ELECTION, LOCKS, NAMES, PREFIXES, SEMAPHORE } from './plan.js';
import type { ShardsScene } from './scene.js';
import { codeOf, IN_TIME, namesUnder, User } from './user.js';

const USERS = 2;
const CALLERS_PER_USER = 2;
const SETS = [
  ['{t}1', '{t}2'],
  ['eu/22', 'eu/1'],
  ['a', 'eu/de/1'],
];

export class Workload {
  readonly users: User[] = [];
  callersRunning = 0;
  private readonly world: World;
  /** The first token that any caller got for a name. As an expected revision, it is too old. */
  private readonly oldTokens = new Map<string, number>();
  private readonly actions = [
    ...[this.lock, this.lock, this.lock, this.permits, this.set, this.inOrder, this.session],
    ...[this.elect, this.retry, this.cancel, this.force, this.conditional, this.list],
  ];

  constructor(private readonly scene: ShardsScene) {
    this.world = scene.world;
  }

  async start(): Promise<void> {
    const { scene, world } = this;
    while (this.users.length < USERS) {
      const user = await User.start(scene);
      this.users.push(user);
      for (let count = 0; count < CALLERS_PER_USER; count += 1) void this.work(user);
      void user.watch(pick(world, world.chance(0.5) ? PREFIXES : NAMES), world.chance(0.5));
      if (world.chance(0.2)) void this.observe(user).catch(codeOf);
    }
  }

  private async work(user: User): Promise<void> {
    const { scene, world } = this;
    this.callersRunning += 1;
    while (scene.isWorkloadOn) {
      await pick(world, this.actions).call(this, user);
      await user.process.sleep(world.between(0, 250));
    }
    this.callersRunning -= 1;
  }

  private drawSession(): { session?: null } {
    return this.scene.plan.hasSharedSessions && this.world.chance(0.8) ? {} : { session: null };
  }

  private drawOptions(): AcquireOptions {
    const { world } = this;
    return {
      ttlMs: pick(world, [400, 1_000]),
      waitMs: pick(world, [0, 100, 500]),
      ...this.drawSession(),
      ...(world.chance(0.15) && { lockDelayMs: pick(world, [50, 200]) }),
      ...(world.chance(0.1) && { holdMsMin: 150 }),
      ...(world.chance(0.1) && { holdMsMax: 400 }),
    };
  }

  private drawHoldMs(): number {
    return pick(this.world, [1, 20, 20, 100, 100, 700]);
  }

  private async use(user: User, lease: Lease | undefined): Promise<void> {
    if (lease === undefined) return;
    if (!this.oldTokens.has(lease.name)) this.oldTokens.set(lease.name, lease.token);
    await user.hold(lease, this.drawHoldMs());
    if (lease.mode !== 'semaphore' && this.world.chance(0.2)) {
      const method = lease.mode === 'shared' ? 'upgrade' : 'downgrade';
      await user.call<unknown>(`${method} ${lease.names}`, lease.names, () =>
        lease[method](IN_TIME),
      );
      await user.hold(lease, 20);
    }
    await user.release(lease, this.world.chance(0.3));
  }

  private async lock(user: User, more: AcquireOptions = {}): Promise<void> {
    const mode = this.world.chance(0.4) ? 'shared' : 'exclusive';
    const options = { ...this.drawOptions(), mode, ...more } as const;
    await this.use(user, await user.acquire([pick(this.world, LOCKS)], options));
  }

  private async permits(user: User): Promise<void> {
    const share = { mode: 'semaphore', capacity: 3, permits: this.world.between(1, 2) } as const;
    await this.use(user, await user.acquire([SEMAPHORE], { ...this.drawOptions(), ...share }));
  }

  private async set(user: User): Promise<void> {
    await this.use(user, await user.acquire(pick(this.world, SETS), this.drawOptions()));
  }

  private async inOrder(user: User): Promise<void> {
    const names = pick(this.world, SETS);
    // It has no tag, because it may give a lock back and ask for it again.
    const options = { ...IN_TIME, ...this.drawSession() };
    const all = await user.call(`acquireInOrder ${names}`, names, () =>
      user.client.acquireInOrder(names, options),
    );
    await Promise.all(all?.leases.map((lease) => this.use(user, lease)) ?? []);
  }

  /** Takes locks of any shards in one session. Another process may take one part over. */
  private async session(user: User): Promise<void> {
    const { world } = this;
    const open = () => user.client.openSession({ ...IN_TIME, ttlMs: 1_000 });
    const session = await user.call('openSession', null, open);
    if (session === undefined) return;
    const uses = [this.lock(user, { session }), this.lock(user, { session })];
    await user.process.sleep(world.between(10, 80));
    const { id, secret } = pick(world, session.parts);
    const heir = await this.drawUser();
    const takeOver = () => heir.client.takeOverSession({ id, secret }, IN_TIME);
    const taken = world.chance(0.5) && (await heir.call(`takeOverSession ${id}`, null, takeOver));
    if (taken) {
      await Promise.all(taken.leases.map((lease) => heir.hold(lease, this.drawHoldMs())));
      await heir.call('close of a session', null, () => taken.session.close(IN_TIME));
    }
    await Promise.all(uses);
    await user.process.sleep(0);
    await user.call('close of a session', null, () => session.close(IN_TIME));
  }

  /** Resolves in that user's process, so not while it is paused. */
  private async drawUser(): Promise<User> {
    const user = pick(this.world, this.users);
    await user.process.sleep(0);
    return user;
  }

  private async elect(user: User): Promise<void> {
    const [value, options] = [user.newTag(), { ...this.drawOptions(), ...IN_TIME }];
    const stand = () => user.client.elect(ELECTION, value, options);
    const won = await user.call(`elect ${value}`, [ELECTION], stand, options.waitMs);
    await this.use(user, won?.lease);
  }

  private async observe({ client }: User): Promise<void> {
    for await (const view of client.observe(ELECTION)) {
      if (!('token' in view)) continue;
      this.scene.count('observed leaders');
      this.scene.history.beliefs.push({ name: ELECTION, token: view.token, untilUs: 0 });
    }
  }

  /** Sends one free-form id from one process, and later from any. */
  private async retry(user: User): Promise<void> {
    const [name, requestId] = [pick(this.world, LOCKS), user.newTag()];
    const options = { ...this.drawOptions(), session: null, requestId };
    await user.visit(name, options);
    await user.process.sleep(this.world.between(0, 600));
    const other = await this.drawUser();
    const lookUp = () => other.client.lookup(requestId, { ...IN_TIME, name });
    if (this.world.chance(0.3)) await other.call(`lookup ${requestId}`, [name], lookUp);
    await other.visit(name, options);
  }

  private cancel(user: User): Promise<void> {
    const controller = new AbortController();
    user.process.after(pick(this.world, [0, 1, 4, 15, 80]), () => controller.abort());
    return this.lock(user, { signal: controller.signal, waitMs: 500 });
  }

  /** The repetition must not end the lease of a later holder. */
  private async force(user: User): Promise<void> {
    const name = pick(this.world, LOCKS);
    const options = { ...IN_TIME, actor: 'operator', reason: 'test', requestId: user.newTag() };
    const send = (from: User) =>
      from.call(`forceRelease ${name} as ${options.requestId}`, [name], () =>
        from.client.admin.forceRelease(name, { any: true }, options),
      );
    await send(user);
    await user.process.sleep(this.world.between(0, 300));
    await send(await this.drawUser());
  }

  private async conditional(user: User): Promise<void> {
    const { world, scene } = this;
    const [name, startUs] = [pick(world, LOCKS), world.nowUs];
    const view = await user.call(`get ${name}`, [name], () => user.client.get(name, IN_TIME));
    if (view === undefined) return;
    const shown = view.holder === null ? [] : [name];
    scene.history.reads.push({ covered: [name], shown, startUs, endUs: world.nowUs });
    const old = (this.oldTokens.get(name) ?? 1) - 1;
    const expectedRevision = world.chance(0.5) ? old : view.stateRevision;
    await user.visit(name, { ...this.drawSession(), expectedRevision });
  }

  private async list(user: User): Promise<void> {
    const { world, scene } = this;
    const [prefix, startUs] = [pick(world, PREFIXES), world.nowUs];
    const options = { ...IN_TIME, pageSize: pick(world, [1, 100]) };
    const read = async (): Promise<void> => {
      const shown: string[] = [];
      for await (const { name } of user.client.list(prefix, options)) shown.push(name);
      scene.history.reads.push({ covered: namesUnder(prefix), shown, startUs, endUs: world.nowUs });
    };
    await user.call(`list '${prefix}'`, null, read, Infinity);
  }
}
