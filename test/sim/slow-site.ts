/**
 * The last phase of a run's liveness check: the healed cluster moves to slow disks or long round
 * trips, where it must replace a dead leader and then commit and read on every node.
 */
import { CommandKind } from '../../src/schema/commands.js';
import { SimClient } from './sim-client.js';
import type { SimCluster, SimNode } from './sim-cluster.js';

const MS = 1_000;
const SECOND_US = 1_000_000;
const ELECTS_US_MAX = 60 * SECOND_US;
const READS_US_MAX = 10 * SECOND_US;

export interface Site {
  readonly name: string;
  /** The time of one commit, by node id, least and most µs. */
  readonly commitUs: (nodeId: number) => readonly [number, number];
  /** One-way delay between nodes. */
  readonly delayUs: readonly [number, number];
}

const FAST_DISK = [100, 500] as const;
const NEAR = [50, 200] as const;

/** Every disk takes about `commitMs`, and every round trip about `roundTripMs`. */
export function evenSite(commitMs: number, roundTripMs: number): Site {
  const about = (us: number) => [us, Math.round(us * 1.05)] as const;
  return {
    name: `${commitMs} ms commits and ${roundTripMs} ms round trips`,
    commitUs: () => (commitMs === 0 ? FAST_DISK : about(commitMs * MS)),
    delayUs: roundTripMs === 0 ? NEAR : about((roundTripMs * MS) / 2),
  };
}

export const SITES: readonly Site[] = [
  evenSite(300, 0),
  evenSite(0, 100),
  evenSite(300, 100),
  evenSite(0, 400),
  evenSite(1_000, 0),
  {
    name: 'every second disk with 500 ms commits',
    commitUs: (nodeId) => (nodeId % 2 === 0 ? [500 * MS, 600 * MS] : FAST_DISK),
    delayUs: NEAR,
  },
];

export function moveTo(cluster: SimCluster, site: Site): void {
  cluster.network.delayUs = site.delayUs;
  for (const { disk, nodeId } of cluster.nodes) {
    disk.fsyncUs = site.commitUs(nodeId);
    disk.silenceUsMax = 20 * SECOND_US;
  }
}

/** Kills the leader. Returns the µs until another node serves, or null if none does in time. */
export function failOver(cluster: SimCluster, leader: SimNode): number | null {
  const { world, members } = cluster;
  const sinceUs = world.nowUs;
  cluster.crash(leader, false);
  if (!members.standsWithout([leader])) cluster.start(leader);
  const isServed = world.run(sinceUs + ELECTS_US_MAX, () => cluster.serving() !== undefined);
  return isServed ? world.nowUs - sinceUs : null;
}

/** The running members that leave a linearizable read unanswered or without a read point. */
export function nodesThatDoNotRead(cluster: SimCluster): number[] {
  const { world } = cluster;
  const pointsOf = ({ replica }: SimNode): number => replica?.summary().counters['reads'] ?? 0;
  const nodes = cluster.sound.filter(({ replica }) => replica !== null);
  const before = nodes.map(pointsOf);
  for (const node of nodes) {
    const client = new SimClient(cluster, 1_000 + node.nodeId);
    client.isNode = true;
    client.connect(node);
    client.send([CommandKind.Get, 'any'], READS_US_MAX / MS);
  }
  const waiting = () => nodes.filter((node, at) => pointsOf(node) === before[at]);
  world.run(world.nowUs + READS_US_MAX, () => waiting().length === 0);
  return waiting().map(({ nodeId }) => nodeId);
}

/** Runs the phase and returns its problems. */
export function checkSite(cluster: SimCluster, site: Site): string[] {
  const leader = cluster.serving();
  if (leader === undefined) return ['liveness: a quiet cluster has lost its leader'];
  moveTo(cluster, site);
  if (failOver(cluster, leader) === null) return [`liveness: no leader in 60 s with ${site.name}`];
  if (cluster.nodes.some(({ replica }) => replica?.access.isAuthEnabled)) return [];
  const silent = nodesThatDoNotRead(cluster);
  return silent.map((nodeId) => `liveness: node ${nodeId} answers no read with ${site.name}`);
}
