/** The command that sets the policy of a prefix, and the query that lists the policies. */
import { NAME_BYTES_MAX } from '../limits.js';
import { type CommandDeclaration, needed, optional } from './define.js';
import { ATTRIBUTION, revisionField } from './fields.js';
import { NOT_AFTER } from './not-after.js';
import { FEATURE_LEVEL_ISOLATION, FEATURE_LEVEL_PRIMITIVES } from './primitives.js';
import { SETTING_RANGES } from './settings.js';

const { leaseTtlMsDefault, waitMsGreatest, waitersPerLockMax } = SETTING_RANGES;
const TTL = { min: leaseTtlMsDefault.least, max: leaseTtlMsDefault.greatest };
const DELAY = { max: TTL.max, level: FEATURE_LEVEL_ISOLATION };

export const POLICY_COMMANDS = {
  PolicySet: {
    number: 50,
    level: FEATURE_LEVEL_PRIMITIVES,
    verb: 'settings',
    meaning: 'Replaces the policy of a prefix, for later acquires. Without any limit, removes it.',
    isAdmin: true,
    request: 'free',
    session: 'forbidden',
    priority: 'high',
    fields: [
      needed('subject', 'text', 'a prefix of lock names; empty for every lock', {
        max: NAME_BYTES_MAX,
        json: 'prefix',
        fault: 'prefix',
      }),
      optional('ttl_ms_default', 'uint', 'the TTL of an acquire that gives none', TTL),
      optional('ttl_ms_min', 'uint', 'a shorter TTL is refused', TTL),
      optional('ttl_ms_max', 'uint', 'a longer TTL is refused', TTL),
      optional('hold_ms_max', 'uint', 'the longest hold, over all renewals', {
        min: TTL.min,
        max: 2 ** 32 - 1,
      }),
      optional('wait_ms_max', 'uint', 'a longer wait is cut to this', {
        max: waitMsGreatest.greatest,
      }),
      optional('waiters_max', 'uint', 'the longest queue', { max: waitersPerLockMax.greatest }),
      optional('fencing', 'text', '"required", or "best-effort": guards refuse the leases', {
        max: 16,
      }),
      ...ATTRIBUTION,
      optional('lock_delay_ms_max', 'uint', 'a longer lock delay is refused', DELAY),
      optional('hold_ms_min_max', 'uint', 'a longer minimum hold is refused', DELAY),
      NOT_AFTER,
    ],
    replyFields: [revisionField('the revision of the change; 0 when nothing changed')],
    http: { method: 'POST', path: '/v1/policies', answer: 'AdminChange' },
  },
} as const satisfies Record<string, CommandDeclaration>;

export const POLICY_QUERIES = {
  Policies: {
    number: 29,
    verb: 'settings',
    meaning: 'Returns all policies, in byte order of prefix.',
    fields: [],
    replyFields: [needed('answer', 'map', 'policies: each with its revision and its fields')],
    http: { method: 'GET', path: '/v1/policies', answer: 'Policies' },
  },
} as const satisfies Record<string, CommandDeclaration>;
