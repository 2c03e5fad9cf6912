/**
 * Tells systemd when a node has started, for a unit with Type=notify.
 *
 * The start ends when the node is ready, or when only other machines can make it ready: it waits
 * for the bootstrap, to be added, or for a leader. Otherwise the first node of a cluster would
 * block whatever starts the second. Node has no Unix datagram sockets, so systemd-notify(1) sends
 * the messages. Starting a process stalls a large node, so nothing is sent once it is ready.
 */
import { execFile } from 'node:child_process';
import type { Logger } from '../observe/logger.js';

/** A node that has heard of no leader for this long counts as started. */
export const LEADERLESS_MS = 5_000;
const POLL_MS = 100;

export interface Readiness {
  /** Why /readyz fails; '' if it does not. */
  readonly reason: string;
  /** True while a leader is known and nothing but time is needed. */
  readonly isCatchingUp: boolean;
}

/** Sends assignments such as READY=1, as sd_notify(3) defines them. */
export type Notify = (assignments: readonly string[]) => Promise<void>;

/** Null unless a service manager listens. */
export function systemdNotify(logger: Logger): Notify | null {
  if (!process.env['NOTIFY_SOCKET']) return null;
  return (assignments) =>
    new Promise((resolve) => {
      execFile('systemd-notify', assignments, (error) => {
        if (error !== null) logger.warn({}, `systemd was not notified: ${error.message.trim()}`);
        resolve();
      });
    });
}

export class ServiceNotifier {
  private isStarted = false;
  private status = '';
  private sent = Promise.resolve();
  private timer: NodeJS.Timeout | undefined;

  constructor(private readonly notify: Notify) {}

  /** The node waits for an operator or for other nodes, before it has a cluster. */
  onWaiting(reason: string): void {
    this.report(reason, true);
  }

  /** The node has loaded its state and opened its ports. */
  follow(read: () => Readiness): void {
    let stuckMs = 0;
    this.timer = setInterval(() => {
      const { reason, isCatchingUp } = read();
      stuckMs = isCatchingUp ? 0 : stuckMs + POLL_MS;
      if (reason === '') this.close();
      this.report(reason, reason === '' || stuckMs >= LEADERLESS_MS);
    }, POLL_MS);
  }

  close(): void {
    clearInterval(this.timer);
  }

  private report(reason: string, isStarted: boolean): void {
    const status = reason === '' ? 'started' : `not ready: ${reason.replaceAll('\n', ' ')}`;
    const isNew = isStarted && !this.isStarted;
    if (status === this.status && !isNew) return;
    this.status = status;
    this.isStarted ||= isStarted;
    const assignments = [`STATUS=${status}`, ...(isNew ? ['READY=1'] : [])];
    this.sent = this.sent.then(() => this.notify(assignments));
  }
}
