/**
 * The cluster under load: nodes started in a scratch directory, or an existing cluster. The
 * nodes have the same durability as under `npm start`.
 */
import { NodeCall } from '../../src/ops/cluster/node-call.js';
import { findLeader, type NodeStatus, readStatus } from '../../src/ops/cluster/node-status.js';
import { parseEndpoint } from '../../src/ops/terminal/flag-values.js';
import type { NodeReport } from '../../src/replica/read/node-report.js';
import { CommandKind } from '../../src/schema/commands.js';
import type { Settings } from '../../src/schema/settings.js';
import { type Endpoint, formatEndpoint } from '../../src/wire/client/transport.js';
import type { Namespaces } from '../../test/chaos/namespaces.js';
import { Cluster } from '../../test/cluster/harness/cluster.js';
import type { Leader } from '../loads/fleet.js';
import { WarmUps } from '../rounds/warm-ups.js';
import { LeaderWatch } from './leader-watch.js';
import { NO_SECURITY, Secured, type Security } from './secured.js';
import { slowDiskEnvironment } from './slow-disk.js';

export const DURABILITY = 'fdatasync of every entry on a majority before it is acknowledged';
/** What compaction drops from the log stays in the history, to be counted after the run. */
const WHOLE_HISTORY = ['--history-mib', '1000000'];
const STATUS_MS_MAX = 5_000;
const SETTLE_MS_MAX = 120_000;

export interface LeaderPlace extends Leader {
  readonly nodeId: number;
  /** From when it was found. */
  readonly status: NodeStatus;
}

function endpointOf(text: string): Endpoint {
  return parseEndpoint('--endpoints', text);
}

/** A status with its own arrival time, since the nodes answer at different times. */
export interface HeardStatus extends NodeStatus {
  readonly heardAtMs: number;
}

/** How nodes are started. What is null or absent has their default. */
export interface NodeChoices {
  readonly nodes: number;
  readonly security?: Security;
  /** Entries between two snapshots. */
  readonly snapshotEntries: number | null;
  readonly httpEngine: string | null;
  readonly ioThreads: number | null;
  readonly flushDelayMs?: number | null;
  readonly settings: Partial<Settings>;
  /** The `holdfast` command of another build. */
  readonly program: string | null;
  /** Where the nodes run, if not on loopback. */
  readonly namespaces?: Namespaces;
  readonly environment?: Readonly<Record<string, string>>;
}

export class Target {
  readonly watch: LeaderWatch = new LeaderWatch(this);
  private isNew = true;

  private constructor(
    /** Null for a cluster that somebody else runs. */
    readonly cluster: Cluster | null,
    readonly endpoints: readonly Endpoint[],
    private readonly warmUps: WarmUps,
    readonly secured = new Secured(NO_SECURITY),
  ) {}

  /** Starts nodes of our own. */
  static async start(choices: NodeChoices, warmUps: WarmUps): Promise<Target> {
    const { nodes, security = NO_SECURITY, settings, program, namespaces } = choices;
    const flag = (name: string, value: string | number | null): string[] =>
      value === null ? [] : [name, String(value)];
    const secured = new Secured(security);
    const nodeArguments = (): string[] => [
      ...WHOLE_HISTORY,
      ...flag('--snapshot-entries', choices.snapshotEntries),
      ...flag('--http-engine', choices.httpEngine),
      ...flag('--io-threads', choices.ioThreads),
      ...secured.nodeArguments,
    ];
    const slowDisk = choices.flushDelayMs ? slowDiskEnvironment(choices.flushDelayMs) : {};
    const cluster = await Cluster.start({
      ...secured.clusterOptions,
      nodes,
      settings,
      // This level has a line for each change of a role and each snapshot, and none for a request.
      logLevel: 'info',
      nodeArguments,
      hasSourceMaps: false,
      nodeEnvironment: () => ({ ...slowDisk, ...choices.environment }),
      ...(namespaces && {
        nodeHost: (nodeId: number) => namespaces.host(nodeId),
        nodePrefix: (nodeId: number) => namespaces.prefix(nodeId),
      }),
      ...(program === null ? {} : { nodeProgram: () => program }),
    });
    await secured.enableAuth(cluster).catch(async (error: unknown) => {
      await cluster.close();
      throw error;
    });
    return new Target(cluster, cluster.endpoints.map(endpointOf), warmUps, secured);
  }

