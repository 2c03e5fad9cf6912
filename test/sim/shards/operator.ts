/** What an operator does to the shards, with the product's own commands and restore rules. */
import type { LockMachine } from '../../../src/core/locks/lock-machine.js';
import { REVISIONS_PER_SECOND } from '../../../src/core/locks/revision-floors.js';
import { hashToken } from '../../../src/net/bearer-token.js';
import { addShard } from '../../../src/ops/shards/add.js';
import { type MovePlan, movePrefix } from '../../../src/ops/shards/move.js';
import { reconcile } from '../../../src/ops/shards/reconcile.js';
import { rejoinShards } from '../../../src/ops/shards/rejoin.js';
import { removeShard } from '../../../src/ops/shards/remove.js';
import type { ShardSet } from '../../../src/ops/shards/shard-set.js';
import { liveShards } from '../../../src/schema/shards/layout.js';
import { pick } from '../client/plan.js';
import { savedCopy } from '../saved-state.js';
import { YEAR_MS } from '../sim-clocks.js';
import { type Aim, ShardCommand } from './command.js';
import { PREFIXES, TTL_MS_MAX } from './plan.js';
import type { ShardsScene } from './scene.js';
import { type Origin, type Site, unusedOrigin } from './site.js';

const ATTEMPTS_MAX = 30;

export interface Backup {
  readonly machine: LockMachine;
  readonly unixSeconds: number;
}

export class ShardOperator {
  private hasSeenFastClocks = false;

  constructor(private readonly scene: ShardsScene) {}

  get shardNames(): string[] {
    return [...this.scene.shards.keys()];
  }

  drawShard(except?: string): string {
    const others = this.shardNames.filter((name) => name !== except);
    return pick(this.scene.world, others);
  }

  /** Starts an unused cluster. One setting may differ, so that `add` has something to copy. */
  startCluster(name: string): Site {
    const { world, plan, unixSeconds } = this.scene;
    const isAhead = name === 'main' && plan.isAheadOfClock;
    const revision = isAhead
      ? (unixSeconds + 1e6) * REVISIONS_PER_SECOND
      : world.between(0, pick(world, [10, 1e6]));
    const settings = { ...plan.settings, waitersPerLockMax: pick(world, [100, 200]) };
    const nowMs = world.between(0, pick(world, [1_000, 1e8]));
    return this.scene.startSite(name, unusedOrigin(settings, nowMs, revision));
  }

  /** Repeats a command until it is done. */
  async insist(command: () => Promise<string>): Promise<void> {
    let result = await command();
    for (let attempt = 1; result !== 'done' && attempt < ATTEMPTS_MAX; attempt += 1) {
      await this.scene.sleep(0, 50 * attempt);
      result = await command();
    }
    this.scene.progress.demand(result === 'done', () => `a command keeps failing: ${result}`);
  }

  /** A cluster whose number a concurrent command has taken is replaced, as the error advises. */
  async add(first: Site): Promise<void> {
    const { scene } = this;
    const { name } = first;
    let site = first;
    await this.insist(async () => {
      const at = site.addresses;
      const result = await this.run(`add ${name}`, (set) =>
        addShard(set, { name, at, unixSeconds: this.scene.unixSeconds }),
      );
      if (result.endsWith('start a new cluster')) {
        scene.lose(site);
        site = this.startCluster(name);
      }
      return result;
    });
    scene.shards.set(name, site);
  }

  move(prefix: string, to: string[], options: Partial<MovePlan> = {}, aim?: Aim): Promise<string> {
    const plan = { prefix, to, timeoutMs: 200, isNewPrefixMeant: true, ...options };
    const line = `move '${prefix}' --to ${to} ${JSON.stringify(options)}`;
    return this.run(line, (set) => movePrefix(set, plan), aim);
  }

