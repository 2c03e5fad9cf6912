/**
 * The machines of a chaos run: a network namespace for each node, a shim under its disk, and one
 * small disk. What this machine does not permit is reported and left out.
 */
import { Cluster, type ClusterOptions } from '../cluster/harness/cluster.js';
import { Sharded } from '../cluster/shards/sharded.js';
import { hasShim, Shim } from '../shim/fsync-shim.js';
import { LOG_LIFE_WORDS } from './log-life.js';
import { Namespaces } from './namespaces.js';
import { SmallDisk } from './small-disk.js';

/** Longer than any run: no request id is forgotten while somebody asks by it. */
export const RETENTION_MS = 6 * 3_600_000;
/** The names of the shards, by their numbers. */
export const SHARD_NAMES = ['main', 's1'] as const;
const NODES = 5;
const SHARD_NODES = 3;
/** So much that the audit stream goes back to its beginning, however long the run. */
const HISTORY_MIB = 8_192;
const SETTINGS = { leaseTtlMsLeast: 100, resultRetentionMs: RETENTION_MS };

export interface SitePlan {
  readonly say: (line: string) => void;
  /** Compiled program of the nodes, by default the product's. */
  readonly nodeProgram?: string;
  /** True: nodes compact all the time, hand leadership over, and are replaced (log-life.ts). */
  readonly hasLogLife?: boolean;
  /** True: two shards of three nodes, with TLS and authentication, between which names move. */
  readonly hasShards?: boolean;
  /** True: a fault that this machine does not permit is an error, and is not skipped. */
  readonly needsEveryFault?: boolean;
}

/** What can be made to fail in one cluster. */
export interface Devices {
  /** Cuts the link between two of its nodes one way, and returns what restores it. */
  readonly cut: ((from: number, to: number) => () => void) | null;
  readonly shims: Map<number, Shim>;
  /** The node that has the small disk, and the disk. */
  smallDisk: { readonly nodeId: number; readonly disk: SmallDisk } | null;
}

export class Site {
  /** By shard number. A run without shards has one of each. */
  readonly clusters: Cluster[] = [];
  readonly devices: Devices[] = [];
  sharded: Sharded | null = null;
  private readonly namespaces: Namespaces | null;
  private readonly nodes: number;
  private closing: Promise<void> | null = null;
  private readonly closers: (() => Promise<void>)[] = [];

  constructor(private readonly plan: SitePlan) {
    this.nodes = plan.hasShards ? SHARD_NODES : NODES;
    const hosts = this.nodes * (plan.hasShards ? SHARD_NAMES.length : 1);
    const opened = Namespaces.open(Array.from({ length: hosts }, (_, at) => at + 1));
    this.namespaces = typeof opened === 'string' ? null : opened;
    if (typeof opened === 'string') this.skip(`cut links, which need root and ip: ${opened}`);
  }

  async start(): Promise<void> {
    if (!hasShim()) this.skip('held and failing disks, there is no C compiler');
    if (!this.plan.hasShards) {
      const cluster = await Cluster.start(this.optionsOf(0));
      this.closers.push(() => cluster.close());
      this.clusters.push(cluster);
      return;
    }
    const test = { teardown: this.closers.push.bind(this.closers), passing: () => true };
    const secured = { test, tls: 'required', auth: true } as const;
    // With `test`, the harness would otherwise keep the leader in office, and save the ballast.
    const real = { hasSteadyLeader: false, hasBallast: true, hasSourceMaps: true };
    this.sharded = await Sharded.start({ ...this.optionsOf(0), ...secured, ...real }, 1);
    await this.sharded.add(SHARD_NAMES[1], this.optionsOf(1));
    this.clusters.push(...this.sharded.clusters.values());
  }

  close(): Promise<void> {
    this.closing ??= this.closeAll();
    return this.closing;
  }

  private async closeAll(): Promise<void> {
    // A mount point cannot be removed with the nodes' directories.
    for (const { smallDisk } of this.devices) smallDisk?.disk.unmount();
    for (const close of this.closers) await close();
    this.namespaces?.close();
  }

  private skip(what: string): void {
    if (this.plan.needsEveryFault)
      throw new Error(`it needs every kind of fault, but lacks ${what}`);
    this.plan.say(`SKIPPED: ${what}`);
  }

  private optionsOf(shard: number): ClusterOptions {
    const { namespaces, nodes } = this;
    const { nodeProgram, hasLogLife, hasShards } = this.plan;
    const hostOf = (nodeId: number): number => shard * nodes + nodeId;
    const devices: Devices = {
      cut: namespaces && ((from, to) => namespaces.cut(hostOf(from), hostOf(to))),
      shims: new Map(),
      smallDisk: null,
    };
    this.devices.push(devices);
    return {
      nodes,
      settings: SETTINGS,
      logLevel: hasLogLife ? 'info' : 'warn',
      nodeEnvironment: (nodeId) => devices.shims.get(nodeId)?.environment ?? {},
      nodeArguments: () => [
        '--history-mib',
        String(HISTORY_MIB),
        ...(hasLogLife || hasShards ? LOG_LIFE_WORDS : []),
      ],
      prepareDirectory: (nodeId, directory) => this.prepare(devices, nodeId, directory),
      ...(nodeProgram === undefined ? {} : { nodeProgram: () => nodeProgram }),
      ...(namespaces && {
        nodeHost: (nodeId: number) => namespaces.host(hostOf(nodeId)),
        nodePrefix: (nodeId: number) => namespaces.prefix(hostOf(nodeId)),
      }),
    };
  }

  private prepare(devices: Devices, nodeId: number, directory: string): void {
    if (nodeId === this.nodes) {
      const disk = SmallDisk.mount(directory);
      if (typeof disk !== 'string') devices.smallDisk = { nodeId, disk };
      else this.skip(`full disk, not permitted here: ${disk}`);
    }
    if (hasShim()) devices.shims.set(nodeId, new Shim(directory));
  }
}
