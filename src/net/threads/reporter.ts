/** Sends an I/O thread's reports in order. What the ring cannot take is queued. */
import { IO_QUEUE_BYTES_MAX, RECORD_BYTES_MAX } from '../limits.js';
import type { RecordRing } from './record-ring.js';
import { NO_BYTES } from './records.js';

interface Queued {
  readonly report: number;
  readonly slot: number;
  readonly bytes: Uint8Array;
  readonly onSent: (() => void) | undefined;
}

export class Reporter {
  private readonly queue: Queued[] = [];
  private queuedBytes = 0;
  private isFlushDue = false;

  constructor(
    private readonly ring: RecordRing,
    private readonly wakeReader: () => void,
  ) {}

  /**
   * Sends the first `length` bytes, which may exceed a record. Returns false if they were queued;
   * `onSent` is then called when the ring has them.
   */
  send(report: number, slot: number, bytes = NO_BYTES, length = 0, onSent?: () => void): boolean {
    if (length > RECORD_BYTES_MAX) {
      this.send(report, slot, bytes, RECORD_BYTES_MAX);
      const rest = bytes.subarray(RECORD_BYTES_MAX, length);
      return this.send(report, slot, rest, rest.length, onSent);
    }
    if (!this.isFlushDue) setImmediate(this.flush);
    this.isFlushDue = true;
    if (this.queue.length === 0 && this.ring.put(report, slot, bytes, length)) return true;
    this.queue.push({ report, slot, bytes: Buffer.from(bytes.subarray(0, length)), onSent });
    this.queuedBytes += length;
    return false;
  }

  /** The JSON must fit one record. */
  sendJson(report: number, slot: number, value: unknown): void {
    const bytes = Buffer.from(JSON.stringify(value));
    this.send(report, slot, bytes, bytes.length);
  }

  /** Blocks while too much is queued, so that further input stays in the kernel. */
  waitForRoom(meanwhile: () => void): void {
    while (this.queuedBytes > IO_QUEUE_BYTES_MAX) {
      meanwhile();
      this.ring.waitForReader(1);
      this.sendQueued();
    }
  }

  private sendQueued(): void {
    const { queue, ring } = this;
    let sent = 0;
    for (const { report, slot, bytes, onSent } of queue) {
      if (!ring.put(report, slot, bytes, bytes.length)) break;
      sent += 1;
      this.queuedBytes -= bytes.length;
      onSent?.();
    }
    if (sent > 0) queue.splice(0, sent);
    if (ring.takeSleeper()) this.wakeReader();
  }

  private readonly flush = (): void => {
    this.sendQueued();
    this.isFlushDue = this.queue.length > 0;
    if (this.isFlushDue) setTimeout(this.flush, 1);
  };
}
