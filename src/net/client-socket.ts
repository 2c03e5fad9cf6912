/**
 * One accepted client socket. It splits the incoming bytes into frames, writes the replies, and
 * applies back-pressure in both directions.
 */

import { performance } from 'node:perf_hooks';
import { Connection } from '../replica/connections/connection.js';
import { CONNECTION_OUT_BYTES_MAX } from '../replica/limits.js';
import type { CallerKind, RelayEvents, RelayLink, Transport } from '../replica/ports.js';
import { ErrorCode } from '../schema/errors.js';
import type { ErrorReason } from '../schema/reasons.js';
import { FRAME_HEADER_BYTES, frameBytesAt } from '../wire/client/frame.js';
import { FrameAssembler } from '../wire/client/frame-assembler.js';
import { encodeRefusal, fieldAndReason } from '../wire/client/reply.js';
import { INVALID, u32At } from '../wire/msgpack/reader.js';
import type { ByteSocket } from './byte-socket.js';
import type { InputBudget } from './input-budget.js';
import { type DialRelay, SocketRelay } from './relay/socket-relay.js';
import { originOf } from './socket-origin.js';
import { writeOut } from './socket-writer.js';

export interface ConnectionHandlers {
  onOpen(connection: Connection): void;
  /**
   * The frame's body is `start` … `end` of `bytes`, valid only until this returns. Return false for
   * a protocol violation: `connection.out` is then flushed and the connection closed.
   */
  onFrame(connection: Connection, bytes: Uint8Array, start: number, end: number): boolean;
  /** Called before the complete frames in `connection.out` are written. */
  onFlush?(connection: Connection): void;
  /** Called exactly once for each onOpen, when `connection.closed` is already true. */
  onClose(connection: Connection): void;
}

/** Appends an error for the whole connection (correlation id 0). */
export function appendNotice(connection: Connection, code: number, field: string | null): void {
  encodeRefusal(connection.beginItem(), 0, code, null, -1, fieldAndReason(field, null));
  connection.endItem();
}

const NO_RELAYS: DialRelay = () => Promise.resolve(null);

export class ClientSocket implements Transport {
  readonly connection: Connection;
  /** When the incomplete frame began, by performance.now(). 0 if there is none. */
  frameSinceMs = 0;
  /** When the node closed its side, or 0. */
  closedSinceMs = 0;
  /** Since when reading is paused because the client leaves its replies unread, or 0. */
  unreadSinceMs = 0;
  /** Called when the connection is closed for what the client sent. */
  onViolation: () => void = () => undefined;
  takePlace: (kind: CallerKind) => number | null = () => null;
  inheritPlace: (old: Transport) => boolean = () => false;
  dialRelay = NO_RELAYS;
  /** Set once a relay reads and writes the socket. */
  private relayed: SocketRelay | null = null;
  readonly openedAtMs = performance.now();
  private readonly assembler: FrameAssembler;
  private isLengthZero = false;
  private pausedByReplica = false;
  private pausedByBudget = false;
  private isGone = false;
  /** The budget's round in which input was last handled. */
  private lastRound = -1;

  constructor(
    id: number,
    principal: number,
    private readonly socket: ByteSocket,
    private readonly handlers: ConnectionHandlers,
    private readonly budget: InputBudget,
  ) {
    const origin = originOf(socket);
    const address = origin.isRelayed ? origin.address : (socket.remoteAddress ?? '');
    this.connection = new Connection(id, principal, this, address);
    this.connection.origin = origin;
    this.assembler = new FrameAssembler((bytes, start, end) => this.measure(bytes, start, end));
    socket.on('data', (chunk: Buffer) => this.onData(chunk));
    socket.on('drain', () => this.onDrain());
    // 'close' follows every error.
    socket.on('error', () => undefined);
    socket.on('close', () => this.onGone());
  }

  get backlogBytes(): number {
    return this.socket.writableLength;
  }

  /** True while reading is paused, for any reason. */
  get isPaused(): boolean {
    return this.pausedByReplica || this.pausedByBudget || this.unreadSinceMs !== 0;
  }

  /** The size so far of the incomplete frame. */
  get pendingBytes(): number {
    return this.assembler.pendingBytes;
  }

  flush(): void {
    this.connection.sealFrame();
    if (!this.socket.writable) {
      // A write to a closed socket would cause a reset, which discards the last replies.
      this.connection.out.clear();
      return;
    }
    this.handlers.onFlush?.(this.connection);
    writeOut(this.socket, this.connection.out);
    const unsent = this.socket.writableLength;
    if (unsent > 2 * CONNECTION_OUT_BYTES_MAX) this.socket.destroy();
    else if (unsent > CONNECTION_OUT_BYTES_MAX && this.unreadSinceMs === 0) {
      this.unreadSinceMs = performance.now();
      this.socket.pause();
    }
  }

  close(): void {
    this.relayed?.close();
    if (this.closedSinceMs !== 0 || this.connection.closed) return;
    this.flush();
    this.closedSinceMs = performance.now();
    this.socket.end();
    // Keep reading and discarding. Closing with unread bytes causes a reset, which discards the
    // last replies.
    this.socket.resume();
  }

