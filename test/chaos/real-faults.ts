/**
 * Injects and reverts random faults on real nodes: SIGKILL, SIGSTOP, cut links, and stalled,
 * failing or full disks. Faults that the machine does not permit are skipped and reported.
 */
import { Prng } from '../../src/collections/prng.js';
import { LOG_FREE_BYTES_LOW } from '../../src/limits.js';
import type { Cluster } from '../cluster/harness/cluster.js';
import type { Shim } from '../shim/fsync-shim.js';
import { type ChaosClient, cutMidFrame } from './chaos-client.js';
import type { LeaderDeaths } from './leader-deaths.js';
import type { LogLife } from './log-life.js';
import type { Namespaces } from './namespaces.js';
import { NodeEnds } from './node-ends.js';
import type { Outages } from './outages.js';
import type { SmallDisk } from './small-disk.js';

export interface RealDevices {
  readonly cluster: Cluster;
  readonly clients: readonly ChaosClient[];
  readonly deaths: LeaderDeaths;
  readonly outages: Outages;
  readonly namespaces: Namespaces | null;
  readonly shims: ReadonlyMap<number, Shim>;
  /** The node that has the small disk, and the disk; null where mounts are not permitted. */
  readonly smallDisk: { readonly nodeId: number; readonly disk: SmallDisk } | null;
  /** Null in a run without transfers and replacements. */
  readonly logLife: LogLife | null;
}

/** For how long a disk is filled again and again: its node ends with its next write. */
const FILL_LOOK_MS = 20;
const FILL_LOOKS = 100;

type Undo = () => Promise<void>;

const nothing = (): Promise<void> => Promise.resolve();

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

export class RealFaults {
  readonly counts = new Map<string, number>();
  readonly ends: NodeEnds;
  private readonly prng: Prng;
  private isOver = false;
  private loop: Promise<void> | null = null;

  constructor(
    private readonly devices: RealDevices,
    seed: number,
    private readonly say: (line: string) => void,
  ) {
    this.prng = new Prng(seed);
    this.ends = new NodeEnds(devices.cluster);
  }

  /** Resolves when stopped. Rejects when a fault could not be brought about or taken back. */
  start(): Promise<void> {
    this.loop = this.run();
    return this.loop;
  }

  /** Takes everything back; resolves when every node runs. */
  async stop(): Promise<void> {
    this.isOver = true;
    await this.loop;
    await this.repair();
  }

  private async run(): Promise<void> {
    const injectors = this.injectors();
    while (!this.isOver) {
      await pause(200 + this.prng.below(2_500));
      if (this.isOver) return;
      // With log life the outage comes first: that a node installs is not left to the draw.
      const isOpening = this.devices.logLife !== null && this.counts.size === 0;
      const at = isOpening ? 0 : this.prng.below(injectors.length);
      const [name, inject] = injectors[at] as (typeof injectors)[number];
      const victim = await this.victim();
      const title = ['full disk', 'kill -9 of all'].includes(name)
        ? name
        : `${name}, node ${victim}`;
      this.say(title);
      const onReverted = this.devices.outages.onFault(title);
      const undo = await inject(victim);
      this.count(name);
      await pause(100 + this.prng.below(3_000));
      await undo();
      await this.revive();
      onReverted();
      if (this.devices.logLife !== null) await this.replaceWhenDue(this.devices.logLife);
    }
  }

