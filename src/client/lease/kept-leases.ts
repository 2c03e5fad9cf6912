/**
 * What a close does about leases that the program has not released. They have ended in this
 * process, so their work is told, but the cluster still has them.
 *
 * Invariant: nothing frees a kept lease but its own release or its expiry. For example, a request
 * has read a balance and ignores its signal. If the close freed its lock, a rival would deposit at
 * once, and the request would then overwrite that.
 */
import { printableJson } from '../../views/shell-quote.js';
import { CLOSE_LOOK_MS, WORK_STOP_MS } from '../bounds.js';
import { isOver } from '../calls/cleanup-queue.js';
import type { ClientContext } from '../context.js';
import { ignore } from '../mark-handled.js';
import type { OwnedLease } from './owned-lease.js';
import { RenewalLoop } from './renewal-loop.js';

const NAMES_SHOWN = 5;
const WORK_ADVICE = 'await the work before the close, or give connect a drainTimeoutMs';
const PLAIN_ADVICE = 'release it before the close, or give releaseAll if all work has stopped';

/** Resolves when `isDone` is true, after `limitMs`, or when the client is closed. */
export async function until(
  context: ClientContext,
  isDone: () => boolean,
  limitMs: number,
): Promise<void> {
  const endMs = context.clock.nowMs() + limitMs;
  const leftMs = (): number => (context.isClosed ? 0 : endMs - context.clock.nowMs());
  while (leftMs() > 0 && !isDone()) await context.pause(Math.min(leftMs(), CLOSE_LOOK_MS));
}

/** How the kept leases stay alive in the cluster. */
export interface Renewal {
  /** The shortest TTL that depends on this renewal, in ms. */
  readonly ttlMs: number;
  renew(): Promise<unknown>;
}

/**
 * Renews `leases` while it waits for their work. Resolves with true if none is kept any more, and
 * otherwise warns.
 */
export async function awaitWork(
  context: ClientContext,
  leases: readonly OwnedLease[],
  renewals: readonly Renewal[],
  deadlineMs: number,
): Promise<boolean> {
  const loops = renewals.map(({ ttlMs: shortestTtlMs, renew }) => {
    const renewable = {
      shortestTtlMs,
      renew: () => renew().then(ignore),
      onFailed: ignore,
      onUnanswered: ignore,
    };
    return new RenewalLoop(context, renewable, context.clock.nowMs());
  });
  for (const loop of loops) loop.renewNow();
  const haveReturned = (): boolean => leases.every(({ isKept }) => !isKept);
  await until(context, haveReturned, Math.min(WORK_STOP_MS, deadlineMs));
  for (const loop of loops) loop.stop();
  const kept = leases.filter(({ isKept }) => isKept);
  const names = kept.map(({ name }) => printableJson(name));
  if (names.length === 0) return true;
  const more = names.length > NAMES_SHOWN ? ` and ${names.length - NAMES_SHOWN} more` : '';
  const shown = `${names.slice(0, NAMES_SHOWN).join(', ')}${more}`;
  const fate = 'each lock stays taken until its release or the end of its TTL';
  const advice = kept.some(({ works }) => works === 0) ? PLAIN_ADVICE : WORK_ADVICE;
  const message = `the lease of ${shown} has outlasted a close; ${fate}; ${advice}`;
  context.warn?.(message, 'HOLDFAST_KEPT_LOCK');
  return false;
}

/**
 * Records that no work runs under `leases` outside withLock. Resolves when the leases that a close
 * has kept only for such work are released.
 */
export async function giveUp(leases: readonly OwnedLease[], deadlineMs: number): Promise<void> {
  for (const lease of leases) lease.isGivenUp = true;
  const releases = leases.map((lease) => lease.releaseIfDue(deadlineMs)?.promise);
  for (const result of await Promise.allSettled(releases)) {
    if (result.status === 'rejected' && !isOver(result.reason)) throw result.reason;
  }
}
