/**
 * The API for authentication: principals, their tokens and roles. A token is drawn in this process,
 * and only its hash is sent.
 */

import { newToken, tokenIdOf } from '../../net/bearer-token.js';
import { Commands } from '../../schema/commands.js';
import { conditionsInJson, siblingsOf } from '../../views/binding-json.js';
import type { Json } from '../../views/event-json.js';
import { alternativeSlip, grantSlip, valueSlip } from '../../views/rule-slips.js';
import { type AdminChange, type AdminOptions, attributionOf } from '../admin.js';
import { checkInteger, checkOptions } from '../arguments.js';
import type { CallOptions } from '../call-options.js';
import { badRequest, isHoldfastError } from '../errors.js';
import { markHandled } from '../mark-handled.js';
import { checkPrefix } from '../options.js';
import { refuseSlip } from '../slips.js';
import {
  type AuthStatus,
  authStatusOf,
  type Caller,
  callerOf,
  type ListedPrincipal,
  type ListedRole,
  type ListedToken,
  type Login,
  principalOf,
  roleOf,
  type Verb,
} from './auth-views.js';
import { type AccessRequests, BEARER_TOKEN, checkAccessName, checkNames } from './requests.js';
import {
  type Binding,
  bindingFields,
  bindingOf,
  type IssuerTerms,
  issuerFields,
  issuerOf,
  type ListedBinding,
  type ListedIssuer,
} from './workloads.js';

export interface AuthEnabling {
  /** The role of callers without credentials. Default: they are refused. */
  readonly anonymousRole?: string | undefined;
  /** Reject with BAD_REQUEST unless exactly these are the administrators. */
  readonly administrators?: readonly string[] | undefined;
}

/** What is absent stays as it is. */
export interface PrincipalChange {
  /** All its roles, at most 16. Each must exist. */
  readonly roles?: readonly string[] | undefined;
  /** The group whose quota it shares; null for none. */
  readonly tenant?: string | null | undefined;
  /** The only kind of credential that it may log in with. `token` includes JSON Web Tokens. */
  readonly login?: Login | undefined;
}

export interface RuleChange {
  readonly verbs: readonly Verb[];
  /** It ends with a separator. A verb that concerns the whole cluster takes no prefix. */
  readonly prefix?: string | undefined;
  /** True to grant on every lock, or under a prefix that has a `*` or no final separator. */
  readonly wide?: boolean | undefined;
}

export interface TokenTerms {
  /** Wall clock in ms since 1970. Default: never. */
  readonly expiresAtMs?: number | undefined;
}

export interface CreatedToken extends ListedToken, AdminChange {
  /** The secret. It is stored nowhere and cannot be shown again. */
  readonly token: string;
}

/** The id of a token that is given by its id or as itself. The error never quotes the value. */
export function checkTokenId(value: string): string {
  const text = typeof value === 'string' ? value.trim() : '';
  if (/^[0-9a-f]{16}$/i.test(text)) return text.toLowerCase();
  if (BEARER_TOKEN.test(text)) return tokenIdOf(text);
  throw badRequest('token_id', 'give the id of a token, 16 hexadecimal digits, or the token');
}

function ruleFields(call: string, role: string, rule: Partial<RuleChange>) {
  const { verbs, prefix = '' } = checkOptions(call, rule, ['verbs', 'prefix', 'wide']);
  const subject = checkAccessName('role', role);
  return { subject, verbs: checkNames('verbs', verbs), rulePrefix: checkPrefix(prefix) };
}

/**
 * Every call but whoAmI needs the verb `auth`. A change resolves with revision 0 if nothing
 * changed. Calls reject with UNAUTHENTICATED, FORBIDDEN, BAD_REQUEST (also for a change that would
 * leave no administrator), LIMIT, OVERLOADED, NO_QUORUM, UNKNOWN_OUTCOME or DEADLINE_PASSED.
 *
 * Reads give the home shard's copy. Only `usage` and `lastUsedAtMs` are gathered from all shards.
 *
 * A change that can widen access expires with its `deadlineMs`, and counts as two requests in
 * quotas. Await each change whose order matters.
 *
 * @example
 * const why = { actor: 'ops@bastion', reason: 'ticket 812' };
 * await client.auth.grant('jobs', { verbs: ['lock', 'watch'], prefix: 'jobs/' }, why);
 * await client.auth.setPrincipal('worker', { roles: ['jobs'] }, why);
 * const { token } = await client.auth.createToken('worker', {}, why);
 */
export class Auth {
  readonly #requests: AccessRequests;

  /** Programs have client.auth. */
  constructor(requests: AccessRequests) {
    this.#requests = requests;
  }