  /** Sends an error for the whole connection, and closes it. */
  closeWith(code: number, message: string | null, reason: ErrorReason | null = null): void {
    encodeRefusal(this.connection.beginItem(), 0, code, message, -1, fieldAndReason(null, reason));
    this.connection.endItem();
    this.close();
  }

  relay(leaderId: number, events: RelayEvents): RelayLink {
    const relay = new SocketRelay(this.socket, events, () => this.handOver(relay));
    void relay.dial(this.dialRelay, leaderId);
    return relay;
  }

  private handOver(relay: SocketRelay): void {
    const { socket } = this;
    this.flush();
    this.relayed = relay;
    this.frameSinceMs = 0;
    this.unreadSinceMs = 0;
    this.pausedByBudget = false;
    socket.removeAllListeners('data');
    if (socket.onBorrowedData) socket.onBorrowedData = null;
    this.onGone();
  }

  pauseReading(): void {
    this.pausedByReplica = true;
    if (this.closedSinceMs === 0) this.socket.pause();
  }

  resumeReading(): void {
    this.pausedByReplica = false;
    this.resumeIfAllowed();
  }

  /** Takes input the cheapest way that the socket has. Other `data` listeners then miss it. */
  borrowInput(): void {
    if (this.socket.onBorrowedData === null) this.socket.onBorrowedData = this.onChunk.bind(this);
  }

  /** Closes without flushing. */
  destroy(): void {
    this.socket.destroy();
  }

  private onDrain(): void {
    this.unreadSinceMs = 0;
    this.resumeIfAllowed();
  }

  private resumeIfAllowed(): void {
    if (this.isPaused || this.relayed !== null) return;
    // The pause does not count against the sender's frame timeout.
    if (this.frameSinceMs !== 0) this.frameSinceMs = performance.now();
    this.socket.resume();
  }

  private onData(chunk: Uint8Array): void {
    const { budget, socket } = this;
    if (socket.unshift !== undefined && this.mustWait(chunk)) {
      this.pausedByBudget = true;
      socket.pause();
      socket.unshift(chunk);
      const sinceMs = performance.now();
      budget.wait(() => this.endWait(performance.now() - sinceMs));
    } else this.spendOn(chunk);
  }

  private spendOn(chunk: Uint8Array): void {
    this.lastRound = this.budget.round;
    const startMs = performance.now();
    this.onChunk(chunk, chunk.length);
    this.budget.charge(performance.now() - startMs);
  }

  private endWait(waitedMs: number): void {
    const { socket } = this;
    if (this.relayed !== null) return;
    this.pausedByBudget = false;
    if (this.frameSinceMs !== 0) this.frameSinceMs += waitedMs;
    if (socket.destroyed) {
      // A client may have sent its releases and exited.
      const rest = socket.removeAllListeners('data').read?.();
      if (rest) this.spendOn(rest);
      if (this.isGone) this.onGone();
    } else if (!this.isPaused) socket.resume();
  }

  /** A hello never waits, because its connection can be evicted until the hello is accepted. */
  private mustWait(chunk: Uint8Array): boolean {
    if (!this.connection.isProven || this.closedSinceMs !== 0) return false;
    return this.budget.mustWait(chunk.length, this.lastRound);
  }

  /** If a handler pauses reading, the remaining frames of this chunk are still handled. */
  private onChunk(chunk: Uint8Array, length: number): void {
    if (this.closedSinceMs !== 0) return;
    const { assembler, connection, handlers } = this;
    const wasPending = assembler.pendingBytes > 0;
    let frames = 0;
    assembler.push(chunk, length);
    while (assembler.next()) {
      frames += 1;
      const start = assembler.frameStart + FRAME_HEADER_BYTES;
      if (!handlers.onFrame(connection, assembler.bytes, start, assembler.frameEnd)) {
        this.onViolation();
        this.close();
      }
      if (this.closedSinceMs !== 0 || connection.closed) return;
    }
    if (assembler.broken) this.refuseLength();
    else if (assembler.pendingBytes === 0) this.frameSinceMs = 0;
    else if (!wasPending || frames > 0) this.frameSinceMs = performance.now();
  }

  private measure(bytes: Uint8Array, start: number, end: number): number {
    const size = frameBytesAt(bytes, start, end);
    if (size === INVALID) this.isLengthZero = u32At(bytes, start) === 0;
    return size;
  }

  private refuseLength(): void {
    this.onViolation();
    if (this.isLengthZero) appendNotice(this.connection, ErrorCode.BadRequest, 'frame');
    else appendNotice(this.connection, ErrorCode.TooLarge, null);
    this.close();
  }

  /** Input that waits for the budget is handled before the close. */
  private onGone(): void {
    this.isGone = true;
    if (this.pausedByBudget || this.connection.closed) return;
    this.connection.closed = true;
    this.handlers.onClose(this.connection);
  }
}
