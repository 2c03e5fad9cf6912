/**
 * What a close does about leases whose withLock has not returned. They have ended in this process,
 * so their work is told, but the cluster still has them.
 *
 * Invariant: nothing frees a kept lease but its own release or its expiry. For example, a request
 * has read a balance and ignores its signal. If the close freed its lock, a rival would deposit at
 * once, and the request would then overwrite that.
 */
import { printableJson } from '../../views/shell-quote.js';
import { CLOSE_LOOK_MS, WORK_STOP_MS } from '../bounds.js';
import type { ClientContext } from '../context.js';
import { ignore } from '../mark-handled.js';
import type { OwnedLease } from './owned-lease.js';
import { RenewalLoop } from './renewal-loop.js';

const NAMES_SHOWN = 5;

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
  /** The shortest TTL that depends on it, ms. */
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
  const names = leases.filter(({ isKept }) => isKept).map(({ name }) => printableJson(name));
  if (names.length === 0) return true;
  const more = names.length > NAMES_SHOWN ? ` and ${names.length - NAMES_SHOWN} more` : '';
  const shown = `${names.slice(0, NAMES_SHOWN).join(', ')}${more}`;
  const fate = 'each lock stays taken until its work returns or its TTL ends';
  context.warn?.(`the work under ${shown} has outlasted a close; ${fate}`, 'HOLDFAST_KEPT_LOCK');
  return false;
}
