/**
 * Principals, tokens, roles, quotas and settings in the naive machine. A command works on a copy,
 * which is kept only if nothing refuses it. The bounds on the table's size have their own test.
 */

import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import { EventKind } from '../../src/schema/events.js';
import { areSettingsValid, type Settings } from '../../src/schema/settings.js';
import type { AccessFields, ModelCommand, ModelOutcome } from './model-types.js';
import { endRevokedWaits, IDENTITY_RULES, isName, removeOrphans } from './naive-identity.js';
import type { NaiveMachine } from './naive-machine.js';
import { type AccessState, accessText, type Principal } from './naive-records.js';

type Fields = Partial<ModelOutcome>;
/** Undefined when the command is accepted. */
type Violation = Fields | undefined;
type Rule = (
  access: AccessState,
  fields: AccessFields,
  settings: Settings,
  sender: { readonly principal: number; readonly featureLevel: number },
) => Violation;

const SEEN_ENCRYPTION_LEVEL = 13;
const CLUSTER = 0;
const BUILT_IN = 1;
const NAME_VERBS = ['lock', 'read', 'list', 'watch', 'report', 'audit', 'force', 'disable'];
const CLUSTER_VERBS = [
  ...['status', 'metrics', 'inventory', 'expire', 'members'],
  ...['scrub', 'backup', 'settings', 'auth'],
];
const LIMITS = [
  'rate',
  'leases',
  'waits',
  'sessions',
  'watches',
  'results',
  'connections',
] as const;
const SCOPES = new Map<string, readonly string[]>([
  ['principal', LIMITS],
  ['tenant', LIMITS],
  ['address', ['rate', 'watches', 'connections']],
  ['lock', ['rate', 'waits']],
]);

function bad(field: string): Fields {
  return { code: OutcomeCode.BadRequest, blob: field };
}

function isAddress(text: string): boolean {
  const octets = text.split('.');
  const isOctet = (octet: string): boolean => /^(0|[1-9]\d*)$/.test(octet) && Number(octet) < 256;
  if (octets.length === 4) return octets.every(isOctet);
  const groups = text.split(':');
  return groups.length > 2 && groups.length < 9 && groups.every((g) => /^[\da-f]{0,4}$/.test(g));
}

function items(list: string): string[] {
  const all = list.split(',').map((item) => item.trim());
  return all.filter((item, at) => item !== '' && all.indexOf(item) === at).sort();
}

function isRole(access: AccessState, role: string): boolean {
  return role === 'admin' || access.roles.has(role);
}

/** The principals that can manage authentication, by name. */
export function administrators(access: AccessState): [string, Principal][] {
  const manages = (role: string): boolean =>
    role === 'admin' || access.roles.get(role)?.get('')?.includes('auth') === true;
  return [...access.principals].filter(([, { roles }]) => roles.some(manages));
}

/** Whether `principal` may use a lease or a session of `owner`. */
export function mayUse(machine: NaiveMachine, owner: number, principal: number): boolean {
  if (owner === principal) return true;
  const { isEnabled, lastNumber } = machine.access;
  // The built-in principal hands over when authentication goes on, and inherits when it goes off.
  const isAllowed = isEnabled ? owner === BUILT_IN : principal === BUILT_IN && owner <= lastNumber;
  machine.note(`another's ${isAllowed ? 'used' : 'refused'}, auth ${isEnabled ? 'on' : 'off'}`);
  return isAllowed;
}

const setPrincipal: Rule = (access, { subject = '', roles, tenant, login }) => {
  if (subject === 'anonymous' || subject === 'cluster') return bad('principal');
  if (items(roles ?? '').length > 16) return { code: OutcomeCode.Limit, blob: 'roles' };
  if (!isName(subject)) return bad('principal');
  if (tenant && !isName(tenant)) return bad('tenant');
  if (!items(roles ?? '').every((role) => isRole(access, role))) return bad('roles');
  if (![undefined, 'any', 'token', 'certificate'].includes(login)) return bad('login');
  let principal = access.principals.get(subject);
  if (principal === undefined) {
    access.lastNumber += 1;
    principal = { number: access.lastNumber, tenant: '', roles: [], tokens: [] };
    access.principals.set(subject, principal);
  }
  if (roles !== undefined) principal.roles = items(roles);
  if (tenant !== undefined) principal.tenant = tenant;
  if (login !== undefined) principal.login = login === 'any' ? undefined : login;
  return undefined;
};

const removePrincipal: Rule = (access, { subject = '' }) => {
  const principal = access.principals.get(subject);
  if (principal === undefined) return bad('principal');
  access.principals.delete(subject);
  access.former.set(String(principal.number), subject);
  return undefined;
};

