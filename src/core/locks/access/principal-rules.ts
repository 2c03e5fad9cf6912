/** The rules for principals and their tokens, and for turning authentication on and off. */

import { byteText } from '../../../collections/byte-text.js';
import { hexOf } from '../../../collections/bytes.js';
import { FEATURE_LEVEL_SYNC } from '../../../schema/shards/layout.js';
import { ADMIN_ROLE, ANONYMOUS } from '../../../schema/verbs.js';
import type { Command } from '../command.js';
import type { AccessTable } from './access-table.js';
import {
  administratorsOf,
  type Change,
  invalid,
  listOf,
  type RuleViolation,
  refuseName,
  subjectOf,
  tooMany,
} from './change.js';
import { removeBindings } from './identity-rules.js';
import {
  FORMER_NAMES_MAX,
  ROLES_PER_PRINCIPAL_MAX,
  Switch,
  TOKEN_ID_DIGITS,
  TOKENS_PER_PRINCIPAL_MAX,
} from './records.js';

const RESERVED_NAMES: readonly string[] = [ANONYMOUS, 'cluster'];

function refuseRoles(
  access: AccessTable,
  field: string,
  roles: readonly string[],
): RuleViolation | null {
  const unknown = roles.find((role) => role !== ADMIN_ROLE && !access.all('role').has(role));
  if (unknown === undefined) return null;
  return invalid(field, `there is no role "${unknown}"; granting it a verb creates it`);
}

function noPrincipal(name: string): RuleViolation {
  return invalid('principal', `there is no principal "${name}"`);
}

export function setPrincipal(change: Change, command: Command): RuleViolation | null {
  const { access } = change;
  const { bytes, rolesOffset, rolesBytes, tenantOffset, tenantBytes } = command;
  const name = subjectOf(command);
  if (RESERVED_NAMES.includes(name)) return invalid('principal', `the name "${name}" is reserved`);
  const known = access.get('principal', name);
  const roles = rolesOffset < 0 ? (known?.roles ?? []) : listOf(command, rolesOffset, rolesBytes);
  const tenant =
    tenantOffset < 0 ? (known?.tenant ?? '') : byteText(bytes, tenantOffset, tenantBytes);
  if (roles.length > ROLES_PER_PRINCIPAL_MAX) {
    return tooMany('roles', `a principal can have ${ROLES_PER_PRINCIPAL_MAX} roles`);
  }
  const refusal =
    refuseName('principal', name) ??
    (tenant === '' ? null : refuseName('tenant', tenant)) ??
    refuseRoles(access, 'roles', roles);
  if (refusal !== null) return refusal;
  const { loginOffset, loginBytes } = command;
  const login =
    loginOffset < 0 ? (known?.login ?? 'any') : byteText(bytes, loginOffset, loginBytes);
  const isNone = login === 'none' && change.featureLevel >= FEATURE_LEVEL_SYNC;
  if (login !== 'any' && login !== 'token' && login !== 'certificate' && !isNone) {
    return invalid('login', `login is "${login}"; it must be token, certificate or any`);
  }
  const record = { number: numberFor(change, name), tenant, roles, tokens: known?.tokens ?? [] };
  change.put('principal', name, login === 'any' ? record : { ...record, login });
  return null;
}

function numberFor(change: Change, name: string): number {
  const { access } = change;
  const known = access.get('principal', name);
  if (known === undefined) change.putCluster({ lastPrincipal: access.cluster.lastPrincipal + 1 });
  return known?.number ?? access.cluster.lastPrincipal;
}

/** Earlier tokens of this principal end, because anyone may have made them. */
export function initializeAuth(change: Change, command: Command): RuleViolation | null {
  const { isAuthEnabled, isTlsRequired } = change.access.cluster;
  if (isAuthEnabled) return invalid('principal', 'authentication is on already');
  const name = subjectOf(command);
  removeLogins(change, name);
  const number = numberFor(change, name);
  change.put('principal', name, {
    number,
    tenant: '',
    roles: [ADMIN_ROLE],
    tokens: [],
    login: 'token',
  });
  change.put('switch', Switch.Initialized, true);
  change.putCluster({ isAuthEnabled: true, isTlsRequired: isTlsRequired || command.requiresTls });
  return addToken(change, command);
}

