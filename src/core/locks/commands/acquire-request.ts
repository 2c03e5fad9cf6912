/** Checks the fields of an acquire, and applies defaults and policies to them. It reads no lock. */

import { byteText } from '../../../collections/byte-text.js';
import { CAPACITY_MAX, WAIT_UNLIMITED_MS } from '../../../limits.js';
import { OutcomeCode } from '../../../schema/errors.js';
import { FEATURE_LEVEL_UNLIMITED_WAITS, Mode } from '../../../schema/primitives.js';
import type { LeaseOptions } from '../../../schema/rows/lease-options.js';
import {
  DEFAULT_OPTIONS,
  OPTION_COLUMNS,
  optionsOrNull,
  setOption,
} from '../../../schema/rows/lease-options.js';
import {
  BEST_EFFORT,
  leastOf,
  type Policies,
  ttlMessage,
  ttlRangeOf,
} from '../access/policy-rules.js';
import type { Command } from '../command.js';
import { refuseField } from '../dedup/requests.js';
import { fieldAbove } from '../feature-levels.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';

const HOLD_MS_GREATEST = 2 ** 32 - 1;
const NO_POLICIES: Policies = [];

/** A field that is wrong. Without a message, the node explains it by the field's range. */
type Fault = readonly [field: string, message?: string];

/** Fills state.acquire and returns true, or fills `outcome` with BAD_REQUEST. */
export function readAcquire(state: MachineState, command: Command, outcome: Outcome): boolean {
  const policies = policiesOf(state, command);
  const fault =
    (command.hasOptions ? checkModeAndNames(state, command) : null) ??
    readTimes(state, command, policies) ??
    readOptions(state, command, policies);
  if (fault === null) return true;
  refuseField(outcome, OutcomeCode.BadRequest, fault[0]);
  outcome.message = fault[1] ?? '';
  return false;
}

/** True if a policy is why an acquire was refused for `field`. */
export function isRefusedByPolicy(
  state: Pick<MachineState, 'access' | 'settings'>,
  command: Command,
  field: string,
): boolean {
  const policies = policiesOf(state, command);
  const isBeyond = (ms: number, limit: number): boolean =>
    ms > limit && ms <= state.settings.leaseTtlMsGreatest;
  switch (field) {
    case 'ttl_ms':
      return policies.length > 0;
    case 'lock_delay_ms':
      return isBeyond(command.lockDelayMs, leastOf(policies, 'lockDelayMsMax'));
    case 'hold_ms_min':
      return isBeyond(command.holdMsMin, leastOf(policies, 'holdMsMinMax'));
    default:
      return false;
  }
}

/** Empty if no name has a policy. */
function policiesOf({ access }: Pick<MachineState, 'access'>, command: Command): Policies {
  if (access.policyPrefixes.length === 0) return NO_POLICIES;
  const policies = [];
  for (let at = 0; at < command.nameCount; at += 1) {
    policies.push(
      access.policyOf(command.bytes, command.nameOffsetAt(at), command.nameBytesAt(at)),
    );
  }
  return policies.some(Boolean) ? policies : NO_POLICIES;
}

function checkModeAndNames(state: MachineState, command: Command): Fault | null {
  const field = fieldAbove(state.featureLevel, command);
  if (field !== null) return [field.name];
  const { mode, permits, capacity, nameCount, bytes } = command;
  if (mode > Mode.Semaphore) return ['mode', 'mode must be exclusive, shared or semaphore'];
  if (mode === Mode.Semaphore) {
    if (capacity === -1) return ['capacity', 'capacity is needed for a semaphore'];
    if (capacity < 1 || capacity > CAPACITY_MAX) return ['capacity'];
    if (permits === 0 || permits > capacity) {
      return ['permits', `permits is ${permits}; it must be from 1 to the capacity, ${capacity}`];
    }
    return nameCount === 1 ? null : ['more_names', 'more_names does not go with a semaphore'];
  }
  if (permits !== -1) return ['permits', 'permits goes with the mode semaphore only'];
  if (capacity !== -1) return ['capacity', 'capacity goes with the mode semaphore only'];
  if (nameCount === 1) return null;
  const names = new Set<string>();
  for (let at = 0; at < nameCount; at += 1) {
    names.add(byteText(bytes, command.nameOffsetAt(at), command.nameBytesAt(at)));
  }
  return names.size === nameCount ? null : ['more_names', 'more_names repeats a name'];
}

/** Thousands of years, but still exact when a cluster time is added. */
const ENDLESS_MS = 2 ** 48;

export function isUnlimitedWait({ featureLevel }: MachineState, { waitMs }: Command): boolean {
  return waitMs === WAIT_UNLIMITED_MS && featureLevel >= FEATURE_LEVEL_UNLIMITED_WAITS;
}

