/**
 * Tells a signal that was sent only to `holdfast lock` from one that its job has received too.
 *
 * A service manager signals every process of a service, one after the other, so the watchdog gets
 * such a signal as well. Its absence means something only once the sender has finished. A
 * supervisor is an ancestor of the CLI, and has finished when it sleeps again, however long a busy
 * machine keeps it from running.
 */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { elapsedBetween, type Instant, readInstant } from './deadline.js';
import { readActivity, readProcess } from './process-table.js';

/** The time for a sender that cannot be watched: a terminal, pkill, or a hidden process. */
const POLL_MS = 25;
/** An ancestor that uses this much processor time without sleeping is busy with something else. */
const BUSY_TICKS = 5;
/** Bounds the wait for a sender, and the time between two signals that count as one. */
export const SENDER_MS_MAX = 1_000;

/**
 * A sender other than systemd may have signalled only the CLI and its children, as `pkill -P` does.
 * A job that still runs after this long gets the signal after all.
 */
export const DOUBT_MS = 5_000;

/** The ancestors of a process that are not asleep, with the processor time that each has used. */
function awakeAncestorsOf(pid: number): Map<number, number> {
  const awake = new Map<number, number>();
  for (let row = readProcess(pid); row !== null; row = readProcess(row.parent)) {
    const activity = readActivity(row.parent);
    if (activity?.isAsleep === false) awake.set(row.parent, activity.ticks);
  }
  return awake;
}

/** Resolves when a sender that was under way has finished, and its signals have been handled. */
async function sendersFinished(caller: number): Promise<void> {
  const since = readInstant();
  let senders = [...awakeAncestorsOf(caller)];
  do {
    await sleep(POLL_MS);
    senders = senders.filter(([pid, ticks]) => {
      const activity = readActivity(pid);
      return activity?.isAsleep === false && activity.ticks - ticks < BUSY_TICKS;
    });
  } while (senders.length > 0 && elapsedBetween(since, readInstant()) < SENDER_MS_MAX);
  // Node handles signals between its timers and this.
  await nextTurn();
}

export class SignalWitness {
  /** When each signal last came from another process. */
  private readonly received = new Map<NodeJS.Signals, Instant>();
  /** How often each signal is still to come back from this process itself. */
  private readonly echoes = new Map<NodeJS.Signals, number>();
  private readonly caller = process.ppid;
  private queue = Promise.resolve();

  onSignal(signal: NodeJS.Signals): void {
    const echoes = this.echoes.get(signal) ?? 0;
    if (echoes > 0) this.echoes.set(signal, echoes - 1);
    else this.received.set(signal, readInstant());
  }

  /** Call before this process signals its own group. */
  expectEcho(signal: NodeJS.Signals): void {
    this.echoes.set(signal, (this.echoes.get(signal) ?? 0) + 1);
  }

  /** True if the signal has come, and not long before `at` if that is given. */
  has(signal: NodeJS.Signals, at?: Instant): boolean {
    const receivedAt = this.received.get(signal);
    if (receivedAt === undefined) return false;
    return at === undefined || elapsedBetween(receivedAt, at) < SENDER_MS_MAX;
  }

  forget(signal: NodeJS.Signals): void {
    this.received.delete(signal);
  }

  /** Runs `action` once `has` covers a sender that is under way now. Actions keep their order. */
  afterSenders(action: () => void): void {
    this.queue = Promise.all([this.queue, sendersFinished(this.caller)]).then(action);
  }
}
