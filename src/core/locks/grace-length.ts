/**
 * How long a restored cluster waits for the leases of the state that it replaces (I2).
 *
 * Invariant: the period of a restore outlasts every lease and lock delay that the old cluster can
 * have promised under this state's settings and policies. That includes those of an earlier
 * cluster, until this state has granted a lock in its place.
 */

import { SETTING_RANGES, type Settings } from '../../schema/settings.js';
import { type TtlLimits, ttlRangeOf } from './access/policy-rules.js';
import { hasGrantedSinceRestore, isWaitingAfterRestore, restoreOf } from './access/restore-mark.js';
import type { MachineState } from './machine-state.js';

export const FEATURE_LEVEL_RESTART_GRACE = 13;

const { leaseTtlMsGreatest: LEASE, sessionTtlMsGreatest: SESSION } = SETTING_RANGES;
/** The longest TTL with the longest lock delay that any settings allow. */
const HOLD_MS_MAX = Math.max(LEASE.greatest, SESSION.greatest) + LEASE.greatest;

/** The longest TTL that the settings or a policy allow, with the longest lock delay, in ms. */
export function allowedHoldMs(settings: Settings, policies: Iterable<TtlLimits>): number {
  const { leaseTtlMsGreatest, sessionTtlMsGreatest } = settings;
  let ttlMs = Math.max(leaseTtlMsGreatest, sessionTtlMsGreatest);
  for (const policy of policies) ttlMs = Math.max(ttlMs, ttlRangeOf([policy], settings)[1]);
  return ttlMs + leaseTtlMsGreatest;
}

export function allowedHoldOf({
  settings,
  access,
}: Pick<MachineState, 'settings' | 'access'>): number {
  return allowedHoldMs(settings, access.all('policy').values());
}

/** The grace period of a restore of `source` as the shard `place.self`, or without shards. */
export function restorePeriodMs(
  source: Pick<MachineState, 'settings' | 'access' | 'shards' | 'featureLevel'>,
  estimateMs: number,
  place: { readonly self: number; readonly shards: readonly unknown[] } = source.shards,
): number {
  // Another shard's state knows none of this one's leases, which may be older than the settings.
  const isForeign = place.self !== source.shards.self;
  // The rejoin may learn of such leases from other backups, but an older level cannot record that.
  const isForgetful = place.shards.length > 0 && source.featureLevel < FEATURE_LEVEL_RESTART_GRACE;
  return Math.max(estimateMs, allowedHoldOf(source), isForeign || isForgetful ? HOLD_MS_MAX : 0);
}

/** Who asks for the estimate: the restore of a backup, or a rejoin that asks a running shard. */
type Use = 'backup' | 'rejoin';

function owesWholeWait(state: MachineState, use: Use): boolean {
  const isWaiting = isWaitingAfterRestore(state);
  // Until its first grant, a shard also reports its whole period apart from the estimate.
  if (use === 'rejoin') return isWaiting && state.shards.isAttached;
  // A node's own wait is not in the state, so only a grant shows that the wait is over.
  return isWaiting || !hasGrantedSinceRestore(state);
}

/** What a state that is itself restored still owes to the leases of its predecessor. */
function owedMs(state: MachineState, allowedMs: number, use: Use): number {
  const { shards, grantsFrom, now } = state;
  const record = restoreOf(state);
  const leftMs = Math.max(grantsFrom - now, shards.isAttached ? 0 : shards.restoredGraceMs);
  if (record === undefined || !owesWholeWait(state, use)) return leftMs;
  // Not only the rest is owed, because a call from an old node begins the whole period again.
  const periodMs = Math.max(record.graceMs, leftMs);
  if (periodMs > allowedMs) return periodMs;
  // The estimate of a rejoin is not recorded, so its wait stands for it.
  return Math.max(record.estimateMs, shards.shards.length > 0 ? leftMs : 0);
}

/**
 * The largest TTL in ms among leases, waits, sessions and the defaults, with lock delays. It
 * estimates how long the holder of a lease granted after the backup can still be at work. A minimum
 * hold is left out, because it protects no holder and would stop all other locks for as long.
 */
export function greatestTtl(state: MachineState, use: Use): number {
  const { leases, waits, sessions, settings, now } = state;
  const allowedMs = allowedHoldOf(state);
  let greatest = Math.max(settings.leaseTtlMsDefault, owedMs(state, allowedMs, use));
  for (const { ttlMsDefault = 0, ttlMsMin = 0 } of state.access.all('policy').values()) {
    greatest = Math.max(greatest, ttlMsDefault, ttlMsMin);
  }
  for (let slot = 0; slot <= sessions.slots.highest; slot += 1) {
    if (sessions.isLive(slot)) greatest = Math.max(greatest, sessions.ttlMs[slot] as number);
  }
  for (const claims of [leases, waits]) {
    for (let slot = 0; slot <= claims.slots.highest; slot += 1) {
      if (!claims.isLive(slot) || claims.isSetEntry(slot)) continue;
      const delayMs = claims.lockDelayMs[slot] as number;
      // A renewal with a shorter TTL keeps the earlier deadline.
      const hasFloor = claims === leases && !leases.isDelay(slot);
      const keptMs = hasFloor ? (leases.deadlineFloor[slot] as number) - now : 0;
      greatest = Math.max(greatest, Math.max(claims.ttlMs[slot] as number, keptMs) + delayMs);
      // A delay from before the settings were lowered can follow the longest TTL that they allow.
      const excessMs = delayMs - settings.leaseTtlMsGreatest;
      if (excessMs > 0) greatest = Math.max(greatest, allowedMs + excessMs);
    }
  }
  return greatest;
}
