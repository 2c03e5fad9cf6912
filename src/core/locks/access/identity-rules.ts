/** The rules for issuers and bindings. Admission has checked an issuer's URL and keys. */

import { byteText } from '../../../collections/byte-text.js';
import { type Condition, packConditions } from '../../../schema/binding-claims.js';
import { CLAIM_BYTES_MAX } from '../../../schema/identity-commands.js';
import type { Command } from '../command.js';
import {
  type Change,
  invalid,
  type RuleViolation,
  refuseName,
  subjectOf,
  tooMany,
} from './change.js';
import { readMoreClaims } from './more-claims.js';
import { type BindingRecord, bindingName, ISSUERS_MAX } from './records.js';

function noIssuer(name: string): RuleViolation {
  return invalid('issuer_name', `there is no issuer "${name}"`);
}

export function removeBindings(change: Change, of: 'issuer' | 'principal', name: string): void {
  for (const [key, binding] of change.access.all('binding')) {
    if (binding[of] === name) change.put('binding', key);
  }
}

export function setIssuer(change: Change, command: Command): RuleViolation | null {
  const { bytes } = command;
  const name = subjectOf(command);
  const refusal = refuseName('issuer_name', name);
  if (refusal !== null) return refusal;
  const issuer = byteText(bytes, command.issuerOffset, command.issuerBytes);
  const audience = byteText(bytes, command.audienceOffset, command.audienceBytes);
  const jwksUrl = byteText(bytes, command.jwksUrlOffset, command.jwksUrlBytes);
  const jwks = byteText(bytes, command.jwksOffset, command.jwksBytes);
  if ((jwksUrl === '') === (jwks === '')) return invalid('jwks', 'give either jwks_url or jwks');
  const isKnown = change.access.all('issuer').has(name);
  change.put('issuer', name, { issuer, audience, jwksUrl, jwks });
  if (isKnown || change.access.all('issuer').size <= ISSUERS_MAX) return null;
  return tooMany('issuers', `there are ${ISSUERS_MAX} issuers already; remove one`);
}

export function removeIssuer(change: Change, command: Command): RuleViolation | null {
  const name = subjectOf(command);
  if (change.access.get('issuer', name) === undefined) return noIssuer(name);
  change.put('issuer', name);
  removeBindings(change, 'issuer', name);
  return null;
}

function moreClaimsOf({ bytes, moreClaimsOffset, moreClaimsBytes }: Command): Condition[] | null {
  return readMoreClaims(byteText(bytes, moreClaimsOffset, moreClaimsBytes) || '[]');
}

/** Check the command with refuseMoreClaims first. */
function bindingOf(command: Command): BindingRecord {
  const { bytes, byPrefix } = command;
  const issuer = byteText(bytes, command.issuerNameOffset, command.issuerNameBytes);
  const claim = byteText(bytes, command.claimOffset, command.claimBytes) || (issuer && 'sub');
  const value = byteText(bytes, command.valueOffset, command.valueBytes);
  const match = packConditions([{ claim, value, byPrefix }, ...(moreClaimsOf(command) ?? [])]);
  return { principal: subjectOf(command), issuer, ...match };
}

function refuseMoreClaims(command: Command): RuleViolation | null {
  const more = moreClaimsOf(command);
  if (more === null) {
    const form = '[{"claim":"ref","value":"main","by_prefix":false}]';
    return invalid('more_claims', `give a JSON array with texts that are not empty, as ${form}`);
  }
  const { issuer, value } = bindingOf(command);
  if (more.length > 0 && issuer === '') return invalid('more_claims', 'a claim needs an issuer');
  if (value.length <= CLAIM_BYTES_MAX) return null;
  const size = `${value.length} bytes; one binding can have ${CLAIM_BYTES_MAX}`;
  return invalid('more_claims', `the claims and their values take ${size}`);
}

function refuseUri({ claim, value }: BindingRecord): RuleViolation | null {
  if (claim !== '') return invalid('claim', 'a claim needs an issuer');
  if (/^[a-z][a-z\d+.-]*:[!-~]+$/.test(value)) return null;
  return invalid('value', `"${value}" is not a URI, such as spiffe://example.org/worker`);
}

export function setBinding(change: Change, command: Command): RuleViolation | null {
  const { access } = change;
  const refusal = refuseMoreClaims(command);
  if (refusal !== null) return refusal;
  const binding = bindingOf(command);
  const { principal, issuer } = binding;
  if (access.get('principal', principal) === undefined) {
    return invalid('principal', `there is no principal "${principal}"`);
  }
  if (issuer !== '' && access.get('issuer', issuer) === undefined) return noIssuer(issuer);
  const holder = access.get('binding', bindingName(binding))?.principal ?? principal;
  if (holder !== principal) return invalid('value', `this is bound to ${holder}; unbind it first`);
  change.put('binding', bindingName(binding), binding);
  return issuer === '' ? refuseUri(binding) : null;
}

/** True if the binding that a command names exists, for the principal that it names. */
export function hasBinding({ access }: Pick<Change, 'access'>, command: Command): boolean {
  const binding = bindingOf(command);
  return access.get('binding', bindingName(binding))?.principal === binding.principal;
}

/** Refuses a binding that does not exist, because the operator may believe that another is gone. */
export function removeBinding(change: Change, command: Command): RuleViolation | null {
  const refusal = refuseMoreClaims(command);
  if (refusal !== null) return refusal;
  const binding = bindingOf(command);
  if (!hasBinding(change, command)) {
    return invalid('value', `${binding.principal} has no such binding`);
  }
  change.put('binding', bindingName(binding));
  return null;
}
