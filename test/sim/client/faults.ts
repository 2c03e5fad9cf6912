/** The faults of a client simulation: of nodes, of the clients' networks and of their processes. */
import type { SimNode } from '../sim-cluster.js';
import type { Route } from './network.js';
import { pick } from './plan.js';
import type { Stop } from './process.js';
import type { Program } from './program.js';
import type { Scene } from './scene.js';

const US_PER_MS = 1_000;
const ROOMY_MIB = 1_000;

/** The processes that faults can affect. */
export interface Programs {
  /** Those that have been neither closed nor killed. */
  readonly live: readonly Program[];
  /** Kills `program` and starts another in its place. */
  kill(program: Program): void;
}

/** What one fault affects, and for how long. A fault uses either the node or the program. */
interface Target {
  readonly node: SimNode;
  readonly program: Program;
  readonly forUs: number;
}

type Fault = readonly [name: string, weight: number, inject: (target: Target) => void];

export class ClientFaults {
  readonly counts = new Map<string, number>();
  /** When the last fault so far is over. */
  private overUs = 0;
  private readonly faults: readonly Fault[];

  constructor(
    private readonly scene: Scene,
    private readonly programs: Programs,
  ) {
    const { cluster } = scene;
    const faults: Fault[] = [
      ['node crash', 3, ({ node, forUs }) => this.crash([node], forUs)],
      ['crash of all nodes', 1, ({ forUs }) => this.crash(cluster.nodes, forUs / 2)],
      ['node pause', 2, (target) => this.pauseNode(target)],
      ['node isolation', 2, (target) => this.isolateNode(target)],
      ['orderly node stop', 1, (target) => this.shutDown(target)],
      ['slow disks', 2, ({ forUs }) => this.slowDisks(forUs)],
      ['full disks', 1, ({ forUs }) => this.fillDisks(forUs)],
      ['client partition', 3, ({ program, forUs }) => this.partition(program, forUs)],
      ['client cut from one node', 1, (target) => this.cutRoute(target)],
      ['all clients cut from one node', 3, (target) => this.cutAllRoutes(target)],
      ['answers held back', 3, (target) => this.holdAnswers(target)],
      ['slow answers, then partition', 4, (target) => this.slowThenPartition(target)],
      ['connections reset', 2, ({ program }) => this.reset(program)],
      ['connections silently dead', 2, ({ program }) => this.blackHole([program])],
      ['node crash, then dead connections', 2, (target) => this.crashThenBlackHole(target)],
      ['client pause', 3, (target) => this.stopProcess('pause', target)],
      ['client suspend', 3, (target) => this.stopProcess('suspend', target)],
      ['client kill', 1, ({ program }) => programs.kill(program)],
    ];
    this.faults = faults.flatMap((fault) => Array<Fault>(fault[1]).fill(fault));
  }

  /** Injects faults repeatedly while the workload is on. */
  start(): void {
    const { world, plan } = this.scene;
    const firstUs = world.between(...plan.faultGapMs) * US_PER_MS;
    if (plan.outageMs > 0) world.after(firstUs, () => this.beginOutage());
    this.strikeAfter(firstUs + plan.outageMs * US_PER_MS);
  }

  /** True when every fault is over. Connections that died silently stay dead. */
  get areOver(): boolean {
    return this.scene.world.nowUs > this.overUs;
  }

  private strikeAfter(afterUs: number): void {
    const { world, plan } = this.scene;
    world.after(afterUs, () => {
      if (!this.scene.isWorkloadOn) return;
      this.inject();
      this.strikeAfter(world.between(...plan.faultGapMs) * US_PER_MS);
    });
  }

  private beginOutage(): void {
    const { world, plan, cluster } = this.scene;
    const forUs = plan.outageMs * US_PER_MS;
    const kind = pick(world, ['cluster down', 'partition', 'pause', 'suspend'] as const);
    this.count('long outage', `${kind}, ${plan.outageMs} ms`);
    if (kind === 'cluster down') {
      this.crash(cluster.nodes.slice(world.between(0, 1)), forUs);
      return;
    }
    for (const program of this.programs.live) {
      if (kind === 'partition') this.partition(program, forUs);
      else this.stopProcess(kind, { program, forUs });
    }
  }

  private count(name: string, details: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
    this.scene.note(`FAULT ${name} (${details})`);
  }

  private inject(): void {
    const { world, cluster } = this.scene;
    const running = this.programs.live.filter(({ process }) => process.isRunning);
    if (running.length === 0) return;
    const [name, , inject] = pick(world, this.faults);
    const leader = world.chance(0.7) ? cluster.serving() : undefined;
    const node = leader ?? pick(world, cluster.nodes);
    const program = pick(world, running);
    const forUs = world.between(5, pick(world, [300, 2_500, 2_500])) * US_PER_MS;
    this.count(
      name,
      `node ${node.nodeId} or client ${program.process.id}, ${forUs / US_PER_MS} ms`,
    );
    inject({ node, program, forUs });
  }

