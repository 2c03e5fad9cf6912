/** The API for policies: the limits on acquires of the locks under a prefix. */
import { Commands } from '../../schema/commands.js';
import { NOT_AFTER } from '../../schema/not-after.js';
import type { Json } from '../../views/event-json.js';
import { patternSlip } from '../../views/rule-slips.js';
import type { AdminChange, AdminOptions } from '../admin.js';
import { checkInteger, checkOptions, shown } from '../arguments.js';
import type { CallOptions } from '../call-options.js';
import { badRequest } from '../errors.js';
import { markHandled } from '../mark-handled.js';
import { checkPrefix } from '../options.js';
import { refuseSlip } from '../slips.js';
import type { AccessRequests } from './requests.js';

/** Times are in ms. Where a limit is absent, the cluster's settings apply. */
export interface PolicyLimits {
  /** The TTL of an acquire that gives none. */
  readonly ttlMsDefault?: number;
  /** A TTL outside these two is refused. */
  readonly ttlMsMin?: number;
  readonly ttlMsMax?: number;
  /** The longest hold, over all renewals. */
  readonly holdMsMax?: number;
  /** A longer wait is cut to this. */
  readonly waitMsMax?: number;
  /** The longest queue. */
  readonly waitersMax?: number;
  /** A longer `lockDelayMs` is refused. */
  readonly lockDelayMsMax?: number;
  /** A longer `holdMsMin` is refused. */
  readonly holdMsMinMax?: number;
  /** Guards refuse the leases of `best-effort` locks. */
  readonly fencing?: 'required' | 'best-effort';
}

export interface ListedPolicy {
  readonly prefix: string;
  /** The revision at which it was set. */
  readonly revision: number;
  readonly limits: PolicyLimits;
}

/** The limits, as the schema declares them. */
export const POLICY_FIELDS = Commands.PolicySet.fields.filter(
  (field) => !field.isNeeded && field !== NOT_AFTER,
);

/** With `literal: true`, the prefix may have a `*`. */
type NewLimits = PolicyLimits & { readonly literal?: boolean };

function checkLimits(prefix: string, limits: NewLimits): PolicyLimits {
  const keys = POLICY_FIELDS.map(({ key }) => key);
  const { literal, ...given } = checkOptions('policies.set', limits, [...keys, 'literal']);
  const isRemoval = Object.values(given).every((value) => value === undefined);
  if (!isRemoval) refuseSlip(patternSlip({ prefix }), 'literal', literal);
  for (const { name, key, type, min, max } of POLICY_FIELDS) {
    const value = given[key as keyof PolicyLimits];
    if (value === undefined) continue;
    if (type === 'uint') checkInteger(name, value, min, max);
    else if (value !== 'required' && value !== 'best-effort') {
      throw badRequest(name, `${key} is ${shown(value)}, wanted 'required' or 'best-effort'`);
    }
  }
  const { ttlMsMin = 0, ttlMsMax = Number.POSITIVE_INFINITY, ttlMsDefault = ttlMsMin } = given;
  if (ttlMsMin > ttlMsMax) {
    throw badRequest('ttl_ms_min', `ttlMsMin is ${ttlMsMin}, wanted at most ttlMsMax, ${ttlMsMax}`);
  }
  if (ttlMsDefault >= ttlMsMin && ttlMsDefault <= ttlMsMax) return given;
  throw badRequest(
    'ttl_ms_default',
    `ttlMsDefault is ${ttlMsDefault}, wanted ttlMsMin to ttlMsMax`,
  );
}

function policyOf(row: Json): ListedPolicy {
  const set = POLICY_FIELDS.filter(({ name }) => row[name] != null);
  const limits = Object.fromEntries(set.map(({ name, key }) => [key, row[name]]));
  return { prefix: String(row['prefix']), revision: Number(row['revision']), limits };
}

/**
 * A lock has the policy of its longest prefix. Every call needs the verb `settings`, and rejects as
 * those of client.quotas do.
 *
 * @example
 * const why = { actor: 'ops@bastion', reason: 'ticket 812' };
 * await client.policies.set('jobs/', { holdMsMax: 3_600_000 }, why);
 */
export class Policies {
  readonly #requests: AccessRequests;

  /** Programs have client.policies. */
  constructor(requests: AccessRequests) {
    this.#requests = requests;
  }

  /** The home shard's copy of the policies, in byte order of their prefixes. */
  list(options: CallOptions = {}): AsyncIterable<ListedPolicy> {
    return this.#requests.pages('policies', Commands.Policies, policyOf, options);
  }

  /** Replaces the policy of `prefix` with these limits, for later acquires. */
  set(prefix: string, limits: NewLimits, options: AdminOptions): Promise<AdminChange> {
    const fields = () => ({ subject: checkPrefix(prefix), ...checkLimits(prefix, limits) });
    return markHandled(this.#requests.change('policies.set', Commands.PolicySet, fields, options));
  }

  /** Removes the policy of exactly this prefix; revision 0 when it had none. */
  remove(prefix: string, options: AdminOptions): Promise<AdminChange> {
    return this.set(prefix, {}, options);
  }
}