  private count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }

  /** From a whole cluster to a whole one: a wiped disk beside another fault may cost a majority. */
  private async replaceWhenDue(logLife: LogLife): Promise<void> {
    const { dueIds } = logLife;
    if (dueIds.length === 0) return;
    await logLife.caughtUp(() => this.revive());
    const drawn = await this.victim();
    const victim = dueIds.includes(drawn) ? drawn : (dueIds[0] as number);
    this.say(`wiped and replaced, node ${victim}`);
    await logLife.readLast(victim);
    const onReplaced = this.devices.outages.onFault(`wiped and replaced, node ${victim}`);
    await this.kill([victim]);
    this.ends.judge();
    this.ends.onStart(victim);
    await logLife.replace(victim);
    this.count('wiped and replaced');
    await logLife.caughtUp(() => this.revive());
    await logLife.transfer(victim);
    onReplaced();
  }

  /**
   * A leader that has served a snapshot keeps its log for SNAPSHOT_PINNED_MS, beyond other faults.
   */
  private async outage(logLife: LogLife, victim: number): Promise<Undo> {
    const { namespaces } = this.devices;
    const isCut = namespaces !== null && this.prng.below(2) === 0;
    const undo = await (isCut ? this.isolate(namespaces, victim) : this.kill([victim]));
    await logLife.outrun();
    return undo;
  }

  /** Every other time the leader, if there is one. */
  private async victim(): Promise<number> {
    const { cluster } = this.devices;
    const { nodeIds } = cluster;
    const anybody = nodeIds[this.prng.below(nodeIds.length)] as number;
    if (this.prng.below(2) === 0) return anybody;
    return cluster.leader(500).catch(() => anybody);
  }

  private injectors(): [string, (victim: number) => Promise<Undo>][] {
    const { cluster, namespaces, shims, smallDisk, logLife } = this.devices;
    const injectors: [string, (victim: number) => Promise<Undo>][] = [
      ['kill -9', (victim) => this.kill([victim])],
      ['kill -9 of two', (victim) => this.kill([victim, 1 + (victim % 5)])],
      ['kill -9 of all', () => this.kill(cluster.nodeIds)],
      ['SIGSTOP', (victim) => this.suspend(victim)],
      ['frames cut in the middle', (victim) => this.cutFrames(victim)],
    ];
    if (namespaces !== null) {
      injectors.push(['isolation', (victim) => this.isolate(namespaces, victim)]);
      injectors.push(['one-way cut', (victim) => this.cutOneWay(namespaces, victim)]);
      injectors.push(['bridge', (victim) => this.bridge(namespaces, victim)]);
    }
    if (shims.size > 0) {
      injectors.push(['fsync delayed', (victim) => this.slow(victim)]);
      injectors.push(['fsync held', (victim) => this.hold(victim)]);
      injectors.push(['EIO', (victim) => this.fail(victim)]);
    }
    if (smallDisk !== null) injectors.push(['full disk', () => this.fillDisk(smallDisk)]);
    if (logLife !== null) {
      injectors.unshift(['outage longer than the log', (victim) => this.outage(logLife, victim)]);
      injectors.push(['transfer', (victim) => logLife.transfer(victim).then(() => nothing)]);
    }
    return injectors;
  }

  private async kill(victims: readonly number[]): Promise<Undo> {
    const { cluster, deaths } = this.devices;
    const leader = await cluster.leader(500).catch(() => 0);
    const running = cluster.runningIds;
    const both = victims.filter((nodeId) => running.includes(nodeId));
    for (const nodeId of both) this.ends.onHarm(nodeId, 'kill');
    await Promise.all(both.map((nodeId) => cluster.kill(nodeId)));
    if (both.includes(leader)) deaths.note();
    return nothing; // revive() starts them
  }

  private async suspend(victim: number): Promise<Undo> {
    const { cluster } = this.devices;
    if (!cluster.runningIds.includes(victim)) return nothing;
    await cluster.stop(victim).catch((error: unknown) => {
      // It may have been ending just then: revive() asks why.
      if (cluster.runningIds.includes(victim)) throw error;
    });
    return async () => {
      if (cluster.runningIds.includes(victim)) await cluster.cont(victim);
    };
  }

  private cutFrames(victim: number): Promise<Undo> {
    const { cluster, clients } = this.devices;
    for (const { caller } of clients) caller.breakConnections();
    for (let i = 0; i < 20; i += 1) cutMidFrame(cluster.endpoint(victim));
    return Promise.resolve(nothing);
  }

  private isolate(namespaces: Namespaces, victim: number): Promise<Undo> {
    for (const other of this.others(victim)) {
      namespaces.cut(victim, other);
      namespaces.cut(other, victim);
    }
    return this.healLater(namespaces);
  }

  private cutOneWay(namespaces: Namespaces, victim: number): Promise<Undo> {
    const isOutward = this.prng.below(2) === 0;
    for (const other of this.others(victim)) {
      if (this.prng.below(3) === 0) continue;
      if (isOutward) namespaces.cut(victim, other);
      else namespaces.cut(other, victim);
    }
    return this.healLater(namespaces);
  }

  /** Two halves that hear each other only through the victim. */
  private bridge(namespaces: Namespaces, victim: number): Promise<Undo> {
    const others = this.others(victim);
    for (const a of others.slice(0, 2)) {
      for (const b of others.slice(2)) {
        namespaces.cut(a, b);
        namespaces.cut(b, a);
      }
    }
    return this.healLater(namespaces);
  }

  private healLater(namespaces: Namespaces): Promise<Undo> {
    return Promise.resolve(() => {
      namespaces.heal();
      return Promise.resolve();
    });
  }

  private slow(victim: number): Promise<Undo> {
    this.devices.shims.get(victim)?.delay(5 + this.prng.below(500));
    return this.passLater(victim);
  }

  private hold(victim: number): Promise<Undo> {
    this.devices.shims.get(victim)?.hold();
    this.ends.onHarm(victim, 'held');
    return this.passLater(victim);
  }

  private fail(victim: number): Promise<Undo> {
    this.devices.shims.get(victim)?.fail('EIO');
    this.ends.onHarm(victim, 'failing');
    return this.passLater(victim);
  }

  private passLater(victim: number): Promise<Undo> {
    return Promise.resolve(() => {
      this.devices.shims.get(victim)?.pass();
      return Promise.resolve();
    });
  }

  /** Half of the times only until the node is low: then it gives its ballast back, and goes on. */
  private async fillDisk({ nodeId, disk }: NonNullable<RealDevices['smallDisk']>): Promise<Undo> {
    const { cluster } = this.devices;
    const isFull = this.prng.below(2) === 0;
    if (isFull) this.ends.onHarm(nodeId, 'full');
    disk.fill(isFull ? undefined : LOG_FREE_BYTES_LOW - 1);
    for (
      let look = 0;
      isFull && look < FILL_LOOKS && cluster.runningIds.includes(nodeId);
      look += 1
    ) {
      await pause(FILL_LOOK_MS);
      disk.fill();
    }
    return () => {
      disk.empty();
      return Promise.resolve();
    };
  }

  private others(victim: number): number[] {
    return this.devices.cluster.nodeIds.filter((nodeId) => nodeId !== victim);
  }

  /** Starts every node that does not run, when its end has been judged. */
  async revive(): Promise<void> {
    const { cluster } = this.devices;
    const down = cluster.nodeIds.filter((nodeId) => !cluster.runningIds.includes(nodeId));
    this.ends.judge();
    for (const nodeId of down) this.ends.onStart(nodeId);
    await Promise.all(down.map((nodeId) => cluster.restart(nodeId)));
  }

  private async repair(): Promise<void> {
    const { namespaces, shims, smallDisk } = this.devices;
    namespaces?.heal();
    for (const shim of shims.values()) shim.pass();
    smallDisk?.disk.empty();
    await this.revive();
  }
}
