/** Sets the policy of a prefix, and combines the policies of a request's names. */

import { byteText } from '../../../collections/byte-text.js';
import type { Range } from '../../../schema/define.js';
import type { Settings } from '../../../schema/settings.js';
import type { Command } from '../command.js';
import { type Change, invalid, type RuleViolation, subjectOf, tooMany } from './change.js';
import { POLICIES_MAX, POLICY_LIMITS, type PolicyRecord } from './records.js';

export const BEST_EFFORT = 'best-effort';

/** The policy of each name of a request; undefined where it has none. */
export type Policies = readonly (PolicyRecord | undefined)[];
export type TtlLimits = Pick<PolicyRecord, 'ttlMsMin' | 'ttlMsDefault' | 'ttlMsMax'>;

function refusePolicy(policy: PolicyRecord): RuleViolation | null {
  const { fencing = 'required', ttlMsMin = 0, ttlMsMax = Number.POSITIVE_INFINITY } = policy;
  if (fencing !== 'required' && fencing !== BEST_EFFORT) {
    return invalid('fencing', `fencing is "${fencing}"; it must be required or ${BEST_EFFORT}`);
  }
  if (ttlMsMin > ttlMsMax) return invalid('ttl_ms_min', 'ttl_ms_min must be at most ttl_ms_max');
  const { ttlMsDefault = ttlMsMin } = policy;
  if (ttlMsDefault >= ttlMsMin && ttlMsDefault <= ttlMsMax) return null;
  return invalid('ttl_ms_default', 'ttl_ms_default must lie between ttl_ms_min and ttl_ms_max');
}

/** `revision` is the one that the change will have. */
export function setPolicy(
  change: Change,
  command: Command,
  revision: number,
): RuleViolation | null {
  const { bytes, fencingOffset, fencingBytes } = command;
  const given: [string, number | string][] = POLICY_LIMITS.flatMap((limit) =>
    command[limit] < 0 ? [] : [[limit, command[limit]]],
  );
  if (fencingOffset >= 0) given.push(['fencing', byteText(bytes, fencingOffset, fencingBytes)]);
  const policy = { revision, ...Object.fromEntries(given) };
  const refusal = refusePolicy(policy);
  if (refusal !== null) return refusal;
  const prefix = subjectOf(command);
  const before = change.access.get('policy', prefix);
  if (before && JSON.stringify({ ...before, revision }) === JSON.stringify(policy)) return null;
  change.put('policy', prefix, given.length === 0 ? undefined : policy);
  if (before || change.access.all('policy').size <= POLICIES_MAX || given.length === 0) return null;
  return tooMany('policies', `there are ${POLICIES_MAX} policies already; remove one`);
}

/** The least of one limit among the policies; Infinity if none sets it. */
export function leastOf(policies: Policies, limit: (typeof POLICY_LIMITS)[number]): number {
  let least = Number.POSITIVE_INFINITY;
  for (const policy of policies) least = Math.min(least, policy?.[limit] ?? least);
  return least;
}

/** The TTLs that all the names allow. It may be empty. */
export function ttlRangeOf(
  policies: readonly (TtlLimits | undefined)[],
  settings: Settings,
): Range {
  const { leaseTtlMsLeast: least, leaseTtlMsGreatest: greatest } = settings;
  let from = 0;
  let to = Number.POSITIVE_INFINITY;
  for (const policy of policies) {
    const { ttlMsMin, ttlMsMax, ttlMsDefault } = policy ?? {};
    from = Math.max(from, ttlMsMin ?? Math.min(least, ttlMsDefault ?? least, ttlMsMax ?? least));
    to = Math.min(to, ttlMsMax ?? Math.max(greatest, ttlMsDefault ?? 0, ttlMsMin ?? 0));
  }
  return [from, to];
}

/** Explains a TTL outside that range. */
export function ttlMessage(ttlMs: number, [from, to]: Range): string {
  if (from > to) return 'ttl_ms cannot satisfy the policies of all the names';
  return `ttl_ms is ${ttlMs}; by policy it must be from ${from} to ${to} (milliseconds)`;
}
