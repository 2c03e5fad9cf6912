/**
 * The WebSockets of the node:http engine, on the `ws` package.
 *
 * It adds what `ws` leaves to its user: pings that find dead peers, a bound on unsent bytes, and
 * one system call for all messages of a tick.
 */
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { type WebSocket, WebSocketServer } from 'ws';
import { FRAME_BYTES_MAX } from '../../../limits.js';
import type { InputBudget } from '../../../net/input-budget.js';
import { CLOSE_LINGER_MS } from '../../../net/limits.js';
import { CONNECTION_OUT_BYTES_MAX } from '../../../replica/limits.js';
import {
  CloseCode,
  type SocketHandle,
  type SocketListener,
  WEBSOCKET_IDLE_S,
  WEBSOCKET_SUBPROTOCOL,
} from './engine.js';
import { SocketStream } from './socket-stream.js';

/** A peer is closed at the second check in a row that finds it silent. */
const CHECK_MS = (WEBSOCKET_IDLE_S * 1_000) / 2;
/** Beyond this backlog pings get no answer, or a peer that never reads could fill the memory. */
const PONG_BACKLOG_BYTES = 4_096;

class NodeSocketHandle implements SocketHandle {
  private isOpen = true;
  private isGone = false;
  private wasHeard = true;
  /** Messages that wait for the budget. The socket is paused meanwhile, which bounds them. */
  private readonly held: [bytes: Buffer, isBinary: boolean][] = [];
  private lastRound = -1;

  constructor(
    private readonly webSocket: WebSocket,
    private readonly socket: Duplex,
    private readonly listener: SocketListener,
    private readonly budget: InputBudget,
  ) {
    socket.on('data', () => {
      this.wasHeard = true;
    });
    webSocket.on('message', (bytes, isBinary) => {
      if (this.isOpen && this.held.push([bytes as Buffer, isBinary]) === 1) this.deliverHeld();
    });
    webSocket.on('ping', (bytes) => {
      if (this.backlogBytes < PONG_BACKLOG_BYTES) webSocket.pong(bytes);
    });
    webSocket.on('error', () => this.onGone()).on('close', () => this.onGone());
  }

  get backlogBytes(): number {
    const below = this.socket instanceof SocketStream ? this.socket.bytesBelow : 0;
    return this.isOpen ? this.webSocket.bufferedAmount + below : 0;
  }

  send(message: string | Uint8Array): void {
    if (!this.isOpen) return;
    const { socket, webSocket } = this;
    if (this.backlogBytes > 2 * CONNECTION_OUT_BYTES_MAX) {
      webSocket.terminate();
      return;
    }
    if (socket.writableCorked === 0) {
      socket.cork();
      process.nextTick(() => socket.uncork());
    }
    webSocket.send(typeof message === 'string' ? message : Buffer.from(message));
  }

  end(code: number, reason: string): void {
    if (!this.isOpen) return;
    this.webSocket.close(code, reason);
    // RFC 6455 §7.1.1: the server closes TCP first.
    const { socket } = this;
    socket.end(() => setTimeout(() => socket.destroy(), CLOSE_LINGER_MS).unref());
    this.closed();
  }

  checkAlive(): void {
    if (this.wasHeard) this.webSocket.ping();
    else this.webSocket.terminate();
    this.wasHeard = false;
  }

  /** Ends the connection without waiting for the peer. */
  shutDown(): void {
    this.end(CloseCode.GoingAway, 'the node is stopping');
    this.webSocket.terminate();
  }

  private readonly deliverHeld = (): void => {
    const { budget, held, webSocket } = this;
    for (let next = held[0]; next !== undefined && this.isOpen; next = held[0]) {
      if (budget.mustWait(next[0].length, this.lastRound)) {
        webSocket.pause();
        budget.wait(this.deliverHeld);
        return;
      }
      held.shift();
      this.lastRound = budget.round;
      const startMs = performance.now();
      this.listener.onMessage(...next);
      budget.charge(performance.now() - startMs);
    }
    if (this.isGone) this.closed();
    if (webSocket.isPaused) webSocket.resume();
  };

  /** The listener gets the held messages before the close. */
  private onGone(): void {
    this.isGone = true;
    if (this.held.length === 0) this.closed();
  }

  private closed(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.listener.onClose();
  }
}

export class NodeWebSockets {
  private readonly server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    perMessageDeflate: false,
    autoPong: false,
    maxPayload: FRAME_BYTES_MAX + 4,
    handleProtocols: (offered) => offered.has(WEBSOCKET_SUBPROTOCOL) && WEBSOCKET_SUBPROTOCOL,
  });
  private readonly handles = new Set<NodeSocketHandle>();
  private readonly ticker = setInterval(() => {
    for (const handle of this.handles) handle.checkAlive();
  }, CHECK_MS).unref();

  constructor(private readonly budget: InputBudget) {}

  /** WebSockets whose TCP connection is open. */
  get count(): number {
    return this.handles.size;
  }

  /** Completes the handshake, or refuses a malformed one with 400. */
  accept(request: IncomingMessage, socket: Duplex, rest: Buffer, listener: SocketListener): void {
    this.server.handleUpgrade(request, socket, rest, (webSocket) => {
      const handle = new NodeSocketHandle(webSocket, socket, listener, this.budget);
      this.handles.add(handle);
      webSocket.on('close', () => this.handles.delete(handle));
      listener.onOpen(handle);
    });
  }

  close(): void {
    clearInterval(this.ticker);
    for (const handle of this.handles) handle.shutDown();
  }
}
