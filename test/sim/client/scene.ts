/**
 * The shared state of one client simulation, and the loop that advances it. Virtual time moves on
 * only after the promises and ticks of the client that ran last have come to rest.
 */
import type { SessionCredentials } from '../../../src/client/session/session.js';
import { clockErrorsOf } from '../sim-clocks.js';
import { SimCluster } from '../sim-cluster.js';
import type { TraceNote } from '../trace.js';
import { World } from '../world.js';
import { ClusterLeases } from './cluster-leases.js';
import { ClientHistory } from './history.js';
import type { NetworkConditions } from './network.js';
import { type ClientPlan, type drawClientPlan, drawClockRate } from './plan.js';
import { SimProcess } from './process.js';
import { GuardedResource, type GuardRule } from './resource.js';
import { Sampler } from './sampler.js';

const US_PER_MS = 1_000;
/** Many times what a seed takes, so that only an endless loop reaches it. */
const EVENTS_MAX = 1_000_000;

export class Scene {
  readonly world: World;
  readonly plan: ClientPlan;
  readonly cluster: SimCluster;
  readonly conditions: NetworkConditions;
  readonly leases: ClusterLeases;
  readonly sampler: Sampler;
  readonly resource: GuardedResource;
  readonly history = new ClientHistory();
  readonly notes: TraceNote[] = [];
  /** Sessions that any process may take over, and the tags of their acquires. */
  readonly offeredSessions: SessionCredentials[] = [];
  /** The queue of jobs, each with a ticket and the acquire of its lease. */
  readonly tickets: { readonly ticket: string; readonly tag: string; readonly name: string }[] = [];
  readonly abandonedTags = new Set<string>();
  /** False once callers are to begin no new work. */
  isWorkloadOn = true;
  private lastProcessId = 0;
  private hasClientRun = false;

  constructor(seed: number, drawPlan: typeof drawClientPlan, rule: GuardRule) {
    this.world = new World(seed);
    this.world.eventsMax = EVENTS_MAX;
    this.plan = drawPlan(seed, this.world);
    this.cluster = new SimCluster(this.world, {
      ...this.plan.cluster,
      clockErrorsMs: clockErrorsOf(seed),
    });
    this.cluster.onNote = (text) => this.note(text);
    for (const node of this.cluster.nodes) node.clockRate = drawClockRate(this.world);
    const { delayUs, lostAnswerShare, lateRequestShare, slowLinkUs } = this.plan;
    const troubles = { lostAnswerShare, lateRequestShare, slowLinkUs };
    this.conditions = { delayUs, ...troubles, lastConnectionId: 0, relays: 0 };
    this.leases = new ClusterLeases(this.cluster);
    this.sampler = new Sampler(this.leases, this.history.samples);
    this.resource = new GuardedResource(this.world, rule, this.leases, this.history.accesses);
  }

  /** Callers begin no new work, and the network behaves from now on. */
  endWorkload(): void {
    this.isWorkloadOn = false;
    Object.assign(this.conditions, { lostAnswerShare: 0, lateRequestShare: 0, slowLinkUs: 0 });
  }

  /** Adds a line to the trace. */
  note(text: string): void {
    this.notes.push({ atUs: this.world.nowUs, text });
  }

  newProcess(): SimProcess {
    this.lastProcessId += 1;
    return new SimProcess(this.world, this.lastProcessId, drawClockRate(this.world), () => {
      this.hasClientRun = true;
    });
  }

  /** Lets `forMs` pass, or less when `isDone` holds earlier. Resolves with whether it holds. */
  run(forMs: number, isDone: () => boolean = () => false): Promise<boolean> {
    const untilUs = this.world.nowUs + forMs * US_PER_MS;
    return new Promise((resolve, reject) => {
      // Node drains its tick and promise queues completely between two immediates.
      const turn = (): void => {
        try {
          if (this.runUntilClient(untilUs, isDone)) setImmediate(turn);
          else resolve(isDone());
        } catch (error) {
          reject(error);
        }
      };
      setImmediate(turn);
    });
  }

  /** Runs events until one has involved a client (true) or the run is over (false). */
  private runUntilClient(untilUs: number, isDone: () => boolean): boolean {
    const { world, sampler, leases } = this;
    const isInterrupted = (): boolean => this.hasClientRun || leases.isBehind;
    this.hasClientRun = false;
    while (!this.hasClientRun) {
      if (sampler.sample(world.nowUs)) return true;
      if (isDone() || !world.run(untilUs, isInterrupted)) return false;
    }
    return true;
  }
}
