/**
 * The faults of one real cluster: SIGKILL, SIGSTOP, cut links, and stalled, failing or full disks.
 *
 * Faults may overlap, but a node's process and disk belong to one fault at a time, which *claims*
 * the node. So nobody starts a node on a disk that another fault still holds. Links need no claim.
 */
import type { Prng } from '../../src/collections/prng.js';
import { LOG_FREE_BYTES_LOW } from '../../src/limits.js';
import type { Cluster } from '../cluster/harness/cluster.js';
import type { Shim } from '../shim/fsync-shim.js';
import { pause } from './asker.js';
import { cutMidFrame } from './chaos-client.js';
import { type Harm, NodeEnds } from './node-ends.js';
import type { Devices } from './site.js';
import type { Users } from './users.js';

/** For how long a disk is filled again and again: its node ends with its next write. */
const FILL_LOOK_MS = 20;
const FILL_LOOKS = 100;

export type Undo = () => unknown;
type Link = readonly [from: number, to: number];

export interface Fault {
  readonly name: string;
  /** The nodes whose process or disk it harms. */
  readonly claims: (victim: number) => readonly number[];
  /** `claimed`: those of its nodes that no other fault has. */
  readonly inject: (victim: number, claimed: readonly number[]) => Undo | Promise<Undo>;
}

export const nothing: Undo = () => undefined;
export const noNode = (): number[] => [];
export const theVictim = (victim: number): number[] => [victim];

export class ClusterFaults {
  readonly ends: NodeEnds;
  private readonly claimed = new Set<number>();

  constructor(
    readonly cluster: Cluster,
    private readonly devices: Devices,
    private readonly users: Users,
    private readonly prng: Prng,
  ) {
    this.ends = new NodeEnds(cluster);
  }

  /** The faults that this machine permits. */
  get faults(): Fault[] {
    const { cluster, prng } = this;
    const { cut, shims, smallDisk } = this.devices;
    const { nodeIds } = cluster;
    const kill: Fault['inject'] = (_, claimed) => this.kill(claimed);
    const two = (victim: number): number[] => [victim, 1 + (victim % nodeIds.length)];
    const faults: Fault[] = [
      { name: 'kill -9', claims: theVictim, inject: kill },
      { name: 'kill -9 of two', claims: two, inject: kill },
      { name: 'kill -9 of all', claims: () => nodeIds, inject: kill },
      { name: 'SIGSTOP', claims: theVictim, inject: (victim) => this.suspend(victim) },
      { name: 'frames cut in the middle', claims: noNode, inject: (at) => this.cutFrames(at) },
    ];
    if (cut !== null) {
      faults.push(
        { name: 'isolation', claims: noNode, inject: (victim) => this.isolate(victim) },
        { name: 'one-way cut', claims: noNode, inject: (victim) => this.cutOneWay(victim) },
        { name: 'bridge', claims: noNode, inject: (victim) => this.bridge(victim) },
      );
    }
    if (shims.size > 0) {
      faults.push(
        this.diskFault('fsync delayed', null, (shim) => shim.delay(5 + prng.below(500))),
        this.diskFault('fsync held', 'held', (shim) => shim.hold()),
        this.diskFault('EIO', 'failing', (shim) => shim.fail('EIO')),
      );
    }
    if (smallDisk !== null) {
      const inject = (): Promise<Undo> => this.fillDisk(smallDisk);
      faults.push({ name: 'full disk', claims: () => [smallDisk.nodeId], inject });
    }
    return faults;
  }

  /** Every other time the leader, if there is one. */
  async victim(): Promise<number> {
    const { cluster, prng } = this;
    const { nodeIds } = cluster;
    const anybody = nodeIds[prng.below(nodeIds.length)] as number;
    return prng.below(2) === 0 ? anybody : cluster.leader(500).catch(() => anybody);
  }

  /** Returns those of the nodes that were free. */
  claim(nodeIds: readonly number[]): number[] {
    const free = nodeIds.filter((nodeId) => !this.claimed.has(nodeId));
    for (const nodeId of free) this.claimed.add(nodeId);
    return free;
  }

  release(nodeIds: readonly number[]): void {
    for (const nodeId of nodeIds) this.claimed.delete(nodeId);
  }

