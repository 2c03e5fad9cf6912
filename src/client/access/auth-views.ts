/** The results of the queries of client.auth, and their decoding. None contains a secret. */
import type { Verb as AnyVerb } from '../../schema/verbs.js';
import type { Json } from '../../views/event-json.js';
import { rowsOf, textOrNull } from './requests.js';

/** What a role can grant. `holdfast auth verbs` describes each. */
export type Verb = Exclude<AnyVerb, 'self'>;

/** Verbs on the locks whose names start with a prefix. */
export interface Rule {
  /** '' for every lock, and for the verbs that concern the whole cluster. */
  readonly prefix: string;
  readonly verbs: readonly Verb[];
}

/** The caller, as the answering node of the home shard sees it. */
export interface Caller {
  /** While it is false, every caller is `anonymous` and may do everything. */
  readonly isAuthEnabled: boolean;
  readonly principal: string;
  /** The number by which holders, waiters and events name the principal. */
  readonly number: number;
  readonly tenant: string | null;
  readonly roles: readonly string[];
  /** The rules of all its roles. */
  readonly rules: readonly Rule[];
  /** The id of the token that it presented; null for a certificate or no credentials. */
  readonly tokenId: string | null;
  /** The claim `sub` of its JSON Web Token, or the URI names of its certificate, if it has any. */
  readonly subject?: string;
}

export type Login = 'any' | 'token' | 'certificate';

/** Figures that are gathered from all shards. */
export interface Gathered {
  /** The shards that did not answer, so that any use there is left out; absent if all did. */
  readonly missingShards?: readonly string[];
}

export interface ListedToken extends Gathered {
  /** 16 hexadecimal digits. */
  readonly id: string;
  readonly principal: string;
  /** Wall clock in ms since 1970; null for never. An expired token is listed until revoked. */
  readonly expiresAtMs: number | null;
  /** When it was last presented to any shard, to about an hour; absent if no use is on record. */
  readonly lastUsedAtMs?: number;
}

/** A principal with the verb `auth`. */
export interface Administrator {
  readonly name: string;
  readonly tokens: readonly ListedToken[];
}

/** With shards, the tokens' last use is that in any shard. The rest is the home shard's copy. */
export interface AuthStatus extends Gathered {
  readonly isAuthEnabled: boolean;
  /** The role of callers without credentials; null if they are refused. */
  readonly anonymousRole: string | null;
  /** The setting `tls`. */
  readonly tls: 'optional' | 'required';
  /** The first 500, by name. */
  readonly administrators: readonly Administrator[];
}

export interface ListedPrincipal extends Gathered {
  readonly name: string;
  /** The number by which the home shard's holders and events name it. It is never reused. */
  readonly number: number;
  /** With several shards: its number in each that answered. A lock or event names its `shard`. */
  readonly numbers?: Readonly<Record<string, number>>;
  readonly tenant: string | null;
  readonly roles: readonly string[];
  readonly tokens: readonly ListedToken[];
  /** The only kind of credential that it may log in with; absent for any. */
  readonly login?: Login;
  /** How much it has now of what quotas limit, in all shards together. */
  readonly usage: Readonly<Record<'leases' | 'waits' | 'sessions' | 'results', number>>;
}

export interface ListedRole {
  readonly name: string;
  readonly rules: readonly Rule[];
}

function namesOf(value: unknown): string[] {
  return rowsOf(value).map(String);
}

function rulesOf(value: unknown): Rule[] {
  return rowsOf(value).map(({ prefix, verbs }) => {
    return { prefix: String(prefix), verbs: namesOf(verbs) as Verb[] };
  });
}

function gatheredOf({ missing_shards: missing }: Json): Gathered {
  return Array.isArray(missing) && missing.length > 0 ? { missingShards: namesOf(missing) } : {};
}

function administratorOf({ principal, tokens }: Json, gathered: Gathered): Administrator {
  const name = String(principal);
  const tokenOf = ({ token_id: id, expires_at: at, last_used_at: used }: Json): ListedToken => {
    const use = typeof used === 'number' && { lastUsedAtMs: used };
    return {
      id: String(id),
      principal: name,
      expiresAtMs: typeof at === 'number' ? at : null,
      ...use,
      ...gathered,
    };
  };
  return { name, tokens: rowsOf(tokens).map(tokenOf) };
}

export function callerOf(answer: Json): Caller {
  return {
    isAuthEnabled: answer['auth_enabled'] === true,
    principal: String(answer['principal']),
    number: Number(answer['number']),
    tenant: textOrNull(answer['tenant']),
    roles: namesOf(answer['roles']),
    rules: rulesOf(answer['rules']),
    tokenId: textOrNull(answer['token_id']),
    ...(typeof answer['subject'] === 'string' && { subject: answer['subject'] }),
  };
}

export function authStatusOf(answer: Json): AuthStatus {
  return {
    isAuthEnabled: answer['auth_enabled'] === true,
    anonymousRole: textOrNull(answer['anonymous_role']),
    tls: answer['tls'] === 'required' ? 'required' : 'optional',
    administrators: rowsOf(answer['administrators']).map((row) =>
      administratorOf(row, gatheredOf(answer)),
    ),
    ...gatheredOf(answer),
  };
}

export function principalOf(row: Json): ListedPrincipal {
  const numbers: Record<string, number> = { ...Object(row['numbers']) };
  const hasShards = Object.keys(numbers).length > 1 || 'missingShards' in gatheredOf(row);
  return {
    ...administratorOf(row, gatheredOf(row)),
    ...gatheredOf(row),
    number: Number(row['number']),
    ...(hasShards && { numbers }),
    tenant: textOrNull(row['tenant']),
    roles: namesOf(row['roles']),
    ...((row['login'] ?? 'any') !== 'any' && { login: row['login'] as Login }),
    usage: { ...(row['usage'] as ListedPrincipal['usage']) },
  };
}

export function roleOf({ role, rules }: Json): ListedRole {
  return { name: String(role), rules: rulesOf(rules) };
}
