/** Policies per prefix in the naive machine (docs/reference/semantics.md). */

import { OutcomeCode } from '../../src/schema/errors.js';
import { EventKind } from '../../src/schema/events.js';
import type { ModelCommand, ModelOutcome, PolicyLimits } from './model-types.js';
import type { NaiveMachine } from './naive-machine.js';
import type { Policy } from './naive-records.js';

const POLICIES_MAX = 256;
const NONE = Number.POSITIVE_INFINITY;

/** The policy of the longest prefix of `name`. */
export function policyOf(machine: NaiveMachine, name: string): Policy | undefined {
  const covering = machine.policies.filter(({ prefix }) => name.startsWith(prefix));
  if (covering.length > 1) machine.note('covered by several policies');
  return covering.sort((a, b) => b.prefix.length - a.prefix.length)[0];
}

/** The least of a limit among the policies of `names`; infinite when none has it. */
export function leastLimit(
  machine: NaiveMachine,
  names: readonly string[],
  limit: Exclude<keyof PolicyLimits, 'fencing'>,
): number {
  return Math.min(...names.map((name) => policyOf(machine, name)?.[limit] ?? NONE));
}

/** The TTLs that all `names` allow. A policy counts only if its revision is below `before`. */
export function ttlRange(
  machine: NaiveMachine,
  names: readonly string[],
  before = NONE,
): { least: number; greatest: number } {
  const { leaseTtlMsLeast, leaseTtlMsGreatest } = machine.settings;
  let [least, greatest] = [0, NONE];
  for (const name of names) {
    const found = policyOf(machine, name);
    if (found !== undefined && found.revision >= before) machine.note('policy newer than a lease');
    const policy: PolicyLimits = found !== undefined && found.revision < before ? found : {};
    const ttls = [policy.ttlMsDefault, policy.ttlMsMin, policy.ttlMsMax].flatMap((ms) => ms ?? []);
    least = Math.max(least, policy.ttlMsMin ?? Math.min(leaseTtlMsLeast, ...ttls));
    greatest = Math.min(greatest, policy.ttlMsMax ?? Math.max(leaseTtlMsGreatest, ...ttls));
  }
  return { least, greatest };
}

/** The limits that are given, in a fixed order. */
export function givenLimits(limits: PolicyLimits): PolicyLimits {
  const given = Object.entries(limits).filter(([, value]) => value !== undefined);
  return Object.fromEntries(given.sort(([a], [b]) => (a < b ? -1 : 1)));
}

function faultOf(limits: PolicyLimits): string | undefined {
  const { fencing = 'required', ttlMsMin = 0, ttlMsMax = NONE, ttlMsDefault = ttlMsMin } = limits;
  if (fencing !== 'required' && fencing !== 'best-effort') return 'fencing';
  if (ttlMsMin > ttlMsMax) return 'ttl_ms_min';
  return ttlMsDefault < ttlMsMin || ttlMsDefault > ttlMsMax ? 'ttl_ms_default' : undefined;
}

export function setPolicy(machine: NaiveMachine, command: ModelCommand): Partial<ModelOutcome> {
  const { subject: prefix, ...rest } = command.policy ?? { subject: '' };
  const limits = givenLimits(rest);
  const fault = faultOf(limits);
  if (fault !== undefined) return { code: OutcomeCode.BadRequest, blob: fault };
  const isRemoval = Object.keys(limits).length === 0;
  const old = machine.policies.find((policy) => policy.prefix === prefix);
  const others = machine.policies.filter((policy) => policy !== old);
  const asOld = JSON.stringify({ prefix, revision: old?.revision, ...limits });
  if (old === undefined ? isRemoval : asOld === JSON.stringify(old)) {
    machine.note('a policy stayed as it was');
    return {};
  }
  if (others.length >= POLICIES_MAX) return { code: OutcomeCode.Limit, blob: 'policies' };
  const revision = machine.emit(EventKind.Settings, { name: '', principal: command.principal }, {});
  if (isRemoval) machine.note('policy removed');
  else others.push({ prefix, revision, ...limits });
  machine.policies = others.sort((a, b) => Buffer.from(a.prefix).compare(Buffer.from(b.prefix)));
  return { revision };
}
