/** The interface of a drill and of the environment that it runs in. */
import type { Client } from '../../client/index.js';
import type { ClusterReporter } from '../../guards/index.js';
import type { Endpoint } from '../../wire/client/transport.js';
import type { Actor, ActorPlan } from './actor.js';
import type { ClusterPlan, DrillCluster } from './drill-cluster.js';
import type { Ledger } from './ledger.js';
import type { DrillName } from './names.js';
import type { Resource } from './resource.js';
import type { SmallDisk } from './small-disk.js';
import type { SteadyLoad } from './steady-load.js';
import type { Timeline } from './timeline.js';

/** The environment that a scenario runs in. */
export interface Stage {
  readonly endpoints: readonly Endpoint[];
  readonly client: Client;
  readonly timeline: Timeline;
  readonly ledger: Ledger;
  readonly resource: Resource;
  readonly load: SteadyLoad;
  /** The drill's main lock, and the prefix of all locks that it may take. */
  readonly lock: string;
  readonly prefix: string;
  /** The request id of its first acquire. */
  readonly operationId: string;
  /**
   * Reports refused writes to the cluster, as an application's guard would. Null in the canary,
   * whose deliberate stale write would otherwise raise an alert every minute.
   */
  readonly reporter: ClusterReporter | null;
  /** False if a test has removed the drill's safeguard. The checks must then fail. */
  readonly isProtected: boolean;
  /** Starts a process that acquires the lock. It is killed when the drill ends. */
  startActor(plan: Pick<ActorPlan, 'ttlMs'> & Partial<ActorPlan>): Promise<Actor>;
}

/** What a drill sets up before its nodes start. */
export interface DrillSetup {
  readonly cluster: ClusterPlan;
  /** Unmounted when the drill ends. */
  readonly disk: SmallDisk | null;
}

export interface Drill {
  /** The name on the command line. */
  readonly name: DrillName;
  readonly title: string;
  /** The safeguard that the drill relies on, which a test can remove. */
  readonly protection: string;
  /** Prepares the nodes' setup in `directory`. Throws CliError DRILL_NOT_PERMITTED. */
  build?(directory: string, isProtected: boolean): DrillSetup;
  /** Runs the scenario and undoes its faults. It records its checks in the timeline. */
  play(stage: Stage, cluster: DrillCluster, disk: SmallDisk | null): Promise<void>;
}
