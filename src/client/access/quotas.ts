/** The API for quotas: rate limits, and bounds on what a principal, tenant, address or lock has. */
import { isIPv6, SocketAddress } from 'node:net';
import { Commands } from '../../schema/commands.js';
import { NOT_AFTER } from '../../schema/not-after.js';
import type { Json } from '../../views/event-json.js';
import { patternSlip } from '../../views/rule-slips.js';
import type { AdminChange, AdminOptions } from '../admin.js';
import { checkInteger, checkOptions } from '../arguments.js';
import type { CallOptions } from '../call-options.js';
import { badRequest } from '../errors.js';
import { markHandled } from '../mark-handled.js';
import { checkPrefix } from '../options.js';
import { refuseSlip } from '../slips.js';
import { type AccessRequests, checkAccessName } from './requests.js';

/** Whom a quota limits. */
export interface QuotaTarget {
  readonly scope: 'principal' | 'tenant' | 'address' | 'lock';
  /** A name or an IP address, or `*` for each one without a quota; for `lock`, a prefix. */
  readonly subject: string;
  /** True to limit a prefix of locks that has a `*`. */
  readonly literal?: boolean;
}

/** Absent: no limit. An address has rate, watches and connections; a lock has rate and waits. */
export interface QuotaLimits {
  /** Requests a second; for a lock, acquires. */
  readonly rate?: number;
  /** Leases and waits together. */
  readonly leases?: number;
  readonly waits?: number;
  readonly sessions?: number;
  /** On one node. */
  readonly watches?: number;
  /** Stored results. */
  readonly results?: number;
  /** To one node. */
  readonly connections?: number;
}

export interface ListedQuota extends QuotaTarget {
  readonly limits: QuotaLimits;
}

/** The limits, as the schema declares them. */
export const QUOTA_FIELDS = Commands.QuotaSet.fields
  .filter((field) => field.type === 'uint' && field !== NOT_AFTER)
  .map(({ json, key, meaning }) => ({ limit: json as keyof QuotaLimits, key, meaning }));

/** A node compares addresses as text, in the form in which its sockets report them. */
function canonicalAddress(text: string): string {
  const bare = text.replace(/^\[(.*)\]$/, '$1');
  if (!isIPv6(bare)) return text;
  const { address } = new SocketAddress({ address: bare, family: 'ipv6' });
  return address.replace(/^::ffff:(?=.*\.)/, '');
}

/** The target as the cluster stores it. Throws BAD_REQUEST. */
export function checkQuotaTarget(target: QuotaTarget): QuotaTarget {
  const given = checkOptions('quota', target, ['scope', 'subject', 'literal']);
  const scope = checkAccessName('scope', given.scope as string) as QuotaTarget['scope'];
  if (typeof given.subject !== 'string') throw badRequest('subject', 'subject must be a string');
  if (scope === 'lock') return { scope, subject: checkPrefix(given.subject) };
  const subject = checkAccessName('subject', given.subject);
  return { scope, subject: scope === 'address' ? canonicalAddress(subject) : subject };
}

function quotaOf(row: Json): ListedQuota {
  const set = QUOTA_FIELDS.filter(({ limit }) => typeof row[limit] === 'number');
  const limits = Object.fromEntries(set.map(({ limit }) => [limit, row[limit]]));
  return { scope: row['scope'] as QuotaTarget['scope'], subject: String(row['subject']), limits };
}

/**
 * Every call needs the verb `settings`, and rejects as those of client.auth do.
 *
 * @example
 * const why = { actor: 'ops@bastion', reason: 'ticket 812' };
 * await client.quotas.set({ scope: 'tenant', subject: 'shop' }, { rate: 500 }, why);
 */
export class Quotas {
  readonly #requests: AccessRequests;

  /** Programs have client.quotas. */
  constructor(requests: AccessRequests) {
    this.#requests = requests;
  }

  /** The home shard's copy of the quotas, by scope and subject. Each page is linearizable. */
  list(options: CallOptions = {}): AsyncIterable<ListedQuota> {
    return this.#requests.pages('quotas', Commands.Quotas, quotaOf, options);
  }

  /** Replaces the target's quota with these limits. Nothing that was already granted is ended. */
  set(target: QuotaTarget, limits: QuotaLimits, options: AdminOptions): Promise<AdminChange> {
    const fields = () => {
      const names = QUOTA_FIELDS.map(({ limit }) => limit);
      const given = checkOptions('quotas.set', limits, names);
      const set = QUOTA_FIELDS.filter(({ limit }) => given[limit] !== undefined);
      const values = set.map(({ limit, key }) => [key, checkInteger(limit, given[limit], 0)]);
      const { scope, subject } = checkQuotaTarget(target);
      if (scope === 'lock' && set.length > 0) {
        refuseSlip(patternSlip({ prefix: subject }), 'literal', target.literal);
      }
      return { scope, subject, ...Object.fromEntries(values) };
    };
    return markHandled(this.#requests.change('quotas.set', Commands.QuotaSet, fields, options));
  }

  /** Removes the target's quota; revision 0 when it had none. */
  remove(target: QuotaTarget, options: AdminOptions): Promise<AdminChange> {
    return this.set(target, {}, options);
  }
}