function ownerOf(access: AccessState, id: string): Principal | undefined {
  const principals = [...access.principals.values()];
  return principals.find(({ tokens }) => tokens.some(({ hash }) => hash.slice(0, 16) === id));
}

const addToken: Rule = (access, { subject = '', tokenHash: hash = '', expiresAt = 0 }) => {
  const tokens = access.principals.get(subject)?.tokens;
  if (tokens === undefined) return bad('principal');
  if (tokens.some((token) => token.hash === hash)) return undefined;
  if (ownerOf(access, hash.slice(0, 16)) !== undefined) return bad('token_hash');
  if (tokens.length === 16) return { code: OutcomeCode.Limit, blob: 'tokens' };
  tokens.push({ hash, expiresAt });
  return undefined;
};

const revokeToken: Rule = (access, { subject = '' }) => {
  const owner = ownerOf(access, subject);
  if (owner === undefined) return bad('token_id');
  owner.tokens = owner.tokens.filter(({ hash }) => hash.slice(0, 16) !== subject);
  return undefined;
};

function refuseRule({ subject = '', verbs, rulePrefix }: AccessFields): Violation {
  if (subject === 'admin' || !isName(subject)) return bad('role');
  if (verbs === undefined) return undefined;
  const words = items(verbs);
  const isVerb = (word: string): boolean => [...NAME_VERBS, ...CLUSTER_VERBS].includes(word);
  if (words.length === 0 || !words.every(isVerb)) return bad('verbs');
  if (rulePrefix && words.some((word) => CLUSTER_VERBS.includes(word))) return bad('prefix');
  return undefined;
}

const grant: Rule = (access, fields) => {
  const { subject = '', verbs = '', rulePrefix = '' } = fields;
  const rules = access.roles.get(subject) ?? new Map<string, string[]>();
  access.roles.set(subject, rules);
  rules.set(rulePrefix, items(`${rules.get(rulePrefix) ?? ''},${verbs}`));
  return refuseRule(fields);
};

const revoke: Rule = (access, fields) => {
  const { subject = '', verbs, rulePrefix = '' } = fields;
  const rules = access.roles.get(subject);
  const refusal = refuseRule(fields);
  if (refusal !== undefined || rules === undefined) return refusal ?? bad('role');
  const granted = rules.get(rulePrefix);
  if (granted === undefined) return bad('prefix');
  const taken = verbs === undefined ? granted : items(verbs);
  if (!taken.every((verb) => granted.includes(verb))) return bad('verbs');
  const left = granted.filter((verb) => !taken.includes(verb));
  if (left.length === 0) rules.delete(rulePrefix);
  else rules.set(rulePrefix, left);
  return undefined;
};

const removeRole: Rule = (access, { subject = '' }) => {
  const held = [...access.principals.values()].flatMap(({ roles }) => roles);
  const isHeld = held.includes(subject) || access.anonymousRole === subject;
  return access.roles.delete(subject) && !isHeld ? undefined : bad('role');
};

const enable: Rule = (access, { roles: role = '', administrators: listed }) => {
  if (role !== '' && !isRole(access, role)) return bad('anonymous_role');
  const actual = administrators(access).map(([name]) => name);
  if (listed !== undefined && `${items(listed)}` !== `${actual.sort()}`) {
    return bad('administrators');
  }
  Object.assign(access, { isEnabled: true, anonymousRole: role });
  return undefined;
};

const disable: Rule = (access) => {
  Object.assign(access, { isEnabled: false, anonymousRole: '' });
  return undefined;
};

const setQuota: Rule = (access, fields) => {
  const { scope = '', subject = '' } = fields;
  const allowed = SCOPES.get(scope);
  if (allowed === undefined) return bad('scope');
  const quota: Record<string, number> = {};
  for (const limit of LIMITS) {
    const value = fields[`${limit}Max`];
    if (value === undefined) continue;
    if (!allowed.includes(limit)) return bad(limit);
    quota[limit] = value;
  }
  const isSubject = scope === 'address' ? isAddress(subject) : isName(subject);
  if (scope !== 'lock' && subject !== '*' && !isSubject) return bad('subject');
  if (Object.keys(quota).length === 0) access.quotas.delete(`${scope}:${subject}`);
  else access.quotas.set(`${scope}:${subject}`, quota);
  return undefined;
};