function readTimes(state: MachineState, command: Command, policies: Policies): Fault | null {
  const { settings, acquire } = state;
  acquire.ttlMs = command.ttlMs === -1 ? settings.leaseTtlMsDefault : command.ttlMs;
  const isUnlimited = isUnlimitedWait(state, command);
  acquire.waitMs = isUnlimited ? ENDLESS_MS : Math.max(0, command.waitMs);
  if (policies.length > 0) {
    const fault = applyPolicies(state, command, policies);
    if (fault !== null) return fault;
  } else if (
    acquire.ttlMs < settings.leaseTtlMsLeast ||
    acquire.ttlMs > settings.leaseTtlMsGreatest
  ) {
    return ['ttl_ms'];
  }
  if (command.waitMs > settings.waitMsGreatest && !isUnlimited) return ['wait_ms'];
  if (command.expectedRevision !== -1 && command.waitMs > 0) return ['expected_revision'];
  if (command.askYield && command.waitMs <= 0) return ['ask_yield', 'ask_yield needs a wait'];
  return null;
}

function applyPolicies(state: MachineState, command: Command, policies: Policies): Fault | null {
  const { acquire } = state;
  const range = ttlRangeOf(policies, state.settings);
  const [least, greatest] = range;
  if (command.ttlMs === -1) {
    const preferred = leastOf(policies, 'ttlMsDefault');
    const ttlMs = Number.isFinite(preferred) ? preferred : acquire.ttlMs;
    acquire.ttlMs = Math.max(least, Math.min(greatest, ttlMs));
  }
  acquire.waitMs = Math.min(acquire.waitMs, leastOf(policies, 'waitMsMax'));
  const { ttlMs } = acquire;
  return ttlMs >= least && ttlMs <= greatest ? null : ['ttl_ms', ttlMessage(ttlMs, range)];
}

function beyondPolicy(field: string, ms: number, limit: number): Fault | null {
  if (ms <= limit) return null;
  return [field, `${field} is ${ms}; by policy it must be at most ${limit} (milliseconds)`];
}

function readOptions(state: MachineState, command: Command, policies: Policies): Fault | null {
  state.acquire.options = null;
  if (!command.hasTerms && policies.length === 0) return null;
  const { lockDelayMs, holdMsMax: asked, holdMsMin } = command;
  const { leaseTtlMsGreatest } = state.settings;
  if (lockDelayMs > leaseTtlMsGreatest) return ['lock_delay_ms'];
  if (asked === 0 || asked > HOLD_MS_GREATEST) return ['hold_ms_max'];
  if (holdMsMin > leaseTtlMsGreatest) return ['hold_ms_min'];
  const tooLong =
    beyondPolicy('lock_delay_ms', lockDelayMs, leastOf(policies, 'lockDelayMsMax')) ??
    beyondPolicy('hold_ms_min', holdMsMin, leastOf(policies, 'holdMsMinMax'));
  if (tooLong !== null) return tooLong;
  const byPolicy = leastOf(policies, 'holdMsMax');
  const holdMsMax = asked === -1 ? byPolicy : Math.min(asked, byPolicy);
  if (holdMsMin > holdMsMax) {
    return ['hold_ms_min', `hold_ms_min is ${holdMsMin}; the maximum hold is ${holdMsMax}`];
  }
  const isBounded = Number.isFinite(holdMsMax);
  if (isBounded && !command.acceptsHoldMax) {
    const why = `the lease would end after ${holdMsMax} ms, whatever is renewed`;
    return [
      'accepts_hold_max',
      `accepts_hold_max is needed: ${why}. Older clients must be upgraded`,
    ];
  }
  state.acquire.options = optionsOrNull(optionsOf(command, isBounded ? holdMsMax : 0, policies));
  return null;
}

function optionsOf(command: Command, holdMsMax: number, policies: Policies): LeaseOptions {
  const { mode, bytes, ownerOffset, ownerBytes } = command;
  const options = { ...DEFAULT_OPTIONS };
  for (const column of OPTION_COLUMNS) setOption(options, column, Number(command[column.key]));
  options.mode = Math.max(Mode.Exclusive, mode);
  if (mode === Mode.Semaphore) options.permits ||= 1;
  options.setSize = command.nameCount;
  if (ownerOffset >= 0) {
    // A copy, because events keep their options. Buffer's slice would be a view.
    options.owner = Uint8Array.from(bytes.subarray(ownerOffset, ownerOffset + ownerBytes));
  }
  options.holdMsMax = holdMsMax;
  options.asksYield = command.askYield;
  options.isBestEffort = policies.some((policy) => policy?.fencing === BEST_EFFORT);
  return options;
}
