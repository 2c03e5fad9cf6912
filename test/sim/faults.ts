/**
 * Injects faults into nodes, disks and links at random times, and reverts them later. A majority of
 * disks always stays intact, and a node with a damaged disk must refuse to start.
 */
import type { Stall } from './checkers/lease-bounds.js';
import type { StoredEnvironment } from './devices/media.js';
import type { LedgerEntry } from './ledger.js';
import type { Plan } from './plan.js';
import type { SimCluster, SimNode } from './sim-cluster.js';
import type { World } from './world.js';

/** Nodes that fail together: 2-2-1. */
const ZONES: readonly (readonly number[])[] = [[1, 2], [3, 4], [5]];
/** Probability of a fault at each step of a snapshot job, in seeds that target snapshots. */
const SNAPSHOT_FAULT_RATES: Readonly<Record<string, number>> = {
  compact: 0.02,
  directory: 0.15,
  drop: 0.1,
  fetch: 0.3,
  installed: 0.7,
};

/** Share of a snapshot's steps of which a sync fails, and of its syncs that may succeed before. */
const FAILED_SYNC_SHARE = 0.02;
const FILE_SYNCS_MAX = 6;
/** Share of starts that are killed before they are done, in a seed that hunts for snapshots. */
const KILLED_START_SHARE = 0.1;
const START_STEPS_MAX = 8;

/** In a seed that hunts for stale tails: µs between two, and how long one is waited for. */
const TAIL_GAP_US = [400_000, 900_000] as const;
const TAIL_US_MAX = 700_000;
/** µs between two draws of the disks that are low, and what the others have, MiB. */
const FILL_GAP_US = [100_000, 900_000] as const;
const ROOMY_MIB = 1_000;
/** Share of changes of members whose leader is cut off with them. */
const CUT_CHANGE_SHARE = 0.25;

type Undo = () => void;

interface Fault {
  readonly name: string;
  readonly weight: number;
  /** Injects the fault into `victim`. Returns its undo function, or null if it does not apply. */
  readonly inject: (faults: Faults, victim: SimNode) => Undo | null;
}

const FAULTS: readonly Fault[] = [
  { name: 'crash', weight: 14, inject: (faults, victim) => faults.crash([victim]) },
  { name: 'long outage', weight: 8, inject: (faults, victim) => faults.longOutage(victim) },
  { name: 'crash of several', weight: 8, inject: (faults) => faults.crash(faults.some(0.6)) },
  { name: 'pause', weight: 12, inject: (faults, victim) => faults.pause(victim) },
  { name: 'isolation', weight: 10, inject: (faults, victim) => faults.isolate([victim]) },
  { name: 'stale tail', weight: 10, inject: (faults) => faults.staleTail() },
  { name: 'bridge', weight: 6, inject: (faults, victim) => faults.bridge(victim) },
  { name: 'one-way cuts', weight: 8, inject: (faults, victim) => faults.cutOneWay(victim) },
  {
    name: 'zone cut off',
    weight: 5,
    inject: (faults, victim) => faults.isolate(zoneOf(faults, victim)),
  },
  {
    name: 'zone lost',
    weight: 5,
    inject: (faults, victim) => faults.crash(zoneOf(faults, victim)),
  },
  { name: 'silent disk', weight: 8, inject: (faults, victim) => faults.hold(victim) },
  { name: 'slow disk', weight: 5, inject: (faults, victim) => faults.slow(victim) },
  {
    name: 'write rejected',
    weight: 6,
    inject: (faults, victim) => faults.reject(victim, 'rejects'),
  },
  {
    name: 'snapshot sync rejected',
    weight: 8,
    inject: (faults, victim) => faults.rejectFile(victim),
  },
  {
    name: 'write rejected, and there',
    weight: 6,
    inject: (faults, victim) => faults.reject(victim, 'rejects but stays'),
  },
  { name: 'damaged disk', weight: 4, inject: (faults, victim) => faults.damage(victim) },
  {
    name: 'damaged snapshot',
    weight: 4,
    inject: (faults, victim) => faults.damageSnapshot(victim),
  },
  { name: 'damaged snapshot served', weight: 4, inject: (faults) => faults.rot() },
  { name: 'wiped disk', weight: 1, inject: (faults, victim) => faults.wipe(victim) },
  { name: 'hunt for leaders', weight: 9, inject: (faults) => faults.hunt() },
  { name: 'orderly stop', weight: 3, inject: (faults, victim) => faults.shutDown(victim) },
];

