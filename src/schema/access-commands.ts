/** The commands that manage principals, tokens, roles, quotas and settings, and their queries. */

import { ACCESS_LIST_BYTES_MAX, ACCESS_NAME_BYTES_MAX, NAME_BYTES_MAX } from '../limits.js';
import { type CommandDeclaration, type FieldRow, needed, optional } from './define.js';
import { ATTRIBUTION, revisionField } from './fields.js';
import { NOT_AFTER } from './not-after.js';
import { FEATURE_LEVEL_ISOLATION } from './primitives.js';

/** The feature level of the access state. */
export const FEATURE_LEVEL_ACCESS = 4;
/** Bytes of a SHA-256. */
export const TOKEN_HASH_BYTES = 32;

const CHANGE = {
  level: FEATURE_LEVEL_ACCESS,
  isAdmin: true,
  request: 'free',
  session: 'forbidden',
  priority: 'high',
  replyFields: [revisionField('the revision of the change; 0 when nothing changed')],
} as const;
export const AUTH = { ...CHANGE, verb: 'auth' } as const;
const SETTINGS = { ...CHANGE, verb: 'settings' } as const;

const NAME = { max: ACCESS_NAME_BYTES_MAX };
const LIST = { max: ACCESS_LIST_BYTES_MAX };

/** A field that has another name in HTTP and in errors than in the decoder's properties. */
function shownAs(json: string): { json: string; fault: string } {
  return { json, fault: json };
}

export function subject(json: string, meaning: string): FieldRow<'subject', 'text', true> {
  return needed('subject', 'text', meaning, { ...NAME, min: 1, ...shownAs(json) });
}

export function post(path: string): { method: 'POST'; path: string; answer: string } {
  return { method: 'POST', path, answer: 'AdminChange' };
}

function quota<Name extends string>(
  name: Name,
  what: string,
): FieldRow<`${Name}_max`, 'uint', false> {
  return optional(`${name}_max`, 'uint', `${what}; default: no limit`, shownAs(name));
}

export const PRINCIPAL = subject('principal', 'the name of the principal');
export const TOKEN_HASH = needed(
  'token_hash',
  'bytes',
  'the SHA-256 of the token; its first 8 bytes are its id',
  { min: TOKEN_HASH_BYTES, max: TOKEN_HASH_BYTES, json: null },
);
const ROLE = subject('role', 'the name of the role');
const RULE_PREFIX = optional('rule_prefix', 'text', 'a prefix of lock names; none for every lock', {
  max: NAME_BYTES_MAX,
  ...shownAs('prefix'),
});

