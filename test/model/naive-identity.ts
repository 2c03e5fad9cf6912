/** Issuers, bindings, uses of tokens and revoked names in the naive machine. */

import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import type { AccessFields, ModelCommand, ModelOutcome } from './model-types.js';
import { handOver, leave, leaveDead } from './naive-grants.js';
import type { NaiveMachine } from './naive-machine.js';
import {
  type AccessState,
  leaseDeadline,
  type SessionRecord,
  waitDeadline,
} from './naive-records.js';

/** Returns the field that is refused. */
type Rule = (access: AccessState, fields: AccessFields) => string | undefined;

export const ISOLATION_LEVEL = 8;

export function isName(text: string): boolean {
  return text.length <= 64 && /^[a-z\d][\w.@-]*$/i.test(text);
}

export function matchOf({ issuerName = '', claim, value = '', byPrefix = false }: AccessFields) {
  return JSON.stringify([issuerName, claim ?? (issuerName && 'sub'), value, byPrefix]);
}

const setIssuer: Rule = (access, { subject = '', issuer, audience, jwksUrl, jwks }) => {
  access.issuers.set(subject, [issuer, audience, jwksUrl, jwks].join('\n'));
  if (!isName(subject)) return 'issuer_name';
  return Boolean(jwksUrl) === Boolean(jwks) ? 'jwks' : undefined;
};

const bind: Rule = (access, fields) => {
  const { subject = '', issuerName, claim, value = '' } = fields;
  if (!access.principals.has(subject)) return 'principal';
  if (issuerName !== undefined && !access.issuers.has(issuerName)) return 'issuer_name';
  if ((access.bindings.get(matchOf(fields)) ?? subject) !== subject) return 'value';
  access.bindings.set(matchOf(fields), subject);
  if (issuerName !== undefined) return undefined;
  if (claim !== undefined) return 'claim';
  return URL.canParse(value) ? undefined : 'value';
};

const unbind: Rule = ({ bindings }, fields) => {
  const isOwn = bindings.get(matchOf(fields)) === fields.subject;
  return isOwn && bindings.delete(matchOf(fields)) ? undefined : 'value';
};

export const IDENTITY_RULES: readonly (readonly [number, Rule])[] = [
  [CommandKind.IssuerSet, setIssuer],
  [
    CommandKind.IssuerRemove,
    ({ issuers }, { subject = '' }) => (issuers.delete(subject) ? undefined : 'issuer_name'),
  ],
  [CommandKind.BindingSet, bind],
  [CommandKind.BindingRemove, unbind],
];

/** Removes what refers to an issuer, a principal or a token that is gone. */
export function removeOrphans({ bindings, issuers, principals, uses }: AccessState): void {
  for (const [match, principal] of bindings) {
    const [issuer] = JSON.parse(match);
    if (!principals.has(principal) || (issuer && !issuers.has(issuer))) bindings.delete(match);
  }
  const ids = [...principals.values()].flatMap(({ tokens }) =>
    tokens.map(({ hash }) => hash.slice(0, 16)),
  );
  for (const id of uses.keys()) if (!ids.includes(id)) uses.delete(id);
}

/** TokensUsed, or Sender, which names no token. */
export function report({ access }: NaiveMachine, command: ModelCommand): Partial<ModelOutcome> {
  if (command.principal !== 0) return { code: OutcomeCode.Forbidden };
  const { tokenIds = '', usedAt = 0 } = command.access ?? {};
  for (const id of tokenIds.split(',')) access.uses.set(id, usedAt);
  removeOrphans(access);
  return {};
}

export function isRevoked(
  { access, featureLevel }: NaiveMachine,
  claim: { principal: number; names: readonly string[] },
): boolean {
  if (!access.isEnabled || featureLevel < ISOLATION_LEVEL || claim.principal < 2) return false;
  const roles =
    [...access.principals.values()].find(({ number }) => number === claim.principal)?.roles ?? [];
  const rules = roles.flatMap((role) => [...(access.roles.get(role) ?? [])]);
  const isAllowed = (name: string) =>
    rules.some(([prefix, verbs]) => name.startsWith(prefix) && verbs.includes('lock'));
  return !roles.includes('admin') && !claim.names.every(isAllowed);
}

export function holdsRevoked(
  machine: NaiveMachine,
  session: SessionRecord,
  caller: number,
): boolean {
  const live = machine.leasesOfSession(session).filter((each) => leaseDeadline(each) > machine.now);
  if (session.principal === 1 && machine.access.isEnabled && machine.featureLevel >= 13) {
    const named = live.filter(({ principal }) => principal !== 1);
    const isRefused = named.some((each) => each.principal !== caller || isRevoked(machine, each));
    if (isRefused) machine.note('a session of principal 1 may not prolong a lease');
    return isRefused;
  }
  return isRevoked(machine, {
    principal: session.principal,
    names: live.flatMap(({ names }) => names),
  });
}

export function endRevokedWaits(machine: NaiveMachine): void {
  for (const wait of machine.waits.filter((each) => isRevoked(machine, each))) {
    machine.note('a revocation ended a wait');
    if (waitDeadline(wait) <= machine.now) leaveDead(machine, wait);
    else leave(machine, wait, OutcomeCode.Forbidden);
  }
  handOver(machine);
}
