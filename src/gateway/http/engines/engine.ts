/**
 * The interface between the HTTP gateway and a server library (an "engine").
 *
 * An engine parses HTTP and WebSocket and knows no routes. It passes on the requests of one
 * connection one at a time, in order. node-server.ts and uws-server.ts implement it.
 */
import type { PortPolicy } from '../../../net/port-policy.js';
import type { IoThreads } from '../../../net/threads/io-threads.js';
import type { HttpCall } from '../requests/http-call.js';

/** A WebSocket that sends nothing for this long, not even a pong, is closed. */
export const WEBSOCKET_IDLE_S = 60;
/** The only subprotocol that a handshake agrees to. Clients need not offer one. */
export const WEBSOCKET_SUBPROTOCOL = 'holdfast';

/** Close codes of RFC 6455 §7.4.1. */
export const CloseCode = {
  Normal: 1_000,
  GoingAway: 1_001,
  UnsupportedData: 1_003,
  InternalError: 1_011,
} as const;

/** One open WebSocket. */
export interface SocketHandle {
  /** Bytes that were sent and that the kernel has not taken yet. */
  readonly backlogBytes: number;
  /** Copies the bytes. Closes the socket when the backlog exceeds 2 × CONNECTION_OUT_BYTES_MAX. */
  send(message: string | Uint8Array): void;
  end(code: number, reason: string): void;
}

/** The events of one WebSocket. */
export interface SocketListener {
  onOpen(socket: SocketHandle): void;
  /** The bytes are valid until this returns. */
  onMessage(bytes: Uint8Array, isBinary: boolean): void;
  /** Called exactly once after onOpen. */
  onClose(): void;
}

export interface HttpHandlers {
  onCall(call: HttpCall): void;
  /** Refuses the call, or passes `accept` the listener of its WebSocket, now or later. */
  onUpgrade(call: HttpCall, accept: (listener: SocketListener) => void): void;
}

export interface HttpServer {
  /** Open WebSockets. */
  readonly socketCount: number;
  /** Resolves with the port; 0 lets the system choose. Rejects with the system's error code. */
  listen(host: string, port: number): Promise<number>;
  /** Stops listening and ends every connection. */
  close(): void;
}

export interface HttpEngine {
  readonly name: 'node' | 'uws';
  /** Only Node's engine applies a policy and uses I/O threads. */
  createServer(handlers: HttpHandlers, policy?: PortPolicy, threads?: IoThreads | null): HttpServer;
}
