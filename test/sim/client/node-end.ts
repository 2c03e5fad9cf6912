/** A node's end of a simulated client connection, which a follower may relay to its leader. */
import { Connection } from '../../../src/replica/connections/connection.js';
import type { RelayEvents, RelayLink, Transport } from '../../../src/replica/ports.js';
import { FRAME_HEADER_BYTES, frameBytesAt } from '../../../src/wire/client/frame.js';
import { FrameAssembler } from '../../../src/wire/client/frame-assembler.js';
import type { SimCluster, SimNode } from '../sim-cluster.js';
import { pooledCopy } from '../sim-network.js';

const PRINCIPAL = 1;
const HOP_US = 200;

export interface ConnectionCounts {
  lastConnectionId: number;
  relays: number;
}

/** Whoever is at the other end. */
interface Caller {
  onBytes(bytes: Uint8Array): void;
  onEnd(): void;
}

export class NodeEnd implements Transport {
  readonly backlogBytes = 0;
  /** Set once the connection is relayed. */
  relayed: { send(bytes: Uint8Array): void; close(): void } | undefined;
  private readonly connection: Connection;
  private readonly assembler = new FrameAssembler(frameBytesAt);
  private readonly life: number;

  constructor(
    private readonly cluster: SimCluster,
    private readonly node: SimNode,
    private readonly counts: ConnectionCounts,
    private readonly caller: Caller,
  ) {
    counts.lastConnectionId += 1;
    this.connection = new Connection(counts.lastConnectionId, PRINCIPAL, this, 'sim');
    this.life = node.life;
    // The kernel accepts a connection even while the node's process is paused.
    this.whenAwake(() => node.replica?.connectionOpened(this.connection));
  }

  get isAlive(): boolean {
    return this.node.replica !== null && this.node.life === this.life;
  }

  receive(bytes: Uint8Array): void {
    const { node, connection, assembler, cluster } = this;
    this.whenAwake(() => {
      this.relayed?.send(bytes);
      if (connection.closed) return;
      assembler.push(bytes);
      let isSound = true;
      while (isSound && assembler.next()) {
        const start = assembler.frameStart + FRAME_HEADER_BYTES;
        isSound =
          node.replica?.receive(connection, assembler.bytes, start, assembler.frameEnd) ?? true;
      }
      if (!isSound || assembler.broken) cluster.problems.push('wire: a client sent a bad frame');
    });
  }

  /** The node learns that the connection has ended. */
  hangUp(): void {
    this.whenAwake(() => {
      this.relayed?.close();
      if (this.connection.closed) return;
      this.connection.closed = true;
      this.node.replica?.connectionClosed(this.connection);
    });
  }

  flush(): void {
    const { connection } = this;
    connection.sealFrame();
    const bytes = pooledCopy(connection.out);
    connection.out.clear();
    if (bytes.length > 0) this.caller.onBytes(bytes);
  }

  close(): void {
    this.flush();
    this.hangUp();
    this.caller.onEnd();
  }

  pauseReading = (): void => undefined;
  resumeReading = (): void => undefined;

  /** Once bytes have met a cut link, the hop stays silent for good. */
  relay(leaderId: number, events: RelayEvents): RelayLink {
    const { cluster, node, caller } = this;
    const leader = cluster.node(leaderId);
    let [isEnded, isBroken] = [false, false];
    let far: NodeEnd | undefined;
    const hop = (from: SimNode, to: SimNode, handle: () => void): void => {
      isBroken ||= cluster.network.isCut(from.nodeId, to.nodeId);
      if (!isBroken) cluster.world.after(HOP_US, handle);
    };
    const back = (handle: () => void): void =>
      hop(leader, node, () => this.whenAwake(() => isEnded || handle()));
    const end = (): void => {
      isEnded = true;
      hop(node, leader, () => far?.hangUp());
      if (this.relayed !== undefined) caller.onEnd();
      this.relayed = undefined;
    };
    hop(node, leader, () => {
      if (leader.replica === null) return;
      far = new NodeEnd(cluster, leader, this.counts, {
        onBytes: (bytes) => back(() => caller.onBytes(bytes)),
        onEnd: () => back(events.onEnd),
      });
      far.connection.origin = { ...this.connection.origin, isRelayed: true };
      far.whenAwake(() => back(events.onAccepted));
    });
    const start = (): void => {
      this.counts.relays += 1;
      this.flush();
      this.hangUp();
      const send = (bytes: Uint8Array): void => hop(node, leader, () => far?.receive(bytes));
      this.relayed = { send, close: events.onEnd };
    };
    return { start, end };
  }

  private whenAwake(handle: () => void): void {
    if (this.isAlive) this.cluster.whenAwake(this.node, handle);
  }
}