const WEIGHT = FAULTS.reduce((sum, { weight }) => sum + weight, 0);

function zoneOf({ cluster }: Faults, victim: SimNode): SimNode[] {
  const zone = ZONES.find((ids) => ids.includes(victim.nodeId)) ?? [victim.nodeId];
  return zone.map((nodeId) => cluster.node(nodeId));
}

export class Faults {
  count = 0;
  readonly counts = new Map<string, number>();
  readonly stalls: Stall[] = [];
  readonly problems: string[] = [];
  /** True from start() until stop(). */
  isOn = false;
  private huntsOn = 0;

  constructor(
    readonly world: World,
    readonly cluster: SimCluster,
    private readonly plan: Plan,
  ) {}

  start(): void {
    this.isOn = true;
    const { network, nodes, ledger } = this.cluster;
    network.onVote = (nodeId) => this.onVote(nodeId);
    this.cluster.onSnapshotStep = (node, kind) => this.onSnapshotStep(node, kind);
    ledger.onFirst = (nodeId, entry) => this.onFirst(nodeId, entry);
    this.cluster.members.onChange = (node) => this.onChange(node);
    if (this.plan.huntsTails) this.huntTails();
    if (this.plan.fillsDisks) this.fillDisks();
    network.loss = this.plan.loss;
    network.duplication = this.plan.duplication;
    network.damage = this.plan.damage;
    network.delayUs = this.plan.delayUs;
    for (const { disk } of nodes) {
      disk.fsyncUs = this.plan.fsyncUs;
      disk.silenceUsMax = 1_500_000;
    }
    if (this.plan.huntsLeaders) this.hunt();
    this.next();
  }

  /** Reverts all reversible faults: every node with an intact disk runs and is connected. */
  stop(): void {
    this.isOn = false;
    const { network, nodes } = this.cluster;
    network.heal();
    network.delayUs = [50, 200];
    for (const node of nodes) {
      this.resume(node);
      node.disk.isHeld = false;
      node.isRotten = false;
      if (this.plan.fillsDisks) node.freeMib = ROOMY_MIB;
      node.disk.fsyncUs = [100, 500];
      node.disk.media.clearFaults();
      this.restart(node);
    }
  }

  /** Counts a fault for the report of a run. */
  tally(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }

  /** A node that one of the others says is up again, unless its disk is damaged. */
  restart(node: SimNode): void {
    if (node.isDamaged && node.replica === null) return;
    const { world, cluster } = this;
    const isKilled = this.isOn && this.plan.huntsSnapshots && world.chance(KILLED_START_SHARE);
    const { media } = node.disk;
    if (isKilled) media.stepsLeft = world.between(0, START_STEPS_MAX);
    cluster.start(node);
    media.stepsLeft = Number.POSITIVE_INFINITY;
    if (!isKilled || node.replica !== null) return;
    // Crash during the cleanup of what the previous process left.
    if (world.chance(0.5)) media.losePower(world.prng);
    world.after(world.between(100, 30_000), () => {
      if (this.isOn) this.restart(node);
    });
  }

  crash(victims: readonly SimNode[]): Undo {
    for (const node of victims) this.cluster.crash(node);
    return () => {
      for (const node of victims) this.restart(node);
    };
  }

  /** So long that the log of the others has gone on without it: it needs a snapshot. */
  longOutage(victim: SimNode): Undo {
    const { world, cluster } = this;
    cluster.crash(victim);
    world.after(world.between(1_500_000, 3_000_000), () => {
      if (this.isOn) this.restart(victim);
    });
    return () => undefined;
  }

