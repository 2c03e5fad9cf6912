/**
 * The time by which a command under a lock must have exited.
 *
 * The watchdog may read a deadline late, so it is absolute, on two clocks that all processes share:
 * the monotonic clock, and the uptime, which also advances during a suspend. The deadline has
 * passed once either clock reaches it.
 */
import { uptime } from 'node:os';
import { elapsedWithSuspend, UPTIME_QUANTUM_MS } from '../../client/time/clock.js';

/** A point in time on both clocks. They advance together unless the machine is suspended. */
export interface Instant {
  readonly monotonicMs: number;
  readonly uptimeMs: number;
  /** The resolution of `uptimeMs`. */
  readonly uptimeStepMs?: number;
}

/** The deadline that the watchdog enforces. */
export interface SafeDeadline extends Instant {
  /** The group gets SIGTERM when this much is left, and at most this long before SIGKILL. */
  readonly terminateLeadMs: number;
  /** The group gets SIGKILL when this much is left. */
  readonly killLeadMs: number;
}

export function readInstant(): Instant {
  const monotonicMs = Number(process.hrtime.bigint()) / 1e6;
  return { monotonicMs, uptimeMs: uptime() * 1_000, uptimeStepMs: UPTIME_QUANTUM_MS };
}

function clamp(value: number, least: number, greatest: number): number {
  return Math.min(Math.max(value, least), greatest);
}

/**
 * The deadline of a lease that is safe for another `remainingMs`.
 *
 * @param before must be read before `remainingMs`, so that a stall between the two reads shortens
 *   the deadline instead of extending it.
 * @param ttlMs sets the lead times: a quarter for SIGTERM (200 ms to 5 s) and a tenth for SIGKILL
 *   (100 ms to 1 s). The latter allows for scheduling delays on a busy machine.
 */
export function deadlineFrom(before: Instant, remainingMs: number, ttlMs: number): SafeDeadline {
  return {
    monotonicMs: before.monotonicMs + remainingMs,
    uptimeMs: before.uptimeMs + remainingMs,
    terminateLeadMs: clamp(ttlMs / 4, 200, 5_000),
    killLeadMs: clamp(ttlMs / 10, 100, 1_000),
  };
}

/** Milliseconds from one instant to another, including time in which the machine was suspended. */
export function elapsedBetween(from: Instant, to: Instant): number {
  const awakeMs = to.monotonicMs - from.monotonicMs;
  return elapsedWithSuspend(awakeMs, to.uptimeMs - from.uptimeMs, to.uptimeStepMs ?? 0);
}

/** Milliseconds until the deadline; negative when it has passed. */
export function remainingUntil(deadline: Instant, now: Instant): number {
  return -elapsedBetween(deadline, now);
}

/** The action that is due for a running command. */
export type Due = 'nothing' | 'terminate' | 'kill';

/** @param terminatedAt when SIGTERM was sent, or null if it was not. */
export function whatIsDue(deadline: SafeDeadline, terminatedAt: Instant | null, now: Instant): Due {
  const remainingMs = remainingUntil(deadline, now);
  if (remainingMs <= deadline.killLeadMs) return 'kill';
  if (terminatedAt === null) {
    return remainingMs <= deadline.terminateLeadMs ? 'terminate' : 'nothing';
  }
  const waitedMs = elapsedBetween(terminatedAt, now);
  return waitedMs >= deadline.terminateLeadMs ? 'kill' : 'nothing';
}

/** The longest interval between clock checks, which bounds the delay after a suspend. */
const POLL_MS = 50;

/** How long the watchdog may sleep before an action could be due: 1 to POLL_MS. */
export function msUntilNextCheck(deadline: SafeDeadline, now: Instant): number {
  const remainingMs = remainingUntil(deadline, now);
  const untilKillMs = remainingMs - deadline.killLeadMs;
  const untilTerminateMs = remainingMs - deadline.terminateLeadMs;
  return clamp(untilTerminateMs > 0 ? untilTerminateMs : untilKillMs, 1, POLL_MS);
}
