/**
 * The listener of the client port. A connection gets one of the port's places at its hello. One
 * sweep timer enforces all timeouts: for the handshake, an incomplete frame, unread replies and a
 * close.
 */

import net from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { CONNECTIONS_MAX } from '../replica/limits.js';
import type { CallerKind, Transport } from '../replica/ports.js';
import { isBeyondShare } from '../replica/quotas/share.js';
import { ErrorCode } from '../schema/errors.js';
import { ErrorReason } from '../schema/reasons.js';
import { beginFrame, endFrame } from '../wire/client/frame.js';
import { encodeRefusal, fieldAndReason } from '../wire/client/reply.js';
import { OutBuffer } from '../wire/msgpack/out-buffer.js';
import { Acceptor, type ToldDropReason } from './acceptor.js';
import type { ByteSocket } from './byte-socket.js';
import { RESERVED_PLACES } from './caller-places.js';
import { ClientSocket, type ConnectionHandlers } from './client-socket.js';
import { InputBudget } from './input-budget.js';
import {
  CLOSE_LINGER_MS,
  EARLY_FRAME_BYTES,
  EARLY_FRAMES_MAX,
  FRAME_TIMEOUT_MS,
  KEEPALIVE_MS,
  MEMBER_PLACES,
  SUCCESSOR_PLACES,
  UNREAD_MS_MAX,
} from './limits.js';
import { OPEN_POLICY, type PortPolicy } from './port-policy.js';
import type { DialRelay } from './relay/socket-relay.js';
import type { IoThreads } from './threads/io-threads.js';

const BACKLOG = 1_024;
const SWEEPS_A_TIMEOUT = 8;
const NOTICES: Readonly<Record<ToldDropReason, readonly [number, string | null, ErrorReason?]>> = {
  full: [ErrorCode.Overloaded, 'this node has too many connections'],
  address_limit: [ErrorCode.Overloaded, 'this address has too many connections to the node'],
  plain_text: [
    ErrorCode.Unauthenticated,
    'this node accepts only TLS: connect with the option tls, or with --tls-ca',
    ErrorReason.TlsRequired,
  ],
};

const RESERVES: Readonly<Record<CallerKind, number>> = {
  stream: 0,
  client: 0,
  successor: SUCCESSOR_PLACES,
  member: SUCCESSOR_PLACES + MEMBER_PLACES,
  operator: RESERVED_PLACES,
};

export interface TcpServerOptions {
  readonly host: string;
  /** 0 lets the system choose. */
  readonly port: number;
  readonly handlers: ConnectionHandlers;
  /** The principal of every connection until it authenticates. */
  readonly principal: number;
  /** Timeout for a frame or the handshake. Default FRAME_TIMEOUT_MS. */
  readonly frameTimeoutMs?: number;
  /** Default CONNECTIONS_MAX. */
  readonly connectionsMax?: number;
  readonly policy?: PortPolicy;
  readonly threads?: IoThreads | null;
  readonly dialRelay?: DialRelay;
}

export class TcpServer {
  private readonly server: net.Server;
  private readonly acceptor: Acceptor;
  private readonly budget = new InputBudget(() => this.acceptor.onWork());
  private readonly sockets = new Map<ByteSocket, ClientSocket>();
  /** The sockets that hold a large incomplete frame before their handshake, oldest first. */
  private readonly earlyFrames = new Set<ByteSocket>();
  /** The sockets that the acceptor still counts as without a handshake. */
  private readonly unproven = new Map<ByteSocket, ClientSocket>();
  /** The sockets that were opened for a single watch or audit stream. */
  private readonly streams = new Set<ByteSocket>();
  private readonly frameTimeoutMs: number;
  private sweepTimer: NodeJS.Timeout | null = null;
  private lastId = 0;

  constructor(private readonly options: TcpServerOptions) {
    this.frameTimeoutMs = options.frameTimeoutMs ?? FRAME_TIMEOUT_MS;
    this.acceptor = new Acceptor({
      port: 'client',
      policy: options.policy ?? OPEN_POLICY,
      connectionsMax: options.connectionsMax ?? CONNECTIONS_MAX,
      threads: options.threads ?? null,
      serve: (socket) => this.open(socket),
      farewell: noticeFrame,
      hasToken: (socket) => Boolean(this.sockets.get(socket)?.connection.credential.tokenHash),
      onPlainTextEnded: (socket) => this.sockets.get(socket)?.closeWith(...NOTICES.plain_text),
    });
    const settings = { noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEPALIVE_MS };
    this.server = net.createServer(settings, (socket) => this.acceptor.accept(socket));
  }

  get connectionCount(): number {
    return this.sockets.size;
  }

  /** Resolves with the port; rejects with the system's error (EADDRINUSE, EACCES, …). */
  listen(): Promise<number> {
    const { host, port } = this.options;
    return new Promise((resolve, reject) => {
      this.server.once('error', reject);
      this.server.listen({ host, port, backlog: BACKLOG }, () => {
        this.server.off('error', reject);
        // Out of file descriptors. Accepting resumes later.
        this.server.on('error', () => undefined);
        this.sweepTimer = setInterval(() => this.sweep(), this.sweepMs);
        this.sweepTimer.unref();
        resolve((this.server.address() as net.AddressInfo).port);
      });
    });
  }