  /** Who this client is, and what it may do. It is answered without a majority too. */
  whoAmI(options: CallOptions = {}): Promise<Caller> {
    return markHandled(this.#requests.read('whoAmI', Commands.WhoAmI, options).then(callerOf));
  }

  /** Whether authentication is on, and who the administrators are. */
  status(options: CallOptions = {}): Promise<AuthStatus> {
    const answer = this.#requests.read('status', Commands.AuthStatus, options);
    return markHandled(answer.then(authStatusOf));
  }

  /**
   * Turns authentication on, or replaces the anonymous role. It needs an administrator, and outside
   * loopback the setting `tls: 'required'`. From then on this client needs credentials too.
   */
  enable(enabling: AuthEnabling, options: AdminOptions): Promise<AdminChange> {
    const fields = () => {
      const given = checkOptions('enable', enabling, ['anonymousRole', 'administrators']);
      const { anonymousRole: role, administrators } = given;
      return {
        roles: role === undefined ? null : checkAccessName('anonymous_role', role),
        administrators: checkNames('administrators', administrators),
      };
    };
    return markHandled(this.#requests.change('enable', Commands.AuthEnable, fields, options));
  }

  /** Lets every caller do everything. Principals, tokens and roles are kept. */
  disable(options: AdminOptions): Promise<AdminChange> {
    return markHandled(this.#requests.change('disable', Commands.AuthDisable, () => ({}), options));
  }

  /** The principals, by name. Each page is linearizable by itself, and has `deadlineMs`. */
  principals(options: CallOptions = {}): AsyncIterable<ListedPrincipal> {
    return this.#requests.pages('principals', Commands.Principals, principalOf, options);
  }

  /** Creates a principal, or changes it. A name has up to 64 letters, digits and `. _ @ -`. */
  setPrincipal(name: string, change: PrincipalChange, options: AdminOptions): Promise<AdminChange> {
    const call = 'setPrincipal';
    const fields = () => {
      const { roles, tenant, login } = checkOptions(call, change, ['roles', 'tenant', 'login']);
      return {
        subject: checkAccessName('principal', name),
        roles: checkNames('roles', roles),
        login: login === undefined ? null : checkAccessName('login', login),
        tenant:
          tenant === undefined ? null : tenant === null ? '' : checkAccessName('tenant', tenant),
      };
    };
    return markHandled(this.#requests.change(call, Commands.PrincipalSet, fields, options));
  }

  /** Removes a principal with its tokens, and ends its connections. Its leases run out. */
  removePrincipal(name: string, options: AdminOptions): Promise<AdminChange> {
    const fields = () => ({ subject: checkAccessName('principal', name) });
    const { PrincipalRemove } = Commands;
    return markHandled(this.#requests.change('removePrincipal', PrincipalRemove, fields, options));
  }

  /** The built-in role `admin`, then the others by name. It pages as principals() does. */
  roles(options: CallOptions = {}): AsyncIterable<ListedRole> {
    return this.#requests.pages('roles', Commands.Roles, roleOf, options);
  }

  /**
   * Adds verbs under a prefix to a role, which is created if it does not exist. Without `wide`, it
   * rejects BAD_REQUEST if the prefix is absent or empty, has a `*`, or lacks a final separator.
   */
  grant(role: string, rule: RuleChange, options: AdminOptions): Promise<AdminChange> {
    const fields = () => {
      const { verbs, ...rest } = ruleFields('grant', role, rule);
      if (!verbs) throw badRequest('verbs', 'grant: give at least one verb');
      refuseSlip(grantSlip(verbs.split(','), rule.prefix ?? ''), 'wide', rule.wide);
      return { ...rest, verbs };
    };
    return markHandled(this.#requests.change('grant', Commands.RoleGrant, fields, options));
  }

  /**
   * Takes back verbs that were granted under exactly this prefix; without `verbs`, all of them.
   * Rejects BAD_REQUEST if one was not granted there.
   */
  revoke(role: string, rule: Partial<RuleChange>, options: AdminOptions): Promise<AdminChange> {
    const fields = () => {
      const all = ruleFields('revoke', role, rule);
      if (all.verbs === '') throw badRequest('verbs', 'revoke: verbs is empty; omit it for all');
      return all;
    };
    return markHandled(this.#requests.change('revoke', Commands.RoleRevoke, fields, options));
  }

  /** Removes a role. Rejects BAD_REQUEST while somebody has it. */
  removeRole(role: string, options: AdminOptions): Promise<AdminChange> {
    const fields = () => ({ subject: checkAccessName('role', role) });
    return markHandled(this.#requests.change('removeRole', Commands.RoleRemove, fields, options));
  }

  /** The tokens of all principals, without their secrets. It pages as principals() does. */
  async *tokens(options: CallOptions = {}): AsyncIterable<ListedToken> {
    for await (const { tokens } of this.principals(options)) yield* tokens;
  }

  /**
   * Gives a principal one more token, up to 16 valid ones. Each call draws a new one, so repeating
   * a `requestId` rejects REQUEST_MISMATCH. After UNKNOWN_OUTCOME a token that nobody knows may be
   * listed.
   */
  createToken(principal: string, terms: TokenTerms, options: AdminOptions): Promise<CreatedToken> {
    return markHandled(this.#createToken(principal, terms, options));
  }

  /** Revokes a token and ends its connections. Given the token itself, it sends only the id. */
  revokeToken(idOrToken: string, options: AdminOptions): Promise<AdminChange> {
    const fields = () => ({ subject: checkTokenId(idOrToken) });
    return markHandled(this.#requests.change('revokeToken', Commands.TokenRevoke, fields, options));
  }

  /** The issuers of JSON Web Tokens, by name. */
  issuers(options: CallOptions = {}): AsyncIterable<ListedIssuer> {
    return this.#requests.pages('issuers', Commands.Issuers, issuerOf, options);
  }

  /** Adds an issuer, or replaces its terms and keeps its bindings. */
  setIssuer(name: string, terms: IssuerTerms, options: AdminOptions): Promise<AdminChange> {
    const fields = () => issuerFields(name, terms);
    return markHandled(this.#requests.change('setIssuer', Commands.IssuerSet, fields, options));
  }

  /** Removes an issuer with its bindings, and ends the connections of its tokens. */
  removeIssuer(name: string, options: AdminOptions): Promise<AdminChange> {
    const fields = () => ({ subject: checkAccessName('issuer_name', name) });
    return markHandled(
      this.#requests.change('removeIssuer', Commands.IssuerRemove, fields, options),
    );
  }

  /** The bindings of all principals. It pages as principals() does. */
  bindings(options: CallOptions = {}): AsyncIterable<ListedBinding> {
    return this.#requests.pages('bindings', Commands.Bindings, bindingOf, options);
  }

  /**
   * Lets tokens with a claim, or client certificates with a URI name, log in as `principal`.
   * Without `wide`, it rejects BAD_REQUEST for a `*`, for a prefix without a final separator, and
   * if it leaves out a claim that another binding of the principal tests.
   */
  bind(principal: string, binding: Binding, options: AdminOptions): Promise<AdminChange> {
    return markHandled(this.#bind(principal, binding, options));
  }

  /** Removes a binding and ends its connections. Rejects BAD_REQUEST if there is no such one. */
  unbind(principal: string, binding: Binding, options: AdminOptions): Promise<AdminChange> {
    const fields = () => bindingFields('unbind', principal, binding);
    return markHandled(this.#requests.change('unbind', Commands.BindingRemove, fields, options));
  }

  async #bind(principal: string, binding: Binding, options: AdminOptions): Promise<AdminChange> {
    const fields = bindingFields('bind', principal, binding);
    const { issuerName, claim, value, byPrefix, moreClaims } = fields;
    const own = { principal, issuer_name: issuerName, claim, value, by_prefix: byPrefix };
    const conditions = conditionsInJson({ ...own, more_claims: moreClaims });
    refuseSlip(valueSlip(conditions), 'wide', binding.wide);
    attributionOf('bind', options);
    const timeLeft = this.#requests.timeLeft(options);
    if (issuerName !== null && binding.wide !== true) {
      const rows: Json[] = [];
      const deadline = { deadlineMs: timeLeft.ms };
      const all = this.#requests.pages('bindings', Commands.Bindings, (row) => row, deadline);
      for await (const row of all) rows.push(row);
      refuseSlip(alternativeSlip(conditions, siblingsOf(own, rows)), 'wide', false);
    }
    const rest = { ...options, deadlineMs: timeLeft.ms };
    return this.#requests.change('bind', Commands.BindingSet, () => fields, rest);
  }

  async #createToken(
    name: string,
    terms: TokenTerms,
    options: AdminOptions,
  ): Promise<CreatedToken> {
    const call = 'createToken';
    const principal = checkAccessName('principal', name);
    const { expiresAtMs: at } = checkOptions(call, terms, ['expiresAtMs']);
    const expiresAt =
      at === undefined ? null : checkInteger('expires_at', at, 1, undefined, 'expiresAtMs');
    const { token, hash, id } = newToken();
    const fields = () => ({ subject: principal, tokenHash: hash, expiresAt });
    const change = await this.#requests
      .change(call, Commands.TokenAdd, fields, options)
      .catch((error: unknown) => {
        if (isHoldfastError(error) && error.details.shards !== undefined) {
          error.message += `. Also revoke the token ${id}, which other shards may have`;
        }
        throw error;
      });
    return { token, id, principal, expiresAtMs: expiresAt, ...change };
  }
}