  /** Calls `undo` after `forUs`; until then the cluster does not count as healthy. */
  private lasts(forUs: number, undo: () => void = () => undefined): void {
    const { world } = this.scene;
    this.overUs = Math.max(this.overUs, world.nowUs + forUs);
    world.after(forUs, undo);
  }

  private crash(nodes: readonly SimNode[], forUs: number): void {
    const { cluster, world } = this.scene;
    for (const node of nodes) {
      const isPowerLost = world.chance(0.3);
      cluster.crash(node, isPowerLost);
      this.lasts(forUs, () => cluster.start(node));
      // Without power nobody resets the connections until the node is back and is written to.
      if (isPowerLost) continue;
      for (const { network } of this.programs.live) {
        for (const socket of network.sockets) if (socket.node === node) socket.reset();
      }
    }
  }

  private pauseNode({ node, forUs }: Target): void {
    this.scene.cluster.pause(node);
    this.lasts(forUs, () => this.scene.cluster.resume(node));
  }

  private isolateNode({ node, forUs }: Target): void {
    const { network, nodes } = this.scene.cluster;
    for (const { nodeId } of nodes) {
      network.cutLink(node.nodeId, nodeId);
      network.cutLink(nodeId, node.nodeId);
    }
    this.lasts(forUs, () => network.healLinks());
  }

  private shutDown({ node, forUs }: Target): void {
    this.scene.cluster.whenAwake(node, () => node.replica?.beginShutdown());
    this.lasts(forUs / 4, () => this.crash([node], forUs / 2));
  }

  private slowDisks(forUs: number): void {
    for (const { disk } of this.scene.cluster.nodes) {
      disk.fsyncUs = [10_000, 120_000];
      this.lasts(forUs, () => {
        disk.fsyncUs = [100, 500];
      });
    }
  }

  /** Nodes refuse acquires with NO_SPACE, which clients retry after a back-off. */
  private fillDisks(forUs: number): void {
    for (const node of this.scene.cluster.nodes) {
      node.freeMib = 1;
      this.lasts(forUs, () => {
        node.freeMib = ROOMY_MIB;
      });
    }
  }

  private partition({ network }: Program, forUs: number): void {
    for (const route of network.routes) this.hold(route, forUs, true);
  }

  private cutRoute({ program, node, forUs }: Target): void {
    this.hold(program.network.routes[node.nodeId - 1] as Route, forUs, true);
  }

  /** Long enough for relays, which later faults then meet. */
  private cutAllRoutes({ node, forUs }: Target): void {
    const longUs = forUs + 2_000 * US_PER_MS;
    for (const program of this.programs.live) this.cutRoute({ program, node, forUs: longUs });
  }

  private holdAnswers({ program, forUs }: Target): void {
    for (const route of program.network.routes) this.hold(route, forUs, false);
  }

  private hold(route: Route, forUs: number, holdsRequests: boolean): void {
    const untilUs = this.scene.world.nowUs + forUs;
    route.answersHeldUntilUs = Math.max(route.answersHeldUntilUs, untilUs);
    if (holdsRequests) route.requestsHeldUntilUs = Math.max(route.requestsHeldUntilUs, untilUs);
    this.lasts(forUs);
  }

  /** The last renewal before the partition is answered late, which must not lengthen the lease. */
  private slowThenPartition({ program }: Target): void {
    const { world } = this.scene;
    const { routes } = program.network;
    const delayUs = world.between(80, 400) * US_PER_MS;
    for (const route of routes) route.answerDelayUs = delayUs;
    this.lasts(world.between(400, 1_000) * US_PER_MS, () => {
      for (const route of routes) route.answerDelayUs = 0;
      this.partition(program, world.between(1_000, 2_800) * US_PER_MS);
    });
  }

  private reset({ network }: Program): void {
    for (const socket of network.sockets) socket.reset();
  }

  private blackHole(programs: readonly Program[]): void {
    for (const { network } of programs) {
      for (const socket of network.sockets) socket.blackHole(this.scene.world.chance(0.5));
    }
  }

  /** The connections die that clients made while the cluster had no leader. */
  private crashThenBlackHole({ node, forUs }: Target): void {
    this.crash([node], forUs);
    const afterUs = this.scene.world.between(200, 1_200) * US_PER_MS;
    this.lasts(afterUs, () => this.blackHole(this.programs.live));
  }

  private stopProcess(kind: Stop, { program, forUs }: Omit<Target, 'node'>): void {
    program.process.stopFor(kind, forUs);
    this.lasts(forUs);
  }
}
