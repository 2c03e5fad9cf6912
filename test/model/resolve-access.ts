/**
 * Turns drafts of access commands into commands, using the model's state. They mostly name what
 * exists, so that authentication goes on and off in most logs.
 */

import { CommandKind } from '../../src/schema/commands.js';
import { ErrorCode } from '../../src/schema/errors.js';
import { type Draft, NAMES } from './drafts.js';
import type { AccessFields, ModelCommand } from './model-types.js';
import { administrators } from './naive-access.js';
import type { AccessState } from './naive-records.js';

/** Names of an object's own methods must be ordinary names. */
const PRINCIPALS = ['root', 'Alice@a.b', 'constructor', 'p'.repeat(64)];
const ROLES = ['jobs', 'keys', 'toString'];
const BAD_NAMES = ['anonymous', 'cluster', 'admin', '-x', 'a b', 'ä', '__proto__', 'a:b'];
const PREFIXES = [undefined, undefined, '', 'a/', 'ä"\\', '😀', '\uffee'];
const VERBS = ['lock', 'auth', ' watch,lock,,watch', 'force,read', 'status,auth', 'settings'];
const ADDRESSES = ['*', '10.0.0.255', '::1', 'fe80::a:1'];
const BAD_SUBJECTS = ['', '10.0.0.256', '10.0.0.01', 'FE80::1', '1:2', 'a b'];
const MANY_ROLES = Array.from({ length: 17 }, (_, at) => `r${at}`).join();
const ISSUERS = ['ci', 'valueOf'];
const SETTINGS = [
  ...['encryption=required', 'encryption=optional'],
  ...['tls=required', 'tls=optional', 'tls=required', 'tls=optional'],
  ...['sessionResultsMax=1', 'sessionResultsMax=4000000', 'sessionWindow=5', 'idleLocksMax=0'],
  ...['endedLeasesMax=20', 'endedLeasesMax=16', 'freeResultsMax=17', 'freeResultsMax=90'],
  ...['leaseTtlMsLeast=350', 'leaseTtlMsLeast=100', 'leaseTtlMsDefault=400'],
];
const BAD_SETTINGS = [
  ...['tls=on', 'tls', 'tls=1', 'sessionResultsMax=0', 'sessionResultsMax=4000001', 'valueOf=1'],
  ...['sessionWindow=0', 'sessionWindow=1e1', 'sessionWindow=', 'sessionWindow=2=2', ' '],
];

/** Takes its choices from one random number. */
class Picker {
  constructor(private left: number) {}

  from<T>(items: readonly T[]): T {
    const item = items[this.left % items.length] as T;
    this.left = Math.imul(this.left ^ (this.left >>> 15), 0x2c1b3c6d) + 0x9e3779b9;
    this.left = (this.left ^ (this.left >>> 13)) >>> 0;
    return item;
  }

  /** One of `rare` in one case of seven, and whenever there is nothing usual. */
  mostly<T>(usual: readonly T[], rare: readonly T[]): T {
    const isRare = this.from([true, false, false, false, false, false, false]);
    return this.from(isRare || usual.length === 0 ? rare : usual);
  }
}

type Maker = (pick: Picker, access: AccessState) => AccessFields;

/** Hashes that differ only in their end have the same id. */
function hashOf(pick: Picker): string {
  return `${pick.from([...'0123456789abcdef']).repeat(63)}${pick.mostly(['0'], ['1'])}`;
}

function principalOf(pick: Picker, { principals }: AccessState): string {
  return pick.mostly([...principals.keys()], PRINCIPALS);
}

const setPrincipal: Maker = (pick, { roles }) => {
  const known = ['admin', ...roles.keys()];
  const lists = [undefined, '', 'admin', pick.from(known), `${pick.from(known)}, ${known.at(-1)}`];
  return {
    subject: pick.mostly(PRINCIPALS, BAD_NAMES),
    roles: pick.mostly(lists, [...ROLES, MANY_ROLES]),
    tenant: pick.mostly([undefined, undefined, '', 'blue'], BAD_NAMES),
    login: pick.mostly([undefined], ['token', 'certificate', 'any', 'both']),
  };
};

const addToken: Maker = (pick, access) => ({
  subject: principalOf(pick, access),
  tokenHash: hashOf(pick),
  expiresAt: pick.from([undefined, 1, Number.MAX_SAFE_INTEGER]),
});

const revokeToken: Maker = (pick, { principals }) => {
  const hashes = [...principals.values()].flatMap(({ tokens }) => tokens.map(({ hash }) => hash));
  return { subject: pick.mostly(hashes, [hashOf(pick)]).slice(0, pick.mostly([16], [1, 15])) };
};

const grant: Maker = (pick) => ({
  subject: pick.mostly(ROLES, BAD_NAMES),
  verbs: pick.mostly(VERBS, ['', ',', 'self', 'lock,fly', 'Lock']),
  rulePrefix: pick.from(PREFIXES),
});

const revoke: Maker = (pick, access) => {
  const any = grant(pick, access);
  const subject = pick.mostly([...access.roles.keys()], [any.subject ?? '']);
  const rules = [...(access.roles.get(subject) ?? [])];
  const [rulePrefix, verbs] = pick.mostly<[string | undefined, string[]]>(rules, [
    [any.rulePrefix, ['lock']],
  ]);
  return { subject, rulePrefix, verbs: pick.from([undefined, pick.from(verbs), any.verbs]) };
};