  /** @param list host:port,… of the client ports */
  static at(list: string, warmUps = new WarmUps(null)): Target {
    return new Target(null, list.split(',').map(endpointOf), warmUps);
  }

  /** Notes a warm-up for the report, and returns how long it lasts, in ms. */
  beginWarmUp(label: string, usualMs: number): number {
    const ms = this.warmUps.begin(label, usualMs, this.isNew);
    this.isNew = false;
    return ms;
  }

  /** Empty for a cluster that somebody else runs. */
  get httpEndpoints(): Endpoint[] {
    const { cluster } = this;
    return cluster?.nodeIds.map((id) => endpointOf(new URL(cluster.httpUrl(id)).host)) ?? [];
  }

  /** The HTTP addresses, with the leader's first. */
  async urls(): Promise<string[]> {
    const all = this.httpEndpoints.map((endpoint) => `http://${formatEndpoint(endpoint)}`);
    const leaderAt = (await this.leader()).nodeId - 1;
    return [...all.slice(leaderAt), ...all.slice(0, leaderAt)];
  }

  get nodes(): number {
    return this.endpoints.length;
  }

  /** Asks every node; those that do not answer are left out. */
  async statuses(): Promise<HeardStatus[]> {
    const asked = this.endpoints.map(async (endpoint) => {
      const status = await this.statusOf(endpoint);
      return { ...status, heardAtMs: performance.now() };
    });
    const found: HeardStatus[] = [];
    for (const answer of await Promise.allSettled(asked)) {
      if (answer.status === 'fulfilled') found.push(answer.value);
    }
    return found;
  }

  /** Asks every node for its report, which unlike a status costs it no digest. */
  reports(): Promise<NodeReport[]> {
    const credentials = this.cluster?.credentials;
    const asked = this.endpoints.map(async (endpoint) => {
      const call = await NodeCall.open(endpoint, STATUS_MS_MAX, { credentials });
      const reply = await call.request([CommandKind.NodeReport]).finally(() => call.close());
      return reply.fields[0] as NodeReport;
    });
    return Promise.all(asked);
  }

  /** Waits for a leader that serves, and says where it is. */
  async leader(): Promise<LeaderPlace> {
    const untilMs = performance.now() + SETTLE_MS_MAX;
    for (;;) {
      const nodeId = await findLeader(this.endpoints, this.cluster?.credentials);
      if (nodeId !== null) return this.placeOf(nodeId);
      if (performance.now() > untilMs) throw new Error('no node leads');
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }

  /** Statuses of the nodes that answer, once all have applied the same index, or the last ones. */
  async settled(): Promise<NodeStatus[]> {
    const untilMs = performance.now() + SETTLE_MS_MAX;
    for (;;) {
      const found = await this.statuses();
      const first = found[0];
      const isSame = found.every((status) => status.appliedIndex === first?.appliedIndex);
      if ((first !== undefined && isSame) || performance.now() > untilMs) return found;
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }

  async close(): Promise<void> {
    await this.cluster?.close();
  }

  private statusOf(endpoint: Endpoint): Promise<NodeStatus> {
    return readStatus(endpoint, STATUS_MS_MAX, undefined, this.cluster?.credentials);
  }

  private async placeOf(nodeId: number): Promise<LeaderPlace> {
    for (const endpoint of this.endpoints) {
      const status = await this.statusOf(endpoint).catch(() => null);
      if (status?.nodeId !== nodeId) continue;
      const onLost = (why: string): void => this.watch.onLost(status, why);
      return { nodeId, status, ...endpoint, credentials: this.secured.credentials, onLost };
    }
    throw new Error(`node ${nodeId} led and is not reached`);
  }
}
