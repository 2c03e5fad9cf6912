/**
 * Decides when the faults of a chaos run begin and end. Each *lane* injects a random fault, reverts
 * it and pauses, so up to as many faults overlap as there are lanes. The first lane also runs the
 * outages, transfers and replacements of log-life.ts, while the others go on.
 */
import { messageOf } from '../../src/collections/error-message.js';
import { Prng } from '../../src/collections/prng.js';
import { pause } from './asker.js';
import { ClusterFaults, type Fault, noNode, nothing, theVictim } from './cluster-faults.js';
import type { LogLife } from './log-life.js';
import { SHARD_NAMES, type Site } from './site.js';
import type { Users } from './users.js';

export const LANES_MAX = 3;
const REPLACEMENT = 'wiped and replaced';
const LOOK_MS = 50;

export interface FaultPlan {
  readonly seed: number;
  /** From 1 to LANES_MAX. */
  readonly lanes: number;
  readonly say: (line: string) => void;
}

export class RealFaults {
  readonly counts = new Map<string, number>();
  /** How many faults began beside no other fault, beside one, and beside two. */
  readonly beganBeside: number[] = Array.from({ length: LANES_MAX }, () => 0);
  /** Faults that began while a member was being replaced. */
  duringReplacement = 0;
  private readonly targets: readonly ClusterFaults[];
  private readonly prng: Prng;
  /** Lanes that are choosing, injecting or reverting a fault. */
  private busy = 0;
  /** Faults that are in force. */
  private active = 0;
  /** The node that is being replaced, or 0. */
  private joiningId = 0;
  private isHeldBack = false;
  private isOver = false;
  private isAborted = false;
  private lanes: Promise<void>[] = [];

  constructor(
    { clusters, devices }: Site,
    private readonly users: Users,
    private readonly logLife: LogLife | null,
    private readonly plan: FaultPlan,
  ) {
    this.prng = new Prng(plan.seed);
    this.targets = clusters.map((cluster, at) => {
      return new ClusterFaults(cluster, devices[at]!, users, this.prng);
    });
  }

  get total(): number {
    return [...this.counts.values()].reduce((sum, count) => sum + count, 0);
  }

  /** Resolves when stopped. Rejects when a fault could not be brought about or taken back. */
  start(): Promise<unknown> {
    this.lanes = Array.from({ length: this.plan.lanes }, (_, at) => this.run(at));
    return Promise.all(this.lanes);
  }

  /** Resolves when every fault is reverted, and every node runs. */
  async stop(): Promise<void> {
    this.isOver = true;
    await Promise.all(this.lanes);
    // On a slow machine, replacements fall behind their schedule.
    while (this.logLife?.dueIds.length) await this.replace(this.logLife);
    await this.revive();
  }

  /** Ends the lanes of a run that broke off, so that none starts a node afterwards. */
  async abort(): Promise<void> {
    this.isOver = true;
    this.isAborted = true;
    this.logLife?.giveUp();
    await Promise.allSettled(this.lanes);
  }

  async revive(): Promise<void> {
    await Promise.all(this.targets.map((target) => target.revive()));
  }

  /** The nodes that ended without a fault to explain it. */
  judgeEnds(): string[] {
    for (const { ends } of this.targets) ends.judge();
    return this.targets.flatMap(({ ends }) => ends.problems);
  }

  /** Later lanes pause for longer, which leaves the cluster some time with a majority. */
  private async run(lane: number): Promise<void> {
    const logLife = lane === 0 ? this.logLife : null;
    while (!this.isOver) {
      await pause(200 + this.prng.below(2_500 * (lane + 1)));
      if (this.isOver) return;
      if (this.isHeldBack) continue;
      this.busy += 1;
      try {
        await this.strike(logLife);
      } finally {
        this.busy -= 1;
      }
      if (logLife?.dueIds.length && !this.isAborted) await this.replace(logLife);
    }
  }