  some(share: number): SimNode[] {
    return this.cluster.nodes.filter(() => this.world.chance(share));
  }

  pause(victim: SimNode): Undo {
    const fromUs = this.world.nowUs;
    if (this.stalls.length % 2 === 0) this.cluster.pause(victim);
    else this.cluster.keepBusy(victim);
    // Known from the start, so that a run that ends meanwhile knows it too.
    this.stalls.push({ nodeId: victim.nodeId, fromUs, untilUs: Number.POSITIVE_INFINITY });
    return () => this.resume(victim);
  }

  private resume(node: SimNode): void {
    this.cluster.resume(node);
    for (const stall of this.stalls) {
      const isOpen = stall.nodeId === node.nodeId && !Number.isFinite(stall.untilUs);
      if (isOpen) stall.untilUs = this.world.nowUs;
    }
  }

  isolate(victims: readonly SimNode[]): Undo {
    for (const inside of victims) {
      for (const outside of this.cluster.nodes) {
        if (!victims.includes(outside)) this.cutBoth(inside, outside);
      }
    }
    return () => this.healLinks();
  }

  /**
   * A leader is cut off, and comes back as soon as the others have dropped the log where its own
   * tail begins, while their snapshot still lies within that tail.
   */
  staleTail(leader = this.cluster.serving()): Undo | null {
    const { world, cluster } = this;
    if (leader === undefined) return null;
    const undo = this.isolate([leader]);
    cluster.members.onTail();
    const { life } = leader;
    let isOver = false;
    const look = (): void => {
      if (isOver || !this.isOn || leader.life !== life) return;
      const own = leader.parts?.raft;
      const isReady = cluster.nodes.some((node) => {
        const raft = node === leader || node.replica === null ? undefined : node.parts?.raft;
        if (own === undefined || raft === undefined) return false;
        const snapshot = node.snapshotSender?.index ?? 0;
        return raft.baseIndex > own.commitIndex && snapshot <= own.lastIndex;
      });
      if (isReady) this.healLinks();
      else world.after(500, look);
    };
    look();
    return () => {
      isOver = true;
      undo();
    };
  }

  /** Randomly marks each disk as low on space or not, until the next draw. */
  private fillDisks(): void {
    const { world, cluster } = this;
    const share = world.prng.nextDouble();
    for (const node of cluster.nodes) node.freeMib = world.chance(share) ? 1 : ROOMY_MIB;
    this.tally('disks filled');
    world.after(world.between(...FILL_GAP_US), () => this.isOn && this.fillDisks());
  }

  /** One stale tail after the other. */
  private huntTails(): void {
    const { world } = this;
    world.after(world.between(...TAIL_GAP_US), () => {
      if (!this.isOn) return;
      const undo = this.staleTail();
      if (undo !== null) world.after(TAIL_US_MAX, () => this.isOn && undo());
      this.huntTails();
    });
  }

  /** Cuts off a leader so that its membership change reaches only one or two disks. */
  private onChange(leader: SimNode): void {
    const { world, cluster } = this;
    if (!this.isOn || !world.chance(CUT_CHANGE_SHARE)) return;
    const { life } = leader;
    world.after(world.between(0, 300), () => {
      if (!this.isOn || leader.life !== life || leader.replica === null) return;
      cluster.onNote(`node ${leader.nodeId} is cut off with a change of members`);
      const undo = this.plan.huntsTails ? this.staleTail(leader) : this.isolate([leader]);
      world.after(world.between(200_000, 900_000), () => this.isOn && undo?.());
    });
  }

  /** Two halves that hear each other only through the victim. */
  bridge(victim: SimNode): Undo {
    const others = this.cluster.nodes.filter((node) => node !== victim);
    for (const a of others.slice(0, 2)) for (const b of others.slice(2)) this.cutBoth(a, b);
    return () => this.healLinks();
  }