  /** Starts every node that does not run and that no fault has, when its end has been judged. */
  async revive(): Promise<void> {
    const { cluster, ends } = this;
    const down = this.claim(cluster.nodeIds.filter((id) => !cluster.runningIds.includes(id)));
    ends.judge();
    for (const nodeId of down) ends.onStart(nodeId);
    await Promise.all(down.map((nodeId) => cluster.restart(nodeId)));
    this.release(down);
  }

  /** The nodes stay down until revive(). */
  async kill(victims: readonly number[]): Promise<Undo> {
    const { cluster } = this;
    const leader = await cluster.leader(500).catch(() => 0);
    const running = victims.filter((nodeId) => cluster.runningIds.includes(nodeId));
    for (const nodeId of running) this.ends.onHarm(nodeId, 'kill');
    await Promise.all(running.map((nodeId) => cluster.kill(nodeId)));
    if (running.includes(leader)) this.users.deaths.note();
    return nothing;
  }

  /** Keeps a node from the others, by its links or by its death. */
  takeAway(victim: number): Undo | Promise<Undo> {
    const isCut = this.devices.cut !== null && this.prng.below(2) === 0;
    return isCut ? this.isolate(victim) : this.kill([victim]);
  }

  private async suspend(victim: number): Promise<Undo> {
    const { cluster } = this;
    const isRunning = (): boolean => cluster.runningIds.includes(victim);
    if (!isRunning()) return nothing;
    await cluster.stop(victim).catch((error: unknown) => {
      // It may have been ending just then: revive() asks why.
      if (isRunning()) throw error;
    });
    return () => isRunning() && cluster.cont(victim);
  }

  private cutFrames(victim: number): Undo {
    for (const { caller } of this.users.clients) caller.breakConnections();
    for (let i = 0; i < 20; i += 1) cutMidFrame(this.cluster.endpoint(victim));
    return nothing;
  }

  private isolate(victim: number): Undo {
    return this.cutLinks(linksBetween([victim], this.others(victim)));
  }

  private cutOneWay(victim: number): Undo {
    const isOutward = this.prng.below(2) === 0;
    const others = this.others(victim).filter(() => this.prng.below(3) > 0);
    return this.cutLinks(others.map((other) => (isOutward ? [victim, other] : [other, victim])));
  }

  /** Two halves that hear each other only through the victim. */
  private bridge(victim: number): Undo {
    const others = this.others(victim);
    const half = others.length / 2;
    return this.cutLinks(linksBetween(others.slice(0, half), others.slice(half)));
  }

  private cutLinks(links: readonly Link[]): Undo {
    const restorers = links.map(([from, to]) => this.devices.cut?.(from, to));
    return () => {
      for (const restore of restorers) restore?.();
    };
  }

  /** `harm` is what may end the node. */
  private diskFault(name: string, harm: Harm | null, begin: (shim: Shim) => void): Fault {
    const inject = (victim: number): Undo => {
      const shim = this.devices.shims.get(victim) as Shim;
      begin(shim);
      if (harm !== null) this.ends.onHarm(victim, harm);
      return () => shim.pass();
    };
    return { name, claims: theVictim, inject };
  }

  /** Half of the times only until the node is low: then it gives its ballast back, and goes on. */
  private async fillDisk({ nodeId, disk }: NonNullable<Devices['smallDisk']>): Promise<Undo> {
    const isFull = this.prng.below(2) === 0;
    if (isFull) this.ends.onHarm(nodeId, 'full');
    disk.fill(isFull ? undefined : LOG_FREE_BYTES_LOW - 1);
    for (let look = 0; isFull && look < FILL_LOOKS; look += 1) {
      if (!this.cluster.runningIds.includes(nodeId)) break;
      await pause(FILL_LOOK_MS);
      disk.fill();
    }
    return () => disk.empty();
  }

  private others(victim: number): number[] {
    return this.cluster.nodeIds.filter((nodeId) => nodeId !== victim);
  }
}

/** Both directions. */
function linksBetween(left: readonly number[], right: readonly number[]): Link[] {
  const there = left.flatMap((from) => right.map((to): Link => [from, to]));
  return [...there, ...there.map(([from, to]): Link => [to, from])];
}