  /** Stops accepting, flushes and closes every connection, and resolves when all are closed. */
  async close(): Promise<void> {
    const isClosed = new Promise<void>((resolve) => this.server.close(() => resolve()));
    this.acceptor.close();
    for (const client of this.sockets.values()) client.close();
    const linger = setTimeout(() => this.destroyAll(), CLOSE_LINGER_MS);
    await isClosed;
    // net.Server counts only the sockets that it still has, and releases them a tick early.
    while (this.sockets.size > 0) await delay(1);
    clearTimeout(linger);
    if (this.sweepTimer !== null) clearInterval(this.sweepTimer);
  }

  private get sweepMs(): number {
    return Math.max(1, Math.min(this.frameTimeoutMs, CLOSE_LINGER_MS) / SWEEPS_A_TIMEOUT);
  }

  /** Serves a connection that the peer port has passed on. */
  serve(socket: net.Socket): void {
    this.acceptor.adopt(socket);
  }

  closeRelaysOf(nodeId: number): void {
    this.acceptor.closeRelaysOf(nodeId);
  }

  private open(socket: ByteSocket): void {
    this.lastId += 1;
    const { handlers, principal } = this.options;
    const client = new ClientSocket(this.lastId, principal, socket, handlers, this.budget);
    const { connection } = client;
    client.dialRelay = this.options.dialRelay ?? client.dialRelay;
    const watchHandshake = (): void => {
      if (connection.isProven) {
        socket.off('data', watchHandshake);
        client.borrowInput();
        this.earlyFrames.delete(socket);
        this.prove(socket);
      } else if (client.pendingBytes > EARLY_FRAME_BYTES) this.addEarlyFrame(socket);
    };
    this.sockets.set(socket, client);
    this.unproven.set(socket, client);
    socket.on('data', watchHandshake).once('close', () => {
      this.sockets.delete(socket);
      this.unproven.delete(socket);
      this.streams.delete(socket);
      this.earlyFrames.delete(socket);
    });
    client.onViolation = () => this.acceptor.count(socket, 'malformed');
    client.takePlace = (kind) => this.takePlace(socket, kind);
    client.inheritPlace = (old) => this.inheritPlace(socket, old);
    handlers.onOpen(connection);
    watchHandshake();
  }

  private takePlace(socket: ByteSocket, kind: CallerKind): number | null {
    const { acceptor, streams } = this;
    if (!this.unproven.has(socket)) return null;
    const { provenCount, provenMax } = acceptor;
    const isFull = !acceptor.hasPlaceFor(socket, RESERVES[kind]);
    if (isFull || (kind === 'stream' && isBeyondShare(streams.size, provenCount, provenMax))) {
      acceptor.count(socket, 'full');
      return isFull ? provenMax : streams.size;
    }
    if (kind === 'stream') streams.add(socket);
    this.prove(socket);
    return null;
  }

  private inheritPlace(socket: ByteSocket, transport: Transport): boolean {
    for (const [old, client] of this.sockets) {
      if (client !== transport || old.destroyed || this.unproven.has(old)) continue;
      if (this.streams.delete(old)) this.streams.add(socket);
      this.acceptor.drop(old, 'evicted');
      this.prove(socket);
      return true;
    }
    return false;
  }

  private prove(socket: ByteSocket): void {
    this.unproven.delete(socket);
    this.acceptor.prove(socket);
  }

  private addEarlyFrame(socket: ByteSocket): void {
    this.earlyFrames.add(socket);
    for (const oldest of this.earlyFrames) {
      if (this.earlyFrames.size <= EARLY_FRAMES_MAX) break;
      this.earlyFrames.delete(oldest);
      this.acceptor.drop(oldest, 'evicted');
    }
  }

  private destroyAll(): void {
    for (const client of this.sockets.values()) client.destroy();
  }

  private sweep(): void {
    const now = performance.now();
    for (const [socket, client] of this.sockets) {
      if (client.closedSinceMs !== 0) {
        if (now - client.closedSinceMs > CLOSE_LINGER_MS) client.destroy();
      } else if (this.isOverdue(client, now)) this.acceptor.drop(socket, 'timeout');
    }
    // The replica may accept a hello in a later turn than the one that received it.
    for (const [socket, client] of this.unproven) {
      if (client.closedSinceMs === 0 && client.connection.isProven) this.prove(socket);
    }
  }

  private isOverdue(client: ClientSocket, now: number): boolean {
    if (client.unreadSinceMs !== 0) return now - client.unreadSinceMs > UNREAD_MS_MAX;
    if (client.isPaused) return false;
    if (!client.connection.isProven && now - client.openedAtMs > this.frameTimeoutMs) return true;
    return client.frameSinceMs !== 0 && now - client.frameSinceMs > this.frameTimeoutMs;
  }
}

function noticeFrame(refusal: ToldDropReason): Uint8Array {
  const out = new OutBuffer();
  const position = beginFrame(out);
  const [code, message, reason = null] = NOTICES[refusal];
  encodeRefusal(out, 0, code, message, -1, fieldAndReason(null, reason));
  endFrame(out, position, 1);
  return out.take();
}