  cutOneWay(victim: SimNode): Undo {
    const { network, nodes } = this.cluster;
    for (const { nodeId } of nodes) {
      if (this.world.chance(0.4)) network.cutLink(victim.nodeId, nodeId);
      if (this.world.chance(0.2)) network.cutLink(nodeId, victim.nodeId);
    }
    return () => this.healLinks();
  }

  hold(victim: SimNode): Undo {
    victim.disk.isHeld = true;
    return () => {
      victim.disk.isHeld = false;
      this.restart(victim); // if it ended meanwhile
    };
  }

  slow(victim: SimNode): Undo {
    // The slower kind makes a leader hand over.
    victim.disk.fsyncUs = this.count % 2 === 0 ? [5_000, 60_000] : [300_000, 1_200_000];
    return () => {
      victim.disk.fsyncUs = this.plan.fsyncUs;
    };
  }

  reject(victim: SimNode, how: 'rejects' | 'rejects but stays'): Undo {
    victim.disk.media.nextFault = how;
    return () => {
      victim.disk.media.clearFaults();
      this.restart(victim);
    };
  }

  /** Fails one of the next syncs of a snapshot file or directory; the node must then stop. */
  rejectFile(victim: SimNode): Undo {
    const { world } = this;
    const { media } = victim.disk;
    media.fileFault = world.chance(0.5) ? 'rejects' : 'rejects but stays';
    media.fileSyncsLeft = world.between(0, FILE_SYNCS_MAX);
    return () => {
      media.clearFaults();
      this.restart(victim);
    };
  }

  /**
   * Damage on a disk is found at the start; the node stays out until its disk is as it was. `harm`
   * does the damage and describes it, and `lastingShare` of it is never repaired.
   */
  damage(victim: SimNode, harm = () => this.harm(victim), lastingShare = 0.3): Undo | null {
    const { cluster, world } = this;
    if (!this.mayRuin(victim)) return null;
    cluster.crash(victim);
    const { disk, diskId } = victim;
    const backup = copyOf(disk.media.environments);
    const files = disk.media.files.backup();
    const what = harm();
    if (what === '') return () => this.restart(victim);
    cluster.onNote(`node ${victim.nodeId}: ${what}`);
    victim.isDamaged = true;
    disk.media.clearFaults();
    cluster.start(victim);
    if (disk.isCovered && victim.replica !== null) {
      victim.isDamaged = false;
      return () => undefined;
    }
    if (victim.refusal === '') {
      this.problems.push(`storage: node ${victim.nodeId} started with ${what}`);
    }
    const isForGood = world.chance(lastingShare);
    return () => {
      // It has another disk by now: an operator has replaced it.
      if (isForGood || victim.diskId !== diskId) return;
      cluster.crash(victim);
      disk.media.environments.clear();
      for (const [place, stored] of backup) disk.media.environments.set(place, stored);
      disk.media.files.restore(files);
      victim.isDamaged = false;
      cluster.start(victim);
    };
  }

  private harm({ disk }: SimNode): string {
    const { world } = this;
    return world.chance(0.5) ? disk.flipBit(world) : disk.damage(world);
  }

  /**
   * A bit of a snapshot is flipped while the node is down: it goes on from an older one or from its
   * log, or it refuses to start; then it stays out until its disk is as it was.
   */
  damageSnapshot(victim: SimNode): Undo | null {
    const { cluster, world } = this;
    if (!this.mayRuin(victim)) return null;
    const { disk, diskId } = victim;
    cluster.crash(victim);
    const files = disk.media.files.backup();
    const environments = copyOf(disk.media.environments);
    const index = disk.flipSnapshotBit(world);
    if (index === 0) return () => this.restart(victim);
    cluster.onNote(`node ${victim.nodeId}: a bit of its snapshot ${index} is flipped`);
    disk.media.clearFaults();
    victim.isDamaged = true;
    cluster.start(victim);
    const hasStarted = victim.replica !== null;
    if (hasStarted) victim.isDamaged = false;
    // Also if the digest then stops the start: the checksums let a node fall back instead.
    if (victim.chosenSnapshot === index) {
      this.problems.push(`storage: node ${victim.nodeId} chose the damaged snapshot ${index}`);
    }
    return () => {
      if (hasStarted || victim.diskId !== diskId) return;
      disk.media.environments.clear();
      for (const [place, stored] of environments) disk.media.environments.set(place, stored);
      disk.media.files.restore(files);
      victim.isDamaged = false;
      cluster.start(victim);
    };
  }

