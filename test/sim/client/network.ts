/**
 * Simulated TCP between one client process and the nodes. The bytes of a connection arrive in
 * order, possibly late or in pieces, until the connection is reset or silently drops everything.
 */

import { CommandKind } from '../../../src/schema/commands.js';
import { FRAME_HEADER_BYTES, FrameReader, frameBytesAt } from '../../../src/wire/client/frame.js';
import type { Endpoint, Transport, TransportEvents } from '../../../src/wire/client/transport.js';
import type { SimCluster, SimNode } from '../sim-cluster.js';
import { type ConnectionCounts, NodeEnd } from './node-end.js';
import { SHORT_RETENTION_MS } from './plan.js';
import type { SimProcess } from './process.js';

const SPLIT_SHARE = 0.05;
const BACK_PRESSURE_SHARE = 0.02;
/** Conversions are rare, and a late one does the most harm. */
const LATE_CONVERSION_SHARE = 0.2;
const LATE_US_MIN = 1_100 * SHORT_RETENTION_MS;

/** What the networks of all client processes share. */
export interface NetworkConditions extends ConnectionCounts {
  readonly delayUs: readonly [number, number];
  /** Share of a node's writes at which the connection breaks. */
  lostAnswerShare: number;
  /** Share of a client's writes that are held up while its end of the connection breaks. */
  lateRequestShare: number;
  /** Added to every delay. */
  slowLinkUs: number;
}

/** True if the first frame of `bytes` has an upgrade or a downgrade. */
function hasConversion(bytes: Uint8Array): boolean {
  const reader = new FrameReader();
  reader.open(bytes, FRAME_HEADER_BYTES, frameBytesAt(bytes, 0, bytes.length));
  while (reader.next()) {
    const { command } = reader;
    if (command === CommandKind.Upgrade || command === CommandKind.Downgrade) return true;
  }
  return false;
}

/** The path between the process and one node. Times are true time. */
export class Route {
  /** Bytes sent before these moments arrive after them, as TCP retransmits after a partition. */
  requestsHeldUntilUs = 0;
  answersHeldUntilUs = 0;
  /** Added to the delay of every answer. */
  answerDelayUs = 0;
}

export class ProcessNetwork {
  /** Sockets that the client has not closed and whose end it has not been told. */
  readonly sockets = new Set<SimSocket>();
  /** Position is node id - 1. */
  readonly routes: readonly Route[];

  constructor(
    readonly cluster: SimCluster,
    readonly process: SimProcess,
    readonly conditions: NetworkConditions,
  ) {
    this.routes = cluster.nodes.map(() => new Route());
  }

  /** The port of a simulated address is the node id. */
  readonly dial = ({ port }: Endpoint, events: TransportEvents): SimSocket => {
    const socket = new SimSocket(this, this.cluster.node(port), events);
    this.sockets.add(socket);
    return socket;
  };
}

export class SimSocket implements Transport {
  private readonly route: Route;
  /** The node's end; undefined until the node has accepted. */
  private end: NodeEnd | undefined;
  private dropsRequests = false;
  private dropsAnswers = false;
  private isStranded = false;
  /** When the last of the bytes that were written reach the node. */
  lastRequestUs = 0;
  private lastAnswerUs = 0;

  constructor(
    private readonly network: ProcessNetwork,
    readonly node: SimNode,
    private readonly events: TransportEvents,
  ) {
    this.route = network.routes[node.nodeId - 1] as Route;
    this.toNode(() => this.accept());
  }

  write(bytes: Uint8Array): boolean {
    const { world } = this.network.cluster;
    if (!this.network.sockets.has(this)) return true;
    if (this.drawsLate(bytes)) this.strand();
    this.toNode(() => this.receive(bytes));
    if (!world.chance(BACK_PRESSURE_SHARE)) return true;
    world.after(this.delayUs(), () => this.tell(() => this.events.onDrain()));
    return false;
  }

  /** What was written before still reaches the node. */
  close(): void {
    const { sockets, process } = this.network;
    if (!sockets.delete(this)) return;
    this.toNode(() => this.end?.hangUp());
    process.after(0, () => this.events.onClose(undefined));
  }

