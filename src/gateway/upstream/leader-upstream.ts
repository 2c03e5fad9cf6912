/**
 * Forwards requests to the leader over one pipelined connection, with one write per event loop
 * turn. It never resends: callers learn whether a lost request may have taken effect.
 */

import type { Socket } from 'node:net';
import { SocketTransport } from '../../net/dial.js';
import type { DialBound } from '../../net/dial-bound.js';
import {
  NO_CREDENTIALS,
  openNodeSocket,
  type PeerCredentials,
} from '../../net/peers/node-socket.js';
import { CONNECTION_OUT_BYTES_MAX } from '../../replica/limits.js';
import type { Handshake } from '../../wire/client/handshake.js';
import { type ConnectionOwner, ProtocolConnection } from '../../wire/client/protocol-connection.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { Dial, Endpoint, Transport } from '../../wire/client/transport.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { FORWARD_LINGER_MS } from '../limits.js';
import { Upstream, type Waiting } from './upstream.js';
import { forwardHello, type UpstreamCaller } from './upstream-caller.js';

const HANDSHAKE_MS_MAX = 2_000;

/** How a node reaches the leader of its own cluster. */
export interface Forwarding {
  /** 32 hexadecimal digits. */
  readonly clusterId: string;
  /** Connects through a member's peer port. Resolves with null if that fails. */
  dialPeer(nodeId: number, signal: AbortSignal): Promise<Socket | null>;
  /** What this node presents at a member's client address. Default: plain text. */
  credentials?(): PeerCredentials;
  /** Bounds the connections that are opened for callers. Default: no bound. */
  readonly dials?: Readonly<Record<'forwards' | 'hops', DialBound>>;
  /** The shard that this node takes itself for. Default: it does not matter. */
  ownShard?(): number;
}

/** Tries the member's peer port first, and falls back to the client address that is dialled. */
function dialMember(nodeId: number, forwarding: Forwarding): Dial {
  return (clientAddress, events) => {
    const dialling = new AbortController();
    let transport: Transport | undefined;
    const { signal } = dialling;
    const open = async (): Promise<Socket> => {
      const peerSocket = await forwarding.dialPeer(nodeId, signal);
      const credentials = forwarding.credentials?.() ?? NO_CREDENTIALS;
      return peerSocket ?? openNodeSocket({ ...clientAddress, nodeId }, credentials, signal);
    };
    (forwarding.dials?.forwards.dial(open) ?? open()).then(
      (socket) => {
        transport = new SocketTransport(socket, events);
        if (signal.aborted) transport.close();
        else events.onOpen();
      },
      (error: Error) => events.onClose(error),
    );
    return {
      get unsentBytes() {
        return transport?.unsentBytes ?? 0;
      },
      write: (bytes) => transport!.write(bytes),
      close: () => (transport === undefined ? dialling.abort() : transport.close()),
    };
  };
}

export class LeaderUpstream extends Upstream implements ConnectionOwner<Waiting> {
  /** True once it takes no new requests, because the leader changed or the connection ended. */
  isRetired = false;
  /** When the leader last sent something, by performance.now(). */
  heardAtMs = 0;
  /** When the first request since then was sent; infinite if there was none. */
  askedAtMs = Number.POSITIVE_INFINITY;
  private readonly connection: ProtocolConnection<Waiting>;
  private readonly openedAtMs = performance.now();
  private readonly shard: number | undefined;
  private isHandshakeDone = false;
  private wasHeard = false;
  private isFlushScheduled = false;

  constructor(
    readonly nodeId: number,
    endpoint: Endpoint,
    private readonly forwarding: Forwarding,
    caller: UpstreamCaller,
  ) {
    super();
    this.shard = forwarding.ownShard?.();
    const dial = dialMember(nodeId, forwarding);
    const options = {
      dial,
      endpoint,
      clientName: '',
      hello: forwardHello(caller),
      handshakeMs: HANDSHAKE_MS_MAX,
    };
    this.connection = new ProtocolConnection(options, this, this.waiting);
  }

  get isFull(): boolean {
    return this.connection.unsentBytes > CONNECTION_OUT_BYTES_MAX;
  }

  /** Closes the connection and reports all unanswered requests as lost. */
  end(): void {
    this.isRetired = true;
    this.connection.close();
    this.loseAll(this.isHandshakeDone);
  }

  tick(nowMs: number): void {
    if (!this.isHandshakeDone && nowMs - this.openedAtMs > HANDSHAKE_MS_MAX) this.end();
    // A firewall may have dropped this connection alone, so later requests get a new one.
    if (this.loseLate(nowMs) && nowMs - this.askedAtMs > FORWARD_LINGER_MS) this.isRetired = true;
  }

  onHandshake(_reply: Reply, handshake: Handshake | null): void {
    // Until its replay reaches the layout, a node takes itself for main, and would give wrong ids.
    const isBehind = this.shard === 0 && (handshake?.shard ?? 0) !== 0;
    if (handshake?.clusterId === this.forwarding.clusterId && !isBehind)
      this.isHandshakeDone = true;
    else this.end();
  }

  /** The node has stepped down, is shutting down, or refuses the connection. */
  override onNotice(): void {
    this.isRetired = true;
    if (!this.isHandshakeDone) this.end();
  }

  onReceived(): void {
    const isFirst = !this.wasHeard;
    this.wasHeard = true;
    this.heardAtMs = performance.now();
    // The first requests are sent only after the answer to the handshake.
    this.askedAtMs = isFirst ? this.heardAtMs : Number.POSITIVE_INFINITY;
  }

  onClose(): void {
    this.end();
  }

  protected override write(
    correlation: number,
    deadlineMs: number,
    operation: readonly PackValue[],
  ): void {
    this.connection.append(correlation, deadlineMs, operation);
    if (this.isFlushScheduled) return;
    this.isFlushScheduled = true;
    setImmediate(() => {
      this.isFlushScheduled = false;
      this.askedAtMs = Math.min(this.askedAtMs, performance.now());
      this.connection.flush();
    });
  }
}