  /** Snapshot senders send altered data, which only the digest can detect. */
  rot(): Undo {
    const { nodes } = this.cluster;
    for (const node of nodes) node.isRotten = true;
    return () => {
      for (const node of nodes) node.isRotten = false;
    };
  }

  /** Injects a fault while a node makes or fetches a snapshot, and another soon after. */
  private onSnapshotStep(node: SimNode, kind: string): void {
    const { world, cluster } = this;
    if (!this.isOn || !this.plan.huntsSnapshots) return;
    if (kind !== 'installed' && world.chance(FAILED_SYNC_SHARE)) {
      const restart = this.rejectFile(node);
      world.after(world.between(20_000, 300_000), () => this.isOn && restart());
    }
    const share = this.plan.huntsTails && kind === 'installed' ? 1 : SNAPSHOT_FAULT_RATES[kind];
    if (!world.chance(share ?? 0)) return;
    const { life } = node;
    // A fetched chunk or a log reset soon becomes durable, so the fault must come quickly.
    const isQuick = kind === 'fetch' || (kind === 'installed' && world.chance(0.5));
    world.after(world.between(0, isQuick ? 100 : 3_000), () => {
      if (!this.isOn || node.life !== life || node.isRuined) return;
      cluster.onNote(`node ${node.nodeId} gets a fault while it handles a snapshot`);
      // Only a power loss discards data that is needed from now on but was never synced.
      if (kind === 'installed') cluster.crash(node, true);
      else cluster.crash(node);
      const restart = (): void => {
        if (this.isOn) this.restart(node);
      };
      world.after(world.between(100, 30_000), () => {
        restart();
        if (!this.isOn || !world.chance(0.5)) return;
        const again = node.life;
        world.after(world.between(0, 5_000), () => {
          if (!this.isOn || node.life !== again || node.isRuined) return;
          cluster.crash(node);
          world.after(world.between(100, 30_000), restart);
        });
      });
    });
  }

  /** The node comes back with an empty disk and its old id. */
  wipe(victim: SimNode): Undo | null {
    if (!this.mayRuin(victim)) return null;
    this.cluster.crash(victim);
    victim.disk.media.wipe();
    victim.isWiped = true;
    return () => this.restart(victim);
  }

  /**
   * Fails each new leader soon after its election, so that its entries reach only a few disks and
   * remain there under the next leader (Raft, Figure 8).
   */
  hunt(): Undo {
    const { world, cluster } = this;
    let isOver = false;
    const hitTerms = new Set<number>();
    const look = (): void => {
      if (isOver || !this.isOn) return;
      for (const node of cluster.nodes) {
        const term = node.ledTerm;
        if (term === 0 || hitTerms.has(term)) continue;
        hitTerms.add(term);
        world.after(world.between(0, world.chance(0.5) ? 3_000 : 30_000), () => {
          if (!isOver && this.isOn) this.strikeLeader(node, term);
        });
      }
      world.after(500, look);
    };
    look();
    this.huntsOn += 1;
    return () => {
      isOver = true;
      this.huntsOn -= 1;
      this.healLinks();
      for (const node of cluster.nodes) this.restart(node);
    };
  }

  /** During hunt(): restarts a voter after it has sent its vote, so that it may be asked again. */
  private onVote(nodeId: number): void {
    const { world, cluster } = this;
    if (!this.isOn || this.huntsOn === 0 || !world.chance(0.2)) return;
    const voter = cluster.node(nodeId);
    const { life } = voter;
    world.after(world.between(100, 5_000), () => {
      if (!this.isOn || voter.life !== life || voter.isRuined) return;
      cluster.crash(voter);
      world.after(world.between(100, 2_000), () => this.isOn && this.restart(voter));
    });
  }

