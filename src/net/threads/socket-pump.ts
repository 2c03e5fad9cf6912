/** One connection on an I/O thread. It carries bytes between the socket and the rings. */
import { writeSync } from 'node:fs';
import { Socket } from 'node:net';
import { RECORD_BYTES_MAX } from '../limits.js';
import { Report } from './records.js';
import type { Reporter } from './reporter.js';

/** All plain sockets of a thread read into this, which saves an allocation for each read. */
const readBuffer = Buffer.allocUnsafeSlow(RECORD_BYTES_MAX);

/** A TLS socket writes later, and gets this long for its last bytes before it is destroyed. */
const LAST_WRITE_MS_MAX = 250;

export interface PumpHost {
  readonly reporter: Reporter;
  readonly backlogs: Int32Array;
  /** A pump's input did not fit the ring. */
  onQueued(): void;
  /** Called after each step in the life of a socket. It may carry out orders. */
  readonly onWork: () => void;
  onClose(slot: number): void;
}

export class SocketPump {
  /** The TCP socket, and after a handshake the TLS socket. */
  socket: Socket;
  private isTls = false;
  private isClosed = false;
  private isPausedByOrder = false;
  /** True while its last chunk waits for room in the ring. It then reads no more. */
  private isQueued = false;
  private awaitsDrain = false;
  private destroyTimer: NodeJS.Timeout | undefined = undefined;

  /** If it `mayBeTls`, it reports no data before `begin`. From then on the main thread ends it. */
  constructor(
    private readonly host: PumpHost,
    readonly slot: number,
    private readonly descriptor: number,
    mayBeTls: boolean,
    allowHalfOpen: boolean,
  ) {
    const callback = (length: number): boolean => this.onData(readBuffer, length);
    const options = {
      fd: descriptor,
      allowHalfOpen: allowHalfOpen || !mayBeTls,
      readable: true,
      writable: true,
    };
    const onread = mayBeTls ? {} : { onread: { buffer: readBuffer, callback } };
    // 'close' follows every error.
    this.socket = new Socket({ ...options, ...onread }).on('error', host.onWork);
    this.socket.on('close', () => {
      this.isClosed = true;
      clearTimeout(this.destroyTimer);
      host.onClose(slot);
      host.onWork();
    });
    if (!mayBeTls) this.socket.on('end', () => this.report(Report.Ended));
  }

  /** Begins to read `socket`, which is the TCP socket or the TLS socket on it. */
  begin(socket: Socket): void {
    this.isTls = socket !== this.socket;
    this.socket = socket;
    socket.allowHalfOpen = true;
    socket.on('data', (chunk: Buffer) => this.onData(chunk, chunk.length));
    socket.on('end', () => this.report(Report.Ended));
    if (this.isTls) socket.on('error', this.host.onWork);
    this.host.onWork();
  }

  /** The bytes are borrowed for the call. */
  write(bytes: Buffer, start: number, end: number): void {
    const { socket } = this;
    // This also means that the descriptor is still open, and not that of a later connection.
    if (!socket.writable) return;
    const isDirect = !this.isTls && socket.writableLength === 0;
    const taken = isDirect ? this.tryWrite(bytes, start, end) : 0;
    if (taken > 0) this.onTaken(taken);
    if (start + taken === end) return;
    const rest = Buffer.from(bytes.subarray(start + taken, end));
    socket.write(rest, () => this.onTaken(rest.length));
  }

  awaitDrain(): void {
    this.awaitsDrain = true;
    this.onTaken(0);
  }

  setPaused(isPaused: boolean): void {
    this.isPausedByOrder = isPaused;
    this.updateReading();
  }

  end(): void {
    this.socket.end(() => this.report(Report.Finished));
  }

  destroy(): void {
    const { socket } = this;
    if (!this.isTls || socket.writableLength === 0) socket.destroy();
    else this.destroyTimer ??= setTimeout(() => socket.destroy(), LAST_WRITE_MS_MAX);
  }

  /** A write past the stream allocates nothing. The stream deals with EAGAIN and with failures. */
  private tryWrite(bytes: Buffer, start: number, end: number): number {
    try {
      return writeSync(this.descriptor, bytes, start, end - start);
    } catch {
      return 0;
    }
  }

  private onTaken(count: number): void {
    if (this.isClosed) return;
    Atomics.sub(this.host.backlogs, this.slot, count);
    if (this.destroyTimer !== undefined) this.destroy();
    if (!this.awaitsDrain || this.socket.writableLength > 0) return;
    this.awaitsDrain = false;
    this.report(Report.Drained);
  }

  private onData(bytes: Uint8Array, length: number): boolean {
    if (this.isClosed) return true;
    if (!this.host.reporter.send(Report.Data, this.slot, bytes, length, this.onSent)) {
      this.isQueued = true;
      this.updateReading();
      this.host.onQueued();
    }
    this.host.onWork();
    return true;
  }

  private readonly onSent = (): void => {
    this.isQueued = false;
    this.updateReading();
  };

  private updateReading(): void {
    if (this.isPausedByOrder || this.isQueued) this.socket.pause();
    else this.socket.resume();
  }

  /** After the close the slot may be another connection's, so nothing is sent. */
  private report(report: number): void {
    if (!this.isClosed) this.host.reporter.send(report, this.slot);
    this.host.onWork();
  }
}