/** Removes the records that refer to a principal or its tokens. */
function removeLogins(change: Change, name: string): void {
  removeBindings(change, 'principal', name);
  for (const { hash } of change.access.get('principal', name)?.tokens ?? []) {
    change.put('use', hash.slice(0, TOKEN_ID_DIGITS));
  }
}

function keepFormerName(change: Change, name: string, number: number): void {
  change.put('former', String(number), { name });
  const former = change.access.all('former');
  if (former.size > FORMER_NAMES_MAX) {
    change.put('former', String(Math.min(...[...former.keys()].map(Number))));
  }
}

/** The new principal can do nothing until its further facts are stored. */
export function createPrincipal(change: Change, name: string): void {
  if (change.access.all('principal').has(name)) return;
  const number = numberFor(change, name);
  change.put('principal', name, { number, tenant: '', roles: [], tokens: [], login: 'none' });
}

/** Returns false if there is no such principal. */
export function dropPrincipal(change: Change, name: string): boolean {
  const known = change.access.get('principal', name);
  if (known === undefined) return false;
  removeLogins(change, name);
  change.put('principal', name);
  keepFormerName(change, name, known.number);
  return true;
}

export function removePrincipal(change: Change, command: Command): RuleViolation | null {
  const name = subjectOf(command);
  return dropPrincipal(change, name) ? null : noPrincipal(name);
}

export function addToken(change: Change, command: Command): RuleViolation | null {
  const { access } = change;
  const { bytes, tokenHashOffset, tokenHashBytes, expiresAt } = command;
  const name = subjectOf(command);
  const known = access.get('principal', name);
  if (known === undefined) return noPrincipal(name);
  const hash = hexOf(bytes.subarray(tokenHashOffset, tokenHashOffset + tokenHashBytes));
  if (known.tokens.some((token) => token.hash === hash)) return null;
  const id = hash.slice(0, TOKEN_ID_DIGITS);
  if (access.get('revoked', id) !== undefined) {
    return invalid('token_hash', `the token ${id} was revoked; make a new token`);
  }
  if (access.ownerOfToken(id) !== undefined) {
    return invalid('token_hash', 'another token has the same id; make a new token');
  }
  if (known.tokens.length >= TOKENS_PER_PRINCIPAL_MAX) {
    const limit = `a principal can have ${TOKENS_PER_PRINCIPAL_MAX} tokens, expired ones included`;
    return tooMany('tokens', `${limit}; revoke one first`);
  }
  const tokens = [...known.tokens, { hash, expiresAt: Math.max(0, expiresAt) }];
  change.put('principal', name, { ...known, tokens });
  return null;
}

export function revokeToken(change: Change, command: Command): RuleViolation | null {
  const id = subjectOf(command);
  const name = change.access.ownerOfToken(id) ?? '';
  const known = change.access.get('principal', name);
  if (known === undefined) return invalid('token_id', 'no token has this id');
  const tokens = known.tokens.filter(({ hash }) => !hash.startsWith(id));
  change.put('use', id);
  change.put('principal', name, { ...known, tokens });
  return null;
}

export function enableAuth(change: Change, command: Command): RuleViolation | null {
  const { access } = change;
  const { bytes, rolesOffset, rolesBytes, administratorsOffset, administratorsBytes } = command;
  const anonymousRole = byteText(bytes, rolesOffset, rolesBytes);
  const refusal = refuseRoles(access, 'anonymous_role', anonymousRole ? [anonymousRole] : []);
  if (refusal !== null) return refusal;
  if (administratorsOffset >= 0) {
    const actual = administratorsOf(access).join(', ');
    if (actual !== listOf(command, administratorsOffset, administratorsBytes).join(', ')) {
      return invalid('administrators', 'these are not the administrators; list them again');
    }
  }
  change.putCluster({ isAuthEnabled: true, anonymousRole });
  return null;
}

export function disableAuth(change: Change): null {
  change.putCluster({ isAuthEnabled: false, anonymousRole: '' });
  return null;
}