  /**
   * During hunt(): fails a leader with entries of earlier terms right after its first commit, and
   * brings the other nodes back (Raft, Figure 8 (d) and (e)).
   */
  private onFirst(nodeId: number, entry: LedgerEntry): void {
    const { world, cluster } = this;
    if (!this.isOn || this.huntsOn === 0) return;
    const leader = cluster.node(nodeId);
    if (leader.ledTerm <= entry.term || !world.chance(0.5)) return;
    // Not from within: the node is applying.
    world.after(world.between(0, 200), () => {
      if (!this.isOn) return;
      cluster.crash(leader);
      this.healLinks();
      for (const node of cluster.nodes) if (node !== leader) this.restart(node);
      world.after(world.between(600_000, 1_500_000), () => this.isOn && this.restart(leader));
    });
  }

  private strikeLeader(leader: SimNode, term: number): void {
    const { world, cluster } = this;
    if (leader.ledTerm !== term) return;
    const { network, nodes } = cluster;
    if (world.chance(0.5)) {
      cluster.crash(leader);
      world.after(world.between(20_000, 900_000), () => this.isOn && this.restart(leader));
      return;
    }
    const confidant = nodes[world.prng.below(nodes.length)] as SimNode;
    for (const node of nodes) {
      if (node !== confidant) network.cutLink(leader.nodeId, node.nodeId);
    }
    world.after(world.between(100_000, 900_000), () => {
      for (const node of nodes) network.healLink(leader.nodeId, node.nodeId);
    });
  }

  shutDown(victim: SimNode): Undo {
    this.cluster.whenAwake(victim, () => victim.replica?.beginShutdown());
    return () => {
      this.cluster.crash(victim);
      this.restart(victim);
    };
  }

  /** A new cluster needs every member. If it loses one before that, it is created again. */
  private get hasBegun(): boolean {
    return this.cluster.nodes.some((node) => node.hasEverCommitted);
  }

  /** Its disk may be lost for good: the others are a majority, and stay one meanwhile. */
  private mayRuin(victim: SimNode): boolean {
    const { members } = this.cluster;
    if (victim.isRuined || victim.standing === null || members.isChanging) return false;
    return this.hasBegun && members.standsWithout([victim]);
  }

  private next(): void {
    this.world.after(this.world.between(...this.plan.faultGapUs), () => {
      if (!this.isOn) return;
      this.inject();
      this.next();
    });
  }

  private inject(): void {
    const { world, cluster } = this;
    const { nodes } = cluster;
    const serving = cluster.serving();
    const victim =
      world.chance(0.5) && serving !== undefined
        ? serving
        : (nodes[world.prng.below(nodes.length)] as SimNode);
    const lastsUs = world.between(20_000, 1_800_000);
    const fault = this.draw();
    const undo = fault.inject(this, victim);
    if (undo === null) return;
    this.count += 1;
    this.tally(fault.name);
    const whiles = `${Math.round(lastsUs / 1000)} ms`;
    cluster.onNote(`${fault.name} at node ${victim.nodeId} for ${whiles}`);
    world.after(lastsUs, () => {
      if (this.isOn) undo();
    });
  }

  private draw(): Fault {
    let roll = this.world.prng.below(WEIGHT);
    for (const fault of FAULTS) {
      roll -= fault.weight;
      if (roll < 0) return fault;
    }
    throw new Error('the weights do not add up');
  }

  private cutBoth(a: SimNode, b: SimNode): void {
    this.cluster.network.cutLink(a.nodeId, b.nodeId);
    this.cluster.network.cutLink(b.nodeId, a.nodeId);
  }

  private healLinks(): void {
    this.cluster.network.healLinks();
  }
}

function copyOf(stored: ReadonlyMap<string, StoredEnvironment>): Map<string, StoredEnvironment> {
  const copy = new Map<string, StoredEnvironment>();
  for (const [place, { values, missingBytes }] of stored) {
    copy.set(place, { values: new Map(values), missingBytes });
  }
  return copy;
}