  private async strike(logLife: LogLife | null): Promise<void> {
    const { prng, targets } = this;
    const shard = prng.below(targets.length);
    const target = targets[shard]!;
    const faults = [...(logLife ? this.faultsOfLog(target, logLife) : []), ...target.faults];
    // With log life the outage comes first: that a node installs is not left to the draw.
    const isOpening = logLife !== null && !this.counts.has(faults[0]!.name);
    let fault = faults[isOpening ? 0 : prng.below(faults.length)]!;
    let victim = await target.victim();
    if (this.joiningId !== 0 && prng.below(2) === 0) {
      // A partition during the installation of a snapshot is too short a target for the draw.
      fault = faults.find(({ name }) => name === 'isolation') ?? fault;
      victim = this.joiningId;
    }
    const wanted = fault.claims(victim);
    const claimed = target.claim(wanted);
    if (wanted.length > 0 && claimed.length === 0) return;
    const nodes = claimed.length > 0 ? claimed : [victim];
    const where = targets.length > 1 ? ` of ${SHARD_NAMES[shard]}` : '';
    const onReverted = this.begin(fault.name, `node ${nodes.join(', ')}${where}`);
    const undo = await fault.inject(victim, claimed);
    await pause(100 + prng.below(3_000));
    await undo();
    target.release(claimed);
    await target.revive();
    onReverted();
  }

  /** Notes a fault. Returns the function to call when it is reverted, and its nodes run. */
  private begin(name: string, where: string): () => void {
    const title = `${name}, ${where}`;
    this.plan.say(this.active === 0 ? title : `${title}, beside ${this.active} more`);
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
    this.beganBeside[this.active]! += 1;
    if (this.joiningId !== 0) this.duringReplacement += 1;
    this.active += 1;
    const onReverted = this.users.outages.onFault(title);
    return () => {
      this.active -= 1;
      onReverted();
    };
  }

  /** The other lanes rest only while the old disk is read, and while the new node is checked. */
  private async replace(logLife: LogLife): Promise<void> {
    const target = this.targets[0]!;
    await this.calm(logLife);
    const [{ dueIds }, drawn] = [logLife, await target.victim()];
    const victim = dueIds.includes(drawn) ? drawn : dueIds[0]!;
    await logLife.readLast(victim);
    const onReplaced = this.begin(REPLACEMENT, `node ${victim}`);
    target.claim([victim]);
    await target.kill([victim]);
    target.ends.judge();
    target.ends.onStart(victim);
    this.joiningId = victim;
    this.isHeldBack = false;
    await logLife.replace(victim);
    this.joiningId = 0;
    target.release([victim]);
    await this.calm(logLife);
    await logLife.transfer(victim);
    this.isHeldBack = false;
    onReplaced();
  }

  /** Holds the other lanes back, and waits until every node has caught up. */
  private async calm(logLife: LogLife): Promise<void> {
    this.isHeldBack = true;
    while (this.busy > 0) await pause(LOOK_MS);
    await logLife.caughtUp(() => this.revive());
  }

  private faultsOfLog(target: ClusterFaults, logLife: LogLife): Fault[] {
    const outlast: Fault['inject'] = async (victim) => {
      const undo = await target.takeAway(victim);
      await this.withService(() => logLife.outrun());
      return undo;
    };
    const transfer: Fault['inject'] = async (victim) => {
      await this.withService(() => logLife.transfer(victim));
      return nothing;
    };
    return [
      // A leader that has served a snapshot keeps its log for SNAPSHOT_PINNED_MS.
      { name: 'outage longer than the log', claims: theVictim, inject: outlast },
      { name: 'transfer', claims: noNode, inject: transfer },
    ];
  }

  /**
   * Runs a step of the first lane that needs a majority. The other lanes may deny it one for any
   * length of time, so only a failure while they rest says something about the cluster.
   */
  private async withService(step: () => Promise<void>): Promise<void> {
    try {
      await step();
    } catch (error) {
      if (this.plan.lanes === 1 || this.isAborted) throw error;
      this.plan.say(`  the other faults rest, after this: ${messageOf(error)}`);
      this.isHeldBack = true;
      while (this.busy > 1) await pause(LOOK_MS);
      await this.revive();
      await step();
      this.isHeldBack = false;
    }
  }
}
