/**
 * The main thread's end of a connection that an I/O thread reads and writes.
 *
 * It behaves like a net.Socket, so framing, timeouts and back-pressure need no second
 * implementation. It also emits `plainText` or `secure` when a node with TLS knows which it is.
 */
import { EventEmitter } from 'node:events';
import type { ByteSocket } from '../byte-socket.js';
import { RECORD_BYTES_MAX } from '../limits.js';
import type { RecordRing } from './record-ring.js';
import { NO_BYTES, Order } from './records.js';

/** From this backlog on `write` returns false, and `drain` follows. */
const HIGH_WATER_BYTES = 64 * 1_024;
/** A paused socket reads this many chunks, so that it still notices a disconnect. */
const HELD_CHUNKS_MAX = 2;
/** A UTF-16 code unit takes at most three bytes of UTF-8. */
const SHORT_TEXT_MAX = 4_096;
const encodedText = Buffer.allocUnsafeSlow(3 * SHORT_TEXT_MAX);
const borrowedInput = Buffer.allocUnsafeSlow(RECORD_BYTES_MAX);

/** What a socket uses of its thread. */
export interface SocketThread {
  readonly backlogs: Int32Array;
  send(order: number, slot: number, bytes: Uint8Array, length: number): void;
}

export class ThreadSocket extends EventEmitter implements ByteSocket {
  readonly copiesWrites = true;
  destroyed = false;
  writable = true;
  onBorrowedData: ((bytes: Uint8Array, length: number) => void) | null = null;
  private isPaused = false;
  private awaitsDrain = false;
  /** What the thread has read during a pause. Null in it stands for the end. */
  private held: (Buffer | null)[] | null = null;

  constructor(
    private readonly thread: SocketThread,
    private readonly slot: number,
    readonly remoteAddress: string | undefined,
    private readonly allowsHalfOpen: boolean,
  ) {
    super();
  }

  get writableLength(): number {
    return this.destroyed ? 0 : Atomics.load(this.thread.backlogs, this.slot);
  }

  write(data: Uint8Array | string): boolean {
    if (!this.writable) return false;
    if (typeof data !== 'string') return this.writeBytes(data, data.length);
    if (data.length > SHORT_TEXT_MAX) return this.write(Buffer.from(data));
    return this.writeBytes(encodedText, encodedText.write(data));
  }

  end(): void {
    if (this.writable) this.order(Order.End);
    this.writable = false;
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    if (!this.isPaused) return;
    this.isPaused = false;
    if (this.held !== null) process.nextTick(() => this.deliverHeld());
  }

  destroy(): void {
    this.order(Order.Destroy);
    this.onClosed();
  }

  /** The thread has read the bytes `start` … `end` of `reports`. */
  onRecord(reports: RecordRing, start: number, end: number): void {
    if (this.onBorrowedData === null || this.isPaused || this.held !== null) {
      this.onInput(reports.copy(start, end));
    } else this.onBorrowedData(reports.copy(start, end, borrowedInput), end - start);
  }

  /** The thread has read `chunk`, or with null the end of the input. */
  onInput(chunk: Buffer | null): void {
    if (this.isPaused && chunk !== null) this.held ??= [];
    if (this.held === null) this.deliver(chunk);
    else if (this.held.push(chunk) === HELD_CHUNKS_MAX) this.order(Order.Pause);
  }

  onDrained(): void {
    this.awaitsDrain = this.writableLength >= HIGH_WATER_BYTES;
    if (this.awaitsDrain) this.order(Order.AwaitDrain);
    else this.emit('drain');
  }

  onClosed(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.writable = false;
    this.held = null;
    process.nextTick(() => this.emit('close'));
  }

  private writeBytes(bytes: Uint8Array, length: number): boolean {
    const { thread, slot } = this;
    const backlog = Atomics.add(thread.backlogs, slot, length) + length;
    for (let at = 0; at < length; at += RECORD_BYTES_MAX) {
      const rest = at === 0 ? bytes : bytes.subarray(at);
      thread.send(Order.Write, slot, rest, Math.min(length - at, RECORD_BYTES_MAX));
    }
    if (backlog < HIGH_WATER_BYTES) return true;
    if (!this.awaitsDrain) this.order(Order.AwaitDrain);
    this.awaitsDrain = true;
    return false;
  }

  /** After the close the slot may be another connection's, so nothing is sent. */
  private order(order: number): void {
    if (!this.destroyed) this.thread.send(order, this.slot, NO_BYTES, 0);
  }

  private deliver(chunk: Buffer | null): void {
    if (chunk !== null) {
      this.emit('data', chunk);
      return;
    }
    // As with a net.Socket, the replica has a turn between the last bytes and the end.
    setImmediate(() => {
      if (!this.destroyed) this.emit('end');
      if (!this.allowsHalfOpen) this.end();
    });
  }

  /** The thread reads again only when nothing is held, which bounds what is held. */
  private deliverHeld(): void {
    while (this.held !== null && !this.isPaused) {
      const chunk = this.held.shift();
      if (chunk === undefined) {
        this.held = null;
        this.order(Order.Resume);
      } else this.deliver(chunk);
    }
  }
}
