/** The rules for roles. A role has at most one rule for each prefix. */

import { byteText } from '../../../collections/byte-text.js';
import { CommandKind } from '../../../schema/commands.js';
import { ADMIN_ROLE, GRANTABLE_VERBS, VERB_ROWS, type Verb } from '../../../schema/verbs.js';
import type { Command } from '../command.js';
import {
  type Change,
  invalid,
  listOf,
  type RuleViolation,
  refuseName,
  subjectOf,
} from './change.js';
import type { Rule } from './records.js';

type Roles = Pick<Change, 'access' | 'featureLevel'>;

function refuseRole(name: string): RuleViolation | null {
  if (name === ADMIN_ROLE) return invalid('role', `the role ${ADMIN_ROLE} is built in`);
  return refuseName('role', name);
}

function noRole(name: string): RuleViolation {
  return invalid('role', `there is no role "${name}"`);
}

/** The command's prefix and verbs. */
function ruleOf({ featureLevel }: Roles, command: Command): Rule | RuleViolation {
  const prefix = byteText(command.bytes, command.rulePrefixOffset, command.rulePrefixBytes);
  const words = listOf(command, command.verbsOffset, command.verbsBytes);
  const known = GRANTABLE_VERBS.filter((verb) => (VERB_ROWS[verb].level ?? 0) <= featureLevel);
  const verbs = known.filter((verb) => words.includes(verb)).sort();
  if (verbs.length < words.length || (words.length === 0 && command.verbsOffset >= 0)) {
    const unknown = words.find((word) => !verbs.includes(word as Verb)) ?? '';
    return invalid('verbs', `"${unknown}" is not a verb; they are ${known.join(', ')}`);
  }
  const wide = verbs.find((verb) => VERB_ROWS[verb].scope === 'cluster');
  if (wide === undefined || prefix === '') return { prefix, verbs };
  return invalid('prefix', `the verb ${wide} concerns the whole cluster; give no prefix with it`);
}

/** Replaces the role's rule for a prefix. A rule without verbs is dropped. */
export function putRule(
  change: Change,
  name: string,
  prefix: string,
  verbs: readonly Verb[],
): void {
  const others = change.access.get('role', name)?.rules.filter((rule) => rule.prefix !== prefix);
  const rules = [...(others ?? []), ...(verbs.length === 0 ? [] : [{ prefix, verbs }])];
  rules.sort((left, right) => (left.prefix < right.prefix ? -1 : 1));
  change.put('role', name, { rules });
}

export function verbsAt({ access }: Roles, name: string, prefix: string): readonly Verb[] {
  return access.get('role', name)?.rules.find((rule) => rule.prefix === prefix)?.verbs ?? [];
}

export function grantToRole(change: Change, command: Command): RuleViolation | null {
  const name = subjectOf(command);
  const rule = refuseRole(name) ?? ruleOf(change, command);
  if ('code' in rule) return rule;
  const verbs = new Set([...verbsAt(change, name, rule.prefix), ...rule.verbs]);
  putRule(change, name, rule.prefix, [...verbs].sort());
  return null;
}

/** Refuses a verb that is not in the rule, because the operator may believe that it is gone. */
export function revokeFromRole(change: Change, command: Command): RuleViolation | null {
  const name = subjectOf(command);
  const rule = refuseRole(name) ?? ruleOf(change, command);
  if ('code' in rule) return rule;
  if (change.access.get('role', name) === undefined) return noRole(name);
  const { prefix, verbs } = rule;
  const granted = verbsAt(change, name, prefix);
  if (granted.length === 0) {
    return invalid('prefix', `the role ${name} has no rule for exactly the prefix "${prefix}"`);
  }
  const absent = verbs.find((verb) => !granted.includes(verb));
  if (absent !== undefined) {
    return invalid('verbs', `the rule has ${granted.join(', ')}, but not ${absent}`);
  }
  const kept = verbs.length === 0 ? [] : granted.filter((verb) => !verbs.includes(verb));
  putRule(change, name, prefix, kept);
  return null;
}

export function removeRole(change: Change, command: Command): RuleViolation | null {
  const { access } = change;
  const name = subjectOf(command);
  const refusal = refuseRole(name) ?? (access.all('role').has(name) ? null : noRole(name));
  if (refusal !== null) return refusal;
  const holders = [...access.all('principal')].filter(([, { roles }]) => roles.includes(name));
  const [holder] = holders.map(([principal]) => principal).sort();
  if (holder !== undefined || access.cluster.anonymousRole === name) {
    return invalid('role', `${holder ?? 'every anonymous caller'} still has the role ${name}`);
  }
  change.put('role', name);
  return null;
}

const REVOKE_FIELDS = ['role', 'prefix', 'verbs'];

/** True if a role_remove or role_revoke that was refused for `field` has nothing to take away. */
export function isAbsentFromRoles(roles: Roles, command: Command, field: string): boolean {
  const name = subjectOf(command);
  if (refuseRole(name) !== null) return false;
  if (command.kind === CommandKind.RoleRemove) {
    return field === 'role' && roles.access.get('role', name) === undefined;
  }
  const rule = ruleOf(roles, command);
  if ('code' in rule) return false;
  const isRevoked = (verb: Verb): boolean => rule.verbs.length === 0 || rule.verbs.includes(verb);
  return REVOKE_FIELDS.includes(field) && !verbsAt(roles, name, rule.prefix).some(isRevoked);
}