const enable: Maker = (pick, access) => {
  const names = administrators(access).map(([name]) => name);
  return {
    roles: pick.mostly([undefined, undefined, '', 'admin', ...access.roles.keys()], ROLES),
    administrators: pick.mostly([undefined, names.join(', ')], ['', 'root']),
  };
};

const setQuota: Maker = (pick) => {
  const scope = pick.mostly(['principal', 'tenant', 'address', 'lock'], ['', 'toString']);
  const subjects = scope === 'address' ? ADDRESSES : scope === 'lock' ? ['', 'ä:'] : ['*', 'root'];
  const value = (): number | undefined => pick.mostly([undefined], [0, 7, 2 ** 40]);
  return {
    scope,
    subject: pick.mostly(subjects, BAD_SUBJECTS),
    ...{ rateMax: pick.from([undefined, 0, 5]), leasesMax: value(), waitsMax: value() },
    ...{ sessionsMax: value(), watchesMax: value(), resultsMax: value(), connectionsMax: value() },
  };
};

const setSettings: Maker = (pick) => {
  const pair = (): string => pick.mostly(SETTINGS, BAD_SETTINGS);
  return { changes: pick.from([pair(), `${pair()}, ${pair()}`]) };
};

const setIssuer: Maker = (pick) => ({
  ...{
    subject: pick.mostly(ISSUERS, BAD_NAMES),
    issuer: 'https://ä',
    audience: pick.from(['a', '"']),
  },
  ...pick.mostly<AccessFields>(
    [{ jwks: '{"keys":[]}' }, { jwksUrl: 'u' }],
    [{}, { jwks: 'k', jwksUrl: 'u' }],
  ),
});

const bind: Maker = (pick, access) => ({
  subject: principalOf(pick, access),
  issuerName: pick.mostly([undefined, ...access.issuers.keys()], ISSUERS),
  claim: pick.mostly([undefined], ['sub', '/ä']),
  value: pick.mostly(['spiffe://a/'], ['ä']),
  byPrefix: pick.from([undefined, true]),
});

const unbind: Maker = (pick, access) => {
  const known = [...access.bindings].map(([match, subject]): AccessFields => {
    const [issuerName, claim, value, byPrefix] = JSON.parse(match).map(
      (each: unknown) => each || undefined,
    );
    return { subject, issuerName, claim, value, byPrefix };
  });
  return pick.mostly(known, [bind(pick, access)]);
};

const initialize: Maker = (pick) => ({
  subject: 'root',
  tokenHash: hashOf(pick),
  requiresTls: pick.from([undefined, true]),
});

const MAKERS: readonly (readonly [weight: number, kind: number, make: Maker])[] = [
  [6, CommandKind.PrincipalSet, setPrincipal],
  [1, CommandKind.PrincipalRemove, (pick, access) => ({ subject: principalOf(pick, access) })],
  [5, CommandKind.TokenAdd, addToken],
  [2, CommandKind.TokenRevoke, revokeToken],
  [4, CommandKind.RoleGrant, grant],
  [3, CommandKind.RoleRevoke, revoke],
  [2, CommandKind.RoleRemove, (pick) => ({ subject: pick.mostly(ROLES, BAD_NAMES) })],
  [4, CommandKind.AuthEnable, enable],
  [1, CommandKind.AuthDisable, () => ({})],
  [2, CommandKind.IssuerSet, setIssuer],
  [1, CommandKind.IssuerRemove, (pick) => ({ subject: pick.from(ISSUERS) })],
  [3, CommandKind.BindingSet, bind],
  [1, CommandKind.BindingRemove, unbind],
  [1, CommandKind.AuthInit, initialize],
  [3, CommandKind.QuotaSet, setQuota],
  [3, CommandKind.SettingsSet, setSettings],
];
const WEIGHTED = MAKERS.flatMap((maker) => new Array<typeof maker>(maker[0]).fill(maker));

function noteOf(pick: Picker, { principal }: Draft): ModelCommand {
  if (pick.from([true, false])) {
    const tokenIds = [1, 2, 3, 4].map(() => hashOf(pick).slice(0, 16)).join();
    const access = { tokenIds, usedAt: pick.from([1, 2 ** 41]) };
    return {
      kind: CommandKind.TokensUsed,
      principal: pick.mostly([0], [principal]),
      request: { kind: 'none' },
      access,
    };
  }
  const code = pick.from([0, ErrorCode.Forbidden]);
  return {
    kind: CommandKind.Note,
    principal: pick.mostly([0], [principal]),
    request: { kind: 'none' },
    name: pick.from([undefined, ...NAMES]),
    access: { subject: 'audit', caller: principal, code },
  };
}

/** `id` is a free-form request id, new or used before. */
export function accessCommandOf(access: AccessState, draft: Draft, id: string): ModelCommand {
  const pick = new Picker(draft.access ?? 0);
  if (draft.freeId === 0) return noteOf(pick, draft);
  const [, kind, make] = pick.from(WEIGHTED);
  const principal = kind === CommandKind.AuthInit ? 0 : draft.principal;
  const head = { kind, principal, request: { kind: 'free', id } as const };
  const command = { ...head, owner: 'ops', metadata: 'why', access: make(pick, access) };
  if (kind !== CommandKind.SettingsSet || pick.from([0, 1, 2, 3, 4, 5]) !== 0) return command;
  const leader = pick.mostly([0], [principal]);
  return { ...command, principal: leader, access: { changes: 'encryption=seen' } };
}