export const ACCESS_COMMANDS = {
  PrincipalSet: {
    ...AUTH,
    number: 64,
    meaning: 'Creates a principal, or changes its roles, its tenant or how it may log in.',
    fields: [
      PRINCIPAL,
      optional('roles', 'text', 'all its roles, separated by commas; default: unchanged', LIST),
      optional('tenant', 'text', 'its tenant; empty for none; default: unchanged', NAME),
      ...ATTRIBUTION,
      optional('login', 'text', '"token", "certificate" or "any"; default: unchanged', {
        ...NAME,
        level: FEATURE_LEVEL_ISOLATION,
      }),
      NOT_AFTER,
    ],
    http: post('/v1/auth/principals/{principal}'),
  },
  PrincipalRemove: {
    ...AUTH,
    number: 65,
    meaning:
      'Removes a principal with its tokens and bindings, and ends its connections and waits. ' +
      'Its leases last until they expire.',
    fields: [PRINCIPAL, ...ATTRIBUTION],
    http: post('/v1/auth/principals/{principal}/remove'),
  },
  TokenAdd: {
    ...AUTH,
    number: 66,
    meaning: 'Adds a bearer token to a principal. Only its hash is stored.',
    fields: [
      PRINCIPAL,
      TOKEN_HASH,
      optional('expires_at', 'uint', 'wall clock, ms since 1970; default: never', { min: 1 }),
      ...ATTRIBUTION,
      NOT_AFTER,
    ],
    http: { ...post('/v1/auth/principals/{principal}/tokens'), answer: 'NewToken' },
  },
  TokenRevoke: {
    ...AUTH,
    number: 67,
    meaning: 'Revokes a token, and ends the connections that presented it.',
    fields: [
      { ...subject('token_id', 'the id of the token: 16 hexadecimal digits'), max: 16 },
      ...ATTRIBUTION,
    ],
    http: post('/v1/auth/tokens/{token_id}/revoke'),
  },
  RoleGrant: {
    ...AUTH,
    number: 68,
    meaning: 'Grants verbs under a prefix to a role, which is created if it does not exist.',
    fields: [
      ROLE,
      needed('verbs', 'text', 'separated by commas', LIST),
      RULE_PREFIX,
      ...ATTRIBUTION,
      NOT_AFTER,
    ],
    http: post('/v1/auth/roles/{role}/grant'),
  },
  RoleRevoke: {
    ...AUTH,
    number: 69,
    meaning: 'Takes back verbs that a role was granted under exactly this prefix.',
    fields: [
      ROLE,
      optional('verbs', 'text', 'separated by commas; default: all', LIST),
      RULE_PREFIX,
      ...ATTRIBUTION,
    ],
    http: post('/v1/auth/roles/{role}/revoke'),
  },
  RoleRemove: {
    ...AUTH,
    number: 70,
    meaning: 'Removes a role that nobody has.',
    fields: [ROLE, ...ATTRIBUTION],
    http: post('/v1/auth/roles/{role}/remove'),
  },
  AuthEnable: {
    ...AUTH,
    number: 71,
    meaning:
      'Turns authentication on, or changes the role of anonymous callers. It needs an ' +
      'administrator, and outside loopback the setting tls=required.',
    fields: [
      optional('roles', 'text', 'the role of callers without credentials; default: none', {
        ...NAME,
        ...shownAs('anonymous_role'),
      }),
      optional('administrators', 'text', 'refuse unless these, separated by commas, are all', {
        max: 16 * ACCESS_LIST_BYTES_MAX,
      }),
      ...ATTRIBUTION,
      NOT_AFTER,
    ],
    http: post('/v1/auth/enable'),
  },
  AuthDisable: {
    ...AUTH,
    number: 72,
    meaning: 'Turns authentication off. Principals, tokens and roles are kept.',
    fields: [...ATTRIBUTION, NOT_AFTER],
    http: post('/v1/auth/disable'),
  },
  QuotaSet: {
    ...SETTINGS,
    number: 73,
    meaning: 'Replaces a quota. Without any limit, removes it.',
    fields: [
      needed('scope', 'text', '"principal", "tenant", "address" or "lock"', NAME),
      needed('subject', 'text', 'a name, an IP address, or * for all others; a prefix of locks', {
        max: NAME_BYTES_MAX,
      }),
      quota('rate', 'plain requests a second, or as much other work; for a lock, acquires'),
      quota('leases', 'leases and waits together'),
      quota('waits', 'queued acquires'),
      quota('sessions', 'live sessions'),
      quota('watches', 'watches on one node'),
      quota('results', 'stored results'),
      quota('connections', 'connections to one node'),
      ...ATTRIBUTION,
      NOT_AFTER,
    ],
    http: post('/v1/quotas'),
  },
  SettingsSet: {
    ...SETTINGS,
    number: 74,
    meaning: 'Changes replicated settings, all or none. Existing leases keep their terms.',
    fields: [
      needed('changes', 'text', 'NAME=VALUE, separated by commas', { ...LIST, min: 1 }),
      ...ATTRIBUTION,
      NOT_AFTER,
    ],
    http: post('/v1/settings'),
  },
  Note: {
    number: 75,
    level: FEATURE_LEVEL_ACCESS,
    verb: 'auth',
    meaning: 'Records a refused administrative attempt or a privileged read as an event.',
    isInternal: true,
    isRepeatable: true,
    priority: 'high',
    fields: [
      needed('caller', 'uint', 'the principal that asked', { max: 2 ** 32 - 1 }),
      needed('subject', 'text', 'the command or route', { ...NAME, min: 1, json: 'operation' }),
      needed('code', 'uint', 'the error; 0 for a read that was allowed', { max: 63 }),
      optional('name', 'text', 'the lock or prefix', { max: NAME_BYTES_MAX }),
      optional('refusals', 'uint', 'how many refused attempts this stands for', { min: 1 }),
      optional('address', 'text', 'the caller’s IP address', NAME),
      needed('node_id', 'uint', 'the node that was asked'),
    ],
    replyFields: [],
  },
} as const satisfies Record<string, CommandDeclaration>;

export const PAGE = [
  optional('cursor', 'bytes', 'next_cursor of the previous page', { max: 2 * NAME_BYTES_MAX }),
] as const;

/** A reply of one map, whose members are those of the HTTP response. */
export function answer(meaning: string): readonly [FieldRow<'answer', 'map', true>] {
  return [needed('answer', 'map', meaning)];
}

export const ACCESS_QUERIES = {
  WhoAmI: {
    number: 19,
    verb: 'self',
    meaning: 'Returns the caller’s principal and what it may do.',
    fields: [],
    replyFields: answer('auth_enabled, principal, number, tenant, roles, rules, token_id'),
    http: { method: 'GET', path: '/v1/auth/whoami', answer: 'WhoAmI' },
  },
  AuthStatus: {
    number: 20,
    verb: 'auth',
    meaning: 'Returns whether authentication is on, and the administrators.',
    fields: [],
    replyFields: answer('auth_enabled, anonymous_role, tls, administrators'),
    http: { method: 'GET', path: '/v1/auth', answer: 'AuthStatus' },
  },
  Principals: {
    number: 21,
    verb: 'auth',
    meaning: 'Returns a page of the principals, with the ids of their tokens.',
    fields: PAGE,
    replyFields: answer('principals, next_cursor'),
    http: { method: 'GET', path: '/v1/auth/principals', answer: 'PrincipalPage' },
  },
  Roles: {
    number: 22,
    verb: 'auth',
    meaning: 'Returns a page of the roles.',
    fields: PAGE,
    replyFields: answer('roles, next_cursor'),
    http: { method: 'GET', path: '/v1/auth/roles', answer: 'RolePage' },
  },
  Quotas: {
    number: 23,
    verb: 'settings',
    meaning: 'Returns a page of the quotas.',
    fields: PAGE,
    replyFields: answer('quotas, next_cursor'),
    http: { method: 'GET', path: '/v1/quotas', answer: 'QuotaPage' },
  },
  SettingsGet: {
    number: 24,
    verb: 'status',
    meaning: 'Returns the replicated settings.',
    fields: [],
    replyFields: answer('settings: the value of each by its name'),
    http: { method: 'GET', path: '/v1/settings', answer: 'Settings' },
  },
} as const satisfies Record<string, CommandDeclaration>;