  moveAtRandom(): Promise<string> {
    const { world } = this.scene;
    const kind = pick(world, ['whole', 'whole', 'atomic', 'spread', 'canary']);
    return this.move(
      pick(world, PREFIXES),
      kind === 'spread' ? this.shardNames : [this.drawShard()],
      {
        timeoutMs: pick(world, [30, 400]),
        ...(kind === 'atomic' && { isAtomic: true }),
        ...(kind === 'canary' && { slotsMax: world.between(1, 50_000) }),
        ...(world.chance(0.4) && { pauseMs: pick(world, [50, 400]) }),
      },
    );
  }

  sync(): Promise<string> {
    return this.run('sync', (set) =>
      reconcile(set, { needed: liveShards(set).map(({ number }) => set.demandAttached(number)) }),
    );
  }

  /** Stops the shard's nodes if the command succeeds. */
  async remove(name: string): Promise<string> {
    const { scene } = this;
    const work = (set: ShardSet) => removeShard(set, { name, timeoutMs: 5_000 });
    const result = await this.run(`remove ${name}`, work);
    if (result !== 'done') return result;
    scene.lose(scene.shard(name));
    scene.shards.delete(name);
    return result;
  }

  async backUp(name: string): Promise<Backup> {
    const { scene } = this;
    const site = scene.shard(name);
    while (!site.isBetweenEntries) await scene.sleep(1);
    scene.note(`${name} is backed up`);
    const machine = savedCopy(site.machine, site.cluster.clusterId);
    return { machine, unixSeconds: scene.unixSeconds };
  }

  /** Replaces a shard's cluster, at the same or at new addresses. Any shard's backup will do. */
  restore(name: string, { machine, unixSeconds: savedAt }: Backup): void {
    const { scene } = this;
    const { unixSeconds, world } = scene;
    const old = scene.shard(name);
    const { shards, tables } = machine.shards;
    const inputs = {
      unixSeconds,
      ageSeconds: Math.max(1, unixSeconds - savedAt),
      revisionFloor: 0,
      graceMs: scene.plan.hasSharedSessions ? TTL_MS_MAX : machine.greatestTtlMs,
      placement: { shards, tables, self: old.machine.shards.self },
    };
    const token = `restore of ${old.clusterId}`;
    const tokenHash = hashToken(token).toString('hex');
    const mark = { replaces: [old.clusterId], savedAt, estimateMs: inputs.graceMs, tokenHash };
    scene.restoreTokens.set(name, token);
    const origin: Origin = (digestKey) => machine.restored({ ...inputs, mark }, digestKey);
    scene.fault('restore', `${name} from revision ${machine.revision}`);
    scene.lose(old);
    scene.shards.set(name, scene.startSite(name, origin, world.chance(0.5) ? old : undefined));
  }

  /** Restarts a shard whose clocks are a year ahead, so that its tokens jump as far. */
  async electWithFastClocks(name: string): Promise<void> {
    const { scene } = this;
    const site = scene.shard(name);
    scene.fault('fast clocks', name);
    this.hasSeenFastClocks = true;
    for (const node of site.cluster.nodes) node.clockErrorMs = YEAR_MS;
    scene.crash(site, site.cluster.nodes, 10);
    await scene.until(5_000, () => site.cluster.serving() !== undefined);
  }

  rejoin(): Promise<string> {
    const { scene } = this;
    // `holdfast status` has then told the operator to look for the highest token.
    const revisions = this.hasSeenFastClocks
      ? scene.sites.map(({ machine }) => machine.revision)
      : [];
    const revisionFloor = Math.max(0, ...revisions);
    const graceMs = scene.plan.hasSharedSessions ? TTL_MS_MAX : undefined;
    const seeds = [...scene.shards.values()].map(({ addresses }) => addresses);
    return new ShardCommand(scene, 'rejoin').run(
      scene.world.chance(0.5) ? seeds : seeds.reverse(),
      (set) =>
        rejoinShards(set, {
          unixSeconds: scene.unixSeconds,
          graceMs,
          revisionFloor,
          trustsEstimate: async () => true,
        }),
    );
  }

  private run(line: string, work: (set: ShardSet) => Promise<unknown>, aim?: Aim): Promise<string> {
    const { addresses } = this.scene.shard(this.drawShard());
    return new ShardCommand(this.scene, line, aim).run([addresses], work);
  }
}