  /** Both ends are told that the connection has ended. */
  reset(): void {
    this.end?.hangUp();
    this.endAtClient('ECONNRESET');
  }

  /** As a NAT does that has forgotten the connection: only the client is told. */
  resetClient(): void {
    this.dropsRequests = true;
    this.endAtClient('ECONNRESET');
  }

  /** From now on answers vanish, and requests too if `dropsRequests`. Neither end is told. */
  blackHole(dropsRequests: boolean): void {
    this.dropsAnswers = true;
    this.dropsRequests ||= dropsRequests;
  }

  private drawsLate(bytes: Uint8Array): boolean {
    const { conditions, cluster } = this.network;
    if (conditions.lateRequestShare === 0 || this.isStranded) return false;
    const share = hasConversion(bytes) ? LATE_CONVERSION_SHARE : conditions.lateRequestShare;
    return cluster.world.chance(share);
  }

  /**
   * As behind a proxy that stalls: the client's end breaks, so it resends on a new connection, and
   * what it writes here reaches the node much later.
   */
  strand(): void {
    const { world } = this.network.cluster;
    const lateUs = world.between(LATE_US_MIN, 2 * LATE_US_MIN);
    this.isStranded = true;
    this.lastRequestUs = Math.max(this.lastRequestUs, world.nowUs + lateUs);
    this.endAtClient('ECONNRESET');
    world.after(2 * lateUs, () => this.end?.hangUp());
  }

  private accept(): void {
    const { node, network } = this;
    if (node.replica === null) {
      this.endAtClient('ECONNREFUSED');
      return;
    }
    this.end = new NodeEnd(network.cluster, node, network.conditions, {
      onBytes: (bytes) => this.answer(bytes),
      onEnd: () => this.endAtClient(undefined),
    });
    this.toClient(() => this.events.onOpen());
  }

  private receive(bytes: Uint8Array): void {
    if (this.end === undefined || this.node.replica === null) return;
    if (this.end.isAlive) this.end.receive(bytes);
    else this.endAtClient('ECONNRESET');
  }

  private answer(bytes: Uint8Array): void {
    const { cluster, conditions } = this.network;
    const { world } = cluster;
    if (world.chance(conditions.lostAnswerShare)) {
      if (world.chance(0.2)) this.blackHole(false);
      else {
        this.endAtClient('ECONNRESET');
        world.after(0, () => this.end?.hangUp());
      }
      return;
    }
    const cut = world.chance(SPLIT_SHARE) ? world.prng.below(bytes.length) : 0;
    if (cut > 0) this.toClient(() => this.events.onBytes(bytes.subarray(0, cut)));
    this.toClient(() => this.events.onBytes(bytes.subarray(cut)));
  }

  private endAtClient(code: string | undefined): void {
    this.toClient(() => {
      this.network.sockets.delete(this);
      this.events.onClose(
        code === undefined ? undefined : Object.assign(new Error(code), { code }),
      );
    });
  }

  private toNode(handle: () => void): void {
    const { process } = this.network;
    const { world } = process;
    if (this.dropsRequests) return;
    const leavesUs = Math.max(world.nowUs, this.route.requestsHeldUntilUs);
    this.lastRequestUs = Math.max(this.lastRequestUs, leavesUs + this.delayUs());
    world.after(this.lastRequestUs - world.nowUs, () => {
      if (!process.isKilled) handle();
    });
  }

  private toClient(handle: () => void): void {
    const { world } = this.network.process;
    if (this.dropsAnswers) return;
    const leavesUs = Math.max(world.nowUs, this.route.answersHeldUntilUs);
    const arrivesUs = leavesUs + this.route.answerDelayUs + this.delayUs();
    this.lastAnswerUs = Math.max(this.lastAnswerUs, arrivesUs);
    world.after(this.lastAnswerUs - world.nowUs, () => this.tell(handle));
  }

  private tell(handle: () => void): void {
    const { process, sockets } = this.network;
    if (!sockets.has(this) || process.isKilled) return;
    process.deliver(() => {
      if (sockets.has(this)) handle();
    });
  }

  private delayUs(): number {
    const { process, conditions } = this.network;
    return process.world.between(...conditions.delayUs) + conditions.slowLinkUs;
  }
}