const setSettings: Rule = (access, { changes = '' }, settings, sender) => {
  const watchesKeys = sender.featureLevel >= SEEN_ENCRYPTION_LEVEL;
  if (changes === 'encryption=seen' && watchesKeys && sender.principal === CLUSTER) {
    access.isSeenEncrypted = !access.isEncryptionRequired && !access.isPlainAllowed;
    return undefined;
  }
  const seen = new Set<string>();
  for (const pair of items(changes)) {
    const [, name = '', text = ''] = /^(\w+)=(\d+|required|optional)$/.exec(pair) ?? [];
    const value = Number(text);
    if (seen.has(name)) return bad('changes');
    seen.add(name);
    if (name === 'tls' && Number.isNaN(value)) access.isTlsRequired = text === 'required';
    else if (name === 'encryption' && Number.isNaN(value)) {
      access.isEncryptionRequired = text === 'required';
      access.isPlainAllowed = watchesKeys && text === 'optional';
      access.isSeenEncrypted = false;
    } else if (name === 'sessionResultsMax' && value >= 1 && value <= 4e6) {
      access.sessionResultsMax = value;
    } else if (Object.keys(settings).includes(name)) Reflect.set(settings, name, value);
    else return bad('changes');
  }
  return seen.size > 0 && areSettingsValid(settings) ? undefined : bad('changes');
};

const initialize: Rule = (access, fields, settings, sender) => {
  const { subject = '', requiresTls = false } = fields;
  if (access.isEnabled) return bad('principal');
  const number = access.principals.get(subject)?.number ?? ++access.lastNumber;
  access.principals.delete(subject);
  removeOrphans(access);
  access.principals.set(subject, {
    number,
    tenant: '',
    roles: ['admin'],
    tokens: [],
    login: 'token',
  });
  access.isEnabled = access.isInitialized = true;
  access.isTlsRequired ||= requiresTls;
  return addToken(access, fields, settings, sender);
};

const NARROWING: readonly Rule[] = [setPrincipal, removePrincipal, revoke, enable, initialize];

const RULES = new Map<number, Rule>([
  ...IDENTITY_RULES.map(([kind, rule]): [number, Rule] => [
    kind,
    (access, fields) => {
      const field = rule(access, fields);
      return field === undefined ? undefined : bad(field);
    },
  ]),
  [CommandKind.AuthInit, initialize],
  [CommandKind.PrincipalSet, setPrincipal],
  [CommandKind.PrincipalRemove, removePrincipal],
  [CommandKind.TokenAdd, addToken],
  [CommandKind.TokenRevoke, revokeToken],
  [CommandKind.RoleGrant, grant],
  [CommandKind.RoleRevoke, revoke],
  [CommandKind.RoleRemove, removeRole],
  [CommandKind.AuthEnable, enable],
  [CommandKind.AuthDisable, disable],
  [CommandKind.QuotaSet, setQuota],
  [CommandKind.SettingsSet, setSettings],
]);

export function changeAccess(machine: NaiveMachine, command: ModelCommand): Fields {
  const { kind, principal } = command;
  const rule = RULES.get(kind);
  if (rule === undefined) throw new Error(`the model has no command ${kind}`);
  const [access, settings] = [structuredClone(machine.access), { ...machine.settings }];
  const sender = { principal, featureLevel: machine.featureLevel };
  const refusal = rule(access, command.access ?? {}, settings, sender);
  if (refusal !== undefined) return refusal;
  removeOrphans(access);
  const all = administrators(access).map(([, administrator]) => administrator);
  const hasToken = all.some(({ tokens, login }) => tokens.length > 0 && login !== 'certificate');
  if (access.isEnabled && !hasToken) {
    // Without a token an administrator needs a certificate, which only TLS can carry.
    if (!access.isTlsRequired || all.every(({ login }) => login === 'token'))
      return bad('administrators');
    machine.note('an administrator without a token is enough');
  }
  const isSame = JSON.stringify(settings) === JSON.stringify(machine.settings);
  if (isSame && accessText(access) === accessText(machine.access)) {
    machine.note('an access command changed nothing');
    return {};
  }
  machine.access = access;
  Object.assign(machine.settings, settings);
  machine.forgetEnded();
  const isSetting = kind === CommandKind.QuotaSet || kind === CommandKind.SettingsSet;
  const event = isSetting ? EventKind.Settings : EventKind.Access;
  const revision = machine.emit(event, { name: '', principal }, {});
  if (NARROWING.includes(rule)) endRevokedWaits(machine);
  return { revision };
}

/** A node's record of a refused attempt or a privileged read. The event names the caller. */
export function addNote(machine: NaiveMachine, command: ModelCommand): Fields {
  const { name = '', access: { caller = 0, code = 0 } = {} } = command;
  if (command.principal !== CLUSTER) return { code: OutcomeCode.Forbidden };
  const kind = code === 0 ? EventKind.Read : EventKind.Refused;
  machine.emit(kind, { name, principal: caller }, { cause: code });
  return {};
}
