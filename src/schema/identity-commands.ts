/** The commands for issuers of signed tokens and for bindings, and what nodes log about logins. */
import { ACCESS_NAME_BYTES_MAX } from '../limits.js';
import { AUTH, answer, PAGE, PRINCIPAL, post, subject, TOKEN_HASH } from './access-commands.js';
import { type CommandDeclaration, needed, optional } from './define.js';
import { ATTRIBUTION } from './fields.js';
import { NOT_AFTER } from './not-after.js';
import { FEATURE_LEVEL_ISOLATION } from './primitives.js';
import { FEATURE_LEVEL_SYNC } from './shards/layout.js';

/** The longest issuer, audience, URL and bound value. */
export const CLAIM_BYTES_MAX = 512;
export const CLAIM_NAME_BYTES_MAX = 128;
/** With its quotes escaped, a key set must fit one record. */
export const KEY_SET_BYTES_MAX = 8_192;
/** How many tokens one TokensUsed names. */
export const USED_TOKENS_MAX = 256;

const CHANGE = { ...AUTH, level: FEATURE_LEVEL_ISOLATION } as const;
const REPORT = {
  level: FEATURE_LEVEL_ISOLATION,
  verb: 'auth',
  isInternal: true,
  isRepeatable: true,
  priority: 'high',
  replyFields: [],
} as const;

const TEXT = { min: 1, max: CLAIM_BYTES_MAX };
const NAME = { min: 1, max: ACCESS_NAME_BYTES_MAX };
const ISSUER = subject('issuer_name', 'the name by which bindings refer to the issuer');
/** BindingSet has a field after these, so append a new one to each command instead. */
const BINDING = [
  PRINCIPAL,
  optional('issuer_name', 'text', 'the issuer; default: a URI name of client certificates', NAME),
  optional('claim', 'text', 'a claim, or a JSON Pointer to a nested one; default: sub', {
    min: 1,
    max: CLAIM_NAME_BYTES_MAX,
  }),
  needed('value', 'text', 'the value of the claim, or the URI', TEXT),
  optional('by_prefix', 'bool', 'true to match everything that begins with the value'),
  ...ATTRIBUTION,
  optional(
    'more_claims',
    'text',
    'claims that must match too, as a JSON array of {claim, value, by_prefix} on one line',
    { level: FEATURE_LEVEL_SYNC, min: 1, max: 4 * CLAIM_BYTES_MAX },
  ),
] as const;

export const IDENTITY_COMMANDS = {
  IssuerSet: {
    ...CHANGE,
    number: 76,
    meaning: 'Adds or replaces an issuer of JSON Web Tokens. Give either jwks_url or jwks.',
    fields: [
      ISSUER,
      needed('issuer', 'text', 'the claim iss of its tokens', TEXT),
      needed('audience', 'text', 'what the claim aud must contain', TEXT),
      optional('jwks_url', 'text', 'where each node fetches the public keys', TEXT),
      optional('jwks', 'text', 'the public keys, as a JSON Web Key Set on one line', {
        min: 1,
        max: KEY_SET_BYTES_MAX,
      }),
      ...ATTRIBUTION,
      NOT_AFTER,
    ],
    http: post('/v1/auth/issuers/{issuer_name}'),
  },
  IssuerRemove: {
    ...CHANGE,
    number: 77,
    meaning: 'Removes an issuer with its bindings, and ends the connections of its tokens.',
    fields: [ISSUER, ...ATTRIBUTION],
    http: post('/v1/auth/issuers/{issuer_name}/remove'),
  },
  BindingSet: {
    ...CHANGE,
    number: 78,
    meaning: 'Lets tokens with a claim, or certificates with a URI name, log in as a principal.',
    fields: [...BINDING, NOT_AFTER],
    http: post('/v1/auth/principals/{principal}/bind'),
  },
  BindingRemove: {
    ...CHANGE,
    number: 79,
    meaning: 'Removes a binding, and ends the connections that depend on it.',
    fields: BINDING,
    http: post('/v1/auth/principals/{principal}/unbind'),
  },
  AuthInit: {
    ...CHANGE,
    number: 80,
    meaning: 'Creates an administrator with a token and turns authentication on, in one step.',
    isInternal: true,
    fields: [
      PRINCIPAL,
      TOKEN_HASH,
      optional('requires_tls', 'bool', 'true to set tls=required too'),
      ...ATTRIBUTION,
    ],
  },
  TokensUsed: {
    ...REPORT,
    number: 81,
    meaning: 'Records when tokens were last presented. It has no event.',
    fields: [
      needed('token_ids', 'text', 'separated by commas', { max: 17 * USED_TOKENS_MAX }),
      needed('used_at', 'uint', 'wall clock, ms since 1970'),
    ],
  },
  Sender: {
    ...REPORT,
    number: 82,
    meaning:
      'Tells the audit stream and the other shards who sent the next operation of the entry.',
    fields: [
      optional('by_token_id', 'text', 'the id of the token that was presented', NAME),
      optional('by_address', 'text', 'the caller’s IP address', NAME),
      optional('by_subject', 'text', 'the claim sub, or the URI names of the certificate', TEXT),
      optional('sent_once', 'bool', 'shards: the caller sends it to no other shard', {
        level: FEATURE_LEVEL_SYNC,
        json: null,
      }),
      optional('by_binding', 'bytes', 'shards: the name of the binding that admitted the caller', {
        level: FEATURE_LEVEL_SYNC,
        max: 2 * CLAIM_BYTES_MAX,
        json: null,
      }),
    ],
  },
} as const satisfies Record<string, CommandDeclaration>;

export const IDENTITY_QUERIES = {
  Issuers: {
    number: 30,
    verb: 'auth',
    meaning: 'Returns the issuers, each with the keys that the answering node has.',
    fields: [],
    replyFields: answer('issuers'),
    http: { method: 'GET', path: '/v1/auth/issuers', answer: 'Issuers' },
  },
  Bindings: {
    number: 31,
    verb: 'auth',
    meaning: 'Returns a page of the bindings.',
    fields: PAGE,
    replyFields: answer('bindings, next_cursor'),
    http: { method: 'GET', path: '/v1/auth/bindings', answer: 'BindingPage' },
  },
} as const satisfies Record<string, CommandDeclaration>;
