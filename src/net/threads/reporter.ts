/** Sends an I/O thread's reports in order. It never blocks: what the ring cannot take is queued. */
import { RECORD_BYTES_MAX } from '../limits.js';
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
    return false;
  }

  /** The JSON must fit one record. */
  sendJson(report: number, slot: number, value: unknown): void {
    const bytes = Buffer.from(JSON.stringify(value));
    this.send(report, slot, bytes, bytes.length);
  }

  private readonly flush = (): void => {
    const { queue, ring } = this;
    let sent = 0;
    for (const { report, slot, bytes, onSent } of queue) {
      if (!ring.put(report, slot, bytes, bytes.length)) break;
      sent += 1;
      onSent?.();
    }
    if (sent > 0) queue.splice(0, sent);
    if (ring.takeSleeper()) this.wakeReader();
    this.isFlushDue = queue.length > 0;
    if (this.isFlushDue) setTimeout(this.flush, 1);
  };
}
