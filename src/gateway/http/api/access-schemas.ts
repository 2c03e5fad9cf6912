/** The JSON Schemas of the responses about principals, roles, quotas, policies and settings. */
import { QUOTA_LIMITS, QUOTA_SCOPES } from '../../../core/locks/access/records.js';
import { Commands } from '../../../schema/commands.js';
import { NOT_AFTER } from '../../../schema/not-after.js';
import { SettingNumber } from '../../../schema/settings.js';
import { GRANTABLE_VERBS } from '../../../schema/verbs.js';
import {
  COUNT,
  FENCING,
  FLAG,
  nullable,
  object,
  openEnum,
  type Properties,
  ref,
  type Schema,
  TEXT,
  TIME,
} from './json-schema.js';

function list(items: Schema): Schema {
  return { type: 'array', items };
}

function each(names: readonly string[], schema: Schema): Properties {
  return Object.fromEntries(names.map((name) => [name, schema]));
}

function page(name: string, row: Properties, optional: Properties = {}): Schema {
  const item = object({ ...row, ...optional }, Object.keys(optional));
  return object({ [name]: list(item), next_cursor: nullable(TEXT) });
}

const TLS = openEnum(['optional', 'required']);
const RULES = list(object({ prefix: TEXT, verbs: list(openEnum(GRANTABLE_VERBS)) }));
const EXPIRY = { ...nullable(COUNT), description: 'wall clock, ms since 1970' };
const TOKENS = list(object({ token_id: TEXT, expires_at: EXPIRY, last_used_at: EXPIRY }));
const USAGE = object(each(['leases', 'waits', 'sessions', 'results'], COUNT));
const PRINCIPAL = { principal: TEXT, number: COUNT, tenant: nullable(TEXT), roles: list(TEXT) };
const NUMBERS = {
  type: 'object',
  additionalProperties: COUNT,
  description: 'with shards: its number in each of them, by the name of the shard',
};

const POLICY_LIMITS = Commands.PolicySet.fields.flatMap(({ name, type }) => {
  return type === 'uint' && name !== NOT_AFTER.name ? name : [];
});

export const NEW_TOKEN: Properties = {
  token: { ...TEXT, description: 'the secret; it cannot be shown again' },
  token_id: TEXT,
};

export const ACCESS_SCHEMAS: Properties = {
  WhoAmI: object({
    auth_enabled: FLAG,
    ...PRINCIPAL,
    rules: RULES,
    token_id: nullable(TEXT),
    subject: nullable(TEXT),
  }),
  AuthStatus: object({
    auth_enabled: FLAG,
    anonymous_role: nullable(TEXT),
    tls: TLS,
    administrators: list(object({ principal: TEXT, tokens: TOKENS })),
  }),
  PrincipalPage: page(
    'principals',
    {
      ...PRINCIPAL,
      tokens: TOKENS,
      login: openEnum(['any', 'token', 'certificate', 'none']),
      usage: USAGE,
    },
    { numbers: NUMBERS },
  ),
  Issuers: object({
    issuers: list(
      object({
        ...each(['issuer_name', 'issuer', 'audience'], TEXT),
        ...each(['jwks_url', 'fetch_error'], nullable(TEXT)),
        key_ids: list(TEXT),
      }),
    ),
  }),
  BindingPage: page(
    'bindings',
    {
      ...each(['principal', 'value'], TEXT),
      ...each(['issuer_name', 'claim'], nullable(TEXT)),
      by_prefix: FLAG,
    },
    {
      claims: {
        ...list(object({ claim: TEXT, value: TEXT, by_prefix: FLAG })),
        description: 'all its claims, if it has several; claim and value then hold them packed',
      },
    },
  ),
  RolePage: page('roles', { role: TEXT, rules: RULES }),
  QuotaPage: page('quotas', {
    scope: openEnum(Object.keys(QUOTA_SCOPES)),
    subject: TEXT,
    ...each(QUOTA_LIMITS, nullable(COUNT)),
    used: {
      ...nullable(USAGE),
      description:
        'what counts against these limits; for *, the most of any one subject; ' +
        'null for an address or a lock',
    },
  }),
  DisabledNames: object({ disabled: list(ref('Rule')), cluster_time: TIME }),
  Policies: object({
    policies: list(
      object({
        prefix: TEXT,
        revision: COUNT,
        ...each(POLICY_LIMITS, nullable(COUNT)),
        fencing: nullable(FENCING),
      }),
    ),
  }),
  ShardSyncStatus: object({
    shard: TEXT,
    syncing: { ...FLAG, description: 'true once this shard passes its changes on' },
    position: { ...COUNT, description: 'that of the newest change which this shard has' },
    peers: list(
      object({
        shard: TEXT,
        ...each(['answers', 'syncing', 'needs_choice'], FLAG),
        ...each(['has_position', 'differs_ms', 'differing'], COUNT),
        fault: nullable(TEXT),
        records: list(TEXT),
      }),
    ),
    conflicts: list(
      object({
        cause: openEnum(['discarded', 'overridden']),
        made_in: TEXT,
        made_by: nullable(TEXT),
        records: list(TEXT),
        age_ms: COUNT,
      }),
    ),
  }),
  Settings: object({
    settings: object({
      tls: TLS,
      encryption: TLS,
      ...each([...Object.keys(SettingNumber), 'sessionResultsMax'], COUNT),
    }),
  }),
};
