/** The main thread's side of one I/O thread: it sends orders, and passes reports to the sockets. */
import type { Socket } from 'node:net';
import { MessageChannel, Worker } from 'node:worker_threads';
import { IO_SLOTS, IO_STALL_MS_MAX } from '../limits.js';
import type { PortName, PortPolicy } from '../port-policy.js';
import { type OnRecord, RecordRing } from './record-ring.js';
import {
  NO_BYTES,
  type OpenOrder,
  Order,
  type RefusedReport,
  Report,
  type SecureReport,
  type ThreadSetup,
} from './records.js';
import { type SocketThread, ThreadSocket } from './thread-socket.js';

const STALLED = `it has stalled for ${IO_STALL_MS_MAX} ms`;

export interface ThreadEvents {
  /** The thread has written a report after `reports.trySleep`. */
  onWake(): void;
  /** The thread has ended or stalled, and its connections are closed. */
  onFailure(reason: string): void;
}

export class IoThread implements SocketThread {
  /** The sockets whose Destroy order the thread has not confirmed. */
  closingCount = 0;
  readonly backlogs = new Int32Array(new SharedArrayBuffer(4 * IO_SLOTS));
  readonly reports = new RecordRing();
  /** Resolves when the thread serves, or has failed. */
  readonly started: Promise<unknown>;
  private readonly ended: Promise<unknown>;
  private readonly orders = new RecordRing();
  private readonly certificates = new MessageChannel();
  private readonly worker: Worker;
  private readonly sockets: (ThreadSocket | null)[] = [];
  private readonly freeSlots: number[] = [];
  private sentCertificate: PortPolicy['certificate'] = null;
  /** The oldest order at the last check, and for how long it had been the oldest. */
  private oldestOrder: number | null = null;
  private stalledMs = 0;
  private isWakeDue = false;
  private isOver = false;

  constructor(
    private readonly policy: PortPolicy,
    private readonly events: ThreadEvents,
  ) {
    const workerData: ThreadSetup = {
      orders: this.orders.memory,
      reports: this.reports.memory,
      backlogs: this.backlogs,
      certificates: this.certificates.port2,
    };
    const transferList = [workerData.certificates];
    const worker = new Worker(new URL('./thread-main.js', import.meta.url), {
      workerData,
      transferList,
    });
    this.worker = worker;
    worker.on('message', () => events.onWake());
    worker.on('error', (error) => this.fail(error.stack ?? error.message));
    worker.on('exit', (code) => this.fail(`it exited with code ${code}`));
    this.ended = new Promise((resolve) => worker.once('exit', resolve));
    this.started = new Promise((resolve) => worker.once('message', resolve).once('exit', resolve));
  }

  get connectionCount(): number {
    return this.sockets.length - this.freeSlots.length;
  }

  get hasRoom(): boolean {
    return !this.isOver && this.connectionCount < IO_SLOTS;
  }

  /** Gives the thread `descriptor`, a duplicate of that of `accepted`. */
  open(accepted: Socket, descriptor: number, port: PortName): ThreadSocket {
    this.sendCertificate();
    const slot = this.freeSlots.pop() ?? this.sockets.length;
    const socket = new ThreadSocket(this, slot, accepted.remoteAddress, accepted.allowHalfOpen);
    this.sockets[slot] = socket;
    Atomics.store(this.backlogs, slot, 0);
    const order = Buffer.from(
      JSON.stringify([descriptor, port, accepted.allowHalfOpen] satisfies OpenOrder),
    );
    this.send(Order.Open, slot, order, order.length);
    return socket;
  }

  /**
   * Blocks while the ring is full, as the writes themselves would. A queue without a bound would
   * let a flood of events delay a renewal's reply. A thread takes orders even while it waits.
   */
  send(order: number, slot: number, bytes: Uint8Array, length: number): void {
    if (order === Order.Destroy) this.closingCount += 1;
    // Waits are counted instead of time, so that a pause of the whole process is no stall.
    for (let waits = 0; !this.isOver && !this.orders.put(order, slot, bytes, length); waits += 1) {
      if (waits === IO_STALL_MS_MAX) this.fail(STALLED);
      this.wake();
      this.policy.onSocketWork?.();
      this.orders.waitForReader(1);
    }
    if (this.isWakeDue) return;
    this.isWakeDue = true;
    process.nextTick(this.wake);
  }

  /** Passes a reloaded certificate on, and finds a stall. It must be called every `intervalMs`. */
  check(intervalMs: number): void {
    this.sendCertificate();
    const oldest = this.orders.oldestUnread();
    const isStalled = oldest !== null && oldest === this.oldestOrder;
    this.stalledMs = isStalled ? this.stalledMs + intervalMs : 0;
    this.oldestOrder = oldest;
    if (this.stalledMs >= IO_STALL_MS_MAX) this.fail(STALLED);
    if (oldest === null) this.send(Order.Probe, 0, NO_BYTES, 0);
  }

  /** Handles the thread's reports, and returns their number. */
  poll(): number {
    return this.reports.drain(this.onReport);
  }

  /** Resolves when the thread has carried out all earlier orders and ended. */
  async close(): Promise<void> {
    this.send(Order.Stop, 0, NO_BYTES, 0);
    this.closeSockets();
    await this.ended;
  }

  private readonly wake = (): void => {
    this.isWakeDue = false;
    if (this.orders.takeSleeper()) this.worker.postMessage(null);
  };

  private readonly onReport: OnRecord = (report, slot, start, end) => {
    if (report === Report.Refused) {
      this.policy.onRefused(...this.jsonAt<RefusedReport>(start, end));
      return;
    }
    const socket = this.sockets[slot] as ThreadSocket;
    if (report === Report.Closed) {
      this.sockets[slot] = null;
      this.freeSlots.push(slot);
      if (socket.destroyed) this.closingCount -= 1;
      socket.onClosed();
    }
    if (socket.destroyed) return;
    if (report === Report.Data) socket.onRecord(this.reports, start, end);
    else if (report === Report.Ended) socket.onInput(null);
    else if (report === Report.Drained) socket.onDrained();
    else if (report === Report.Finished) socket.emit('finish');
    else if (report === Report.PlainText) socket.emit('plainText');
    else socket.emit('secure', ...this.jsonAt<SecureReport>(start, end));
  };

  private sendCertificate(): void {
    const { certificate } = this.policy;
    if (certificate !== this.sentCertificate) this.certificates.port1.postMessage(certificate?.pem);
    this.sentCertificate = certificate;
  }

  private jsonAt<Value>(start: number, end: number): Value {
    return JSON.parse(this.reports.bytes.toString('utf8', start, end));
  }

  private closeSockets(): void {
    this.isOver = true;
    for (const socket of this.sockets) socket?.onClosed();
  }

  private fail(reason: string): void {
    if (this.isOver) return;
    this.closeSockets();
    void this.worker.terminate();
    this.events.onFailure(reason);
  }
}
