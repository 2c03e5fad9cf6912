/** One cluster that is, was or may become a shard. A restore makes a new one. */
import { hexOf, wordsOf } from '../../../src/collections/bytes.js';
import { LockMachine } from '../../../src/core/locks/lock-machine.js';
import { MachineState } from '../../../src/core/locks/machine-state.js';
import type { ShardLinkPort } from '../../../src/replica/ports.js';
import type { Settings } from '../../../src/schema/settings.js';
import { drawClockRate, pick } from '../client/plan.js';
import type { LedgerEntry } from '../ledger.js';
import { YEAR_MS } from '../sim-clocks.js';
import { SimCluster, type SimNode } from '../sim-cluster.js';
import type { World } from '../world.js';

/** Makes the first state of a cluster, from the words of its id. */
export type Origin = (digestKey: Uint32Array) => LockMachine;

/** A cluster that has granted nothing, with its own time and counter. */
export function unusedOrigin(settings: Settings, now: number, revision: number): Origin {
  return (digestKey) => {
    const hashSeeds = new Uint32Array(2);
    const state = new MachineState({ ...settings }, digestKey, hashSeeds);
    Object.assign(state, { appliedIndex: 1, now, revision });
    return new LockMachine(settings, digestKey, hashSeeds, state);
  };
}

export class Site {
  readonly cluster: SimCluster;
  readonly clusterId: string;
  readonly addresses: readonly string[];
  /** That of the node which was the first to apply the newest entry. */
  machine: LockMachine;
  /** The end of its grace period in cluster time, 0 without one. */
  grantsFromMs = 0;
  /** Its nodes have stopped for good. */
  isLost = false;
  /** Its nodes stay down until a script starts them. */
  isStopped = false;
  /** Until this true time, no client reaches it. */
  cutUntilUs = 0;
  /** Until this true time, it neither reaches another shard nor is reached by one. */
  isolatedUntilUs = 0;
  onEntry: (entry: LedgerEntry) => void = () => undefined;

  constructor(
    world: World,
    readonly name: string,
    readonly host: string,
    nodes: number,
    origin: Origin,
    linksOf: (site: Site, node: SimNode) => ShardLinkPort,
  ) {
    const clusterId = Uint8Array.from({ length: 16 }, () => world.prng.below(256));
    this.clusterId = hexOf(clusterId);
    this.machine = origin(wordsOf(clusterId));
    this.cluster = new SimCluster(world, {
      nodes,
      host,
      clusterId,
      origin: this.machine,
      settings: this.machine.settings,
      compaction: { entries: pick(world, [60, 150, 1e6]), logBytes: 1 << 24, tailEntries: 4 },
      shardLinks: (node) => linksOf(this, node),
      // One wrong clock among three must not move the counter.
      clockErrorsMs: nodes === 3 ? [((clusterId[0] as number) % 3) * YEAR_MS - YEAR_MS] : [],
      chunkBytes: 10_000,
      applyStepsMax: world.chance(0.15) ? 1 : Number.POSITIVE_INFINITY,
    });
    this.addresses = this.cluster.nodes.map(({ nodeId }) => `${host}:${nodeId}`);
    for (const node of this.cluster.nodes) node.clockRate = drawClockRate(world);
    this.cluster.ledger.onFirst = (nodeId, entry) => {
      this.machine = this.cluster.node(nodeId).parts?.machine as LockMachine;
      this.grantsFromMs ||= this.machine.grantsFrom;
      this.onEntry(entry);
    };
  }

  get isBetweenEntries(): boolean {
    return this.machine.appliedIndex === this.cluster.ledger.entries.length;
  }
}
