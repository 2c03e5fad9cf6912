/**
 * A node's I/O threads. They make the system calls and do the TLS of client connections, which
 * cost far more than the operations that they carry. The main thread still accepts each connection.
 */
import type { Socket } from 'node:net';
import type { PortName, PortPolicy } from '../port-policy.js';
import type { Duplicate } from './descriptors.js';
import { IoThread } from './io-thread.js';
import type { ThreadSocket } from './thread-socket.js';

const CHECK_MS = 1_000;

export interface IoThreadsOptions {
  readonly count: number;
  /** This many connections stay on the main thread, where a request needs no hand-off. */
  readonly keptMax: number;
  readonly duplicate: Duplicate;
  readonly policy: PortPolicy;
  onFailure(reason: string): void;
}

export class IoThreads {
  /** True while input may wait for a millisecond, because its batch would wait anyway. */
  mayDefer: () => boolean = () => false;
  private readonly threads: readonly IoThread[];
  private checker: NodeJS.Timeout | undefined;
  private kept = 0;
  private isPolling = false;

  constructor(private readonly options: IoThreadsOptions) {
    const onWake = (): void => {
      if (!this.isPolling) this.poll();
    };
    const events = { onWake, onFailure: options.onFailure };
    this.threads = Array.from(
      { length: options.count },
      () => new IoThread(options.policy, events),
    );
  }

  /** The connections of each thread. */
  get connectionCounts(): number[] {
    return this.threads.map((thread) => thread.connectionCount);
  }

  /** The sockets that were destroyed, and whose descriptors are still open. */
  get closingCount(): number {
    return this.threads.reduce((sum, thread) => sum + thread.closingCount, 0);
  }

  async started(): Promise<void> {
    await Promise.all(this.threads.map((thread) => thread.started));
  }

  /**
   * Moves a socket to the thread with the fewest. It must have been accepted in this tick, so that
   * nothing was read from it. Returns null if it stays on the main thread.
   */
  take(socket: Socket, port: PortName): ThreadSocket | null {
    const { keptMax, duplicate } = this.options;
    const thread = this.threads.reduce((best, each) =>
      each.connectionCount < best.connectionCount ? each : best,
    );
    const descriptor = this.kept >= keptMax && thread.hasRoom ? duplicate(socket) : -1;
    if (descriptor < 0) {
      this.kept += 1;
      socket.once('close', () => {
        this.kept -= 1;
      });
      return null;
    }
    const moved = thread.open(socket, descriptor, port);
    socket.destroy();
    return moved;
  }

  /** From now on, finds stalled threads and passes reloaded certificates on. */
  supervise(): void {
    this.checker = setInterval(() => {
      for (const thread of this.threads) thread.check(CHECK_MS);
    }, CHECK_MS).unref();
  }

  async close(): Promise<void> {
    clearInterval(this.checker);
    await Promise.all(this.threads.map((thread) => thread.close()));
  }

  /** Runs at most once between two turns, so that input cannot hold up consensus. */
  private readonly poll = (): void => {
    this.isPolling = true;
    let reports = 0;
    for (const thread of this.threads) {
      thread.reports.takeSleeper();
      reports += thread.poll();
    }
    if (reports > 0 && this.mayDefer()) setTimeout(this.poll, 1);
    else setImmediate(this.sleep);
  };

  private readonly sleep = (): void => {
    if (this.threads.every((thread) => thread.reports.trySleep())) this.isPolling = false;
    else this.poll();
  };
}
