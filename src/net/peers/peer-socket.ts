/**
 * Framing and checksums for either end of a peer connection. An oversized or corrupt frame closes
 * the connection, because the bytes after it cannot be trusted.
 */
import type { Socket } from 'node:net';
import { crc32 } from 'node:zlib';
import { assert } from '../../collections/assert.js';
import { PEER_FRAME_BYTES_MAX } from '../../limits.js';
import { BATCH_BYTES_MAX } from '../../replica/limits.js';
import { FrameAssembler } from '../../wire/client/frame-assembler.js';
import { OutBuffer } from '../../wire/msgpack/out-buffer.js';
import { INVALID } from '../../wire/msgpack/reader.js';
import {
  isPeerFrameIntact,
  PEER_HEADER_BYTES,
  peerFrameBytesAt,
} from '../../wire/peer/messages.js';
import { PEER_HANDSHAKE_BYTES_MAX } from '../limits.js';
import { writeOut } from '../socket-writer.js';

/** The checksum of peer frames. */
export function checksum(bytes: Uint8Array): number {
  return crc32(bytes);
}

export interface PeerSocketOwner {
  /** A verified frame body, valid only until this returns. Return false to close the connection. */
  onBody(bytes: Uint8Array, start: number, end: number): boolean;
  /** Called once when the connection ends. `reason` is for the log. */
  onEnd(reason: string): void;
  /** Called before the connection is closed for what the other end sent. */
  onViolation?(): void;
}

export class PeerSocket {
  readonly out = new OutBuffer();
  /** Large frames are accepted only after the handshake. */
  isHandshakeDone = false;
  private reason = 'the other end closed';
  private isEnded = false;
  private isDetached = false;
  private isFinished = false;
  private readonly onData = (chunk: Buffer): void => this.onChunk(chunk);
  private readonly assembler: FrameAssembler;

  constructor(
    private readonly socket: Socket,
    private readonly owner: PeerSocketOwner,
  ) {
    // Under load every frame is a batch. There are few peers, so each keeps a large buffer instead
    // of allocating one per frame.
    const measure = (bytes: Uint8Array, start: number, end: number) =>
      this.measure(bytes, start, end);
    this.assembler = new FrameAssembler(measure, 2 * BATCH_BYTES_MAX);
    socket.on('data', this.onData);
    socket.on('error', (error) => {
      this.reason = error.message;
    });
    socket.on('close', () => {
      this.isEnded = true;
      if (!this.isDetached) this.owner.onEnd(this.reason);
    });
  }

  /** Bytes that the kernel has not taken yet, including `out`. */
  get unsentBytes(): number {
    return this.out.length + this.socket.writableLength;
  }

  flush(): void {
    if (this.isEnded) this.out.clear();
    else writeOut(this.socket, this.out);
  }

  /** Flushes, then closes, so that a rejected peer receives the reason. */
  finish(reason: string): void {
    this.reason = reason;
    this.isFinished = true;
    this.flush();
    this.socket.destroySoon();
  }

  /** Hands the socket over to another protocol. The owner receives no more events. */
  detach(): Socket {
    assert(!this.isDetached, 'peer socket: it is handed over once');
    this.isDetached = true;
    this.socket.off('data', this.onData);
    return this.socket;
  }

  /** Closes without flushing. */
  destroy(reason: string): void {
    if (this.isEnded || this.socket.destroyed) return;
    this.reason = reason;
    this.socket.destroy();
  }

  private refuse(reason: string): void {
    this.owner.onViolation?.();
    this.destroy(reason);
  }

  private measure(bytes: Uint8Array, start: number, end: number): number {
    const size = peerFrameBytesAt(bytes, start, end);
    const bodyMax = this.isHandshakeDone ? PEER_FRAME_BYTES_MAX : PEER_HANDSHAKE_BYTES_MAX;
    return size - PEER_HEADER_BYTES > bodyMax ? INVALID : size;
  }

  private onChunk(chunk: Uint8Array): void {
    const { assembler } = this;
    if (this.socket.destroyed || this.isFinished) return;
    assembler.push(chunk);
    while (assembler.next()) {
      const { bytes, frameStart, frameEnd } = assembler;
      if (!isPeerFrameIntact(bytes, frameStart, frameEnd, checksum)) {
        this.refuse('a frame has a wrong checksum');
        return;
      }
      if (!this.owner.onBody(bytes, frameStart + PEER_HEADER_BYTES, frameEnd)) {
        this.refuse('a frame is invalid');
        return;
      }
      if (this.socket.destroyed || this.isDetached || this.isFinished) return;
    }
    if (assembler.broken) this.refuse('a frame is empty or too long');
  }
}
