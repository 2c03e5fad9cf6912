/** The ordinary commands that turn one shard's configuration into another's. */
import { textBytes } from '../../collections/byte-text.js';
import type { BindingRecord, Rule } from '../../core/locks/access/records.js';
import { TOKEN_ID_DIGITS } from '../../core/locks/access/records.js';
import type { ConfigRecords } from '../../core/locks/shards/shared-config.js';
import { Commands } from '../../schema/commands.js';
import type { CommandRow } from '../../schema/define.js';

export type Config = ReadonlyMap<string, ReadonlyMap<string, unknown>>;
export type ConfigChange = readonly [command: CommandRow, fields: object];

/** `add` gives a shard what it lacks of a record, and `trim` takes away what it must not have. */
interface Changer<Value> {
  add(name: string, wanted: Value, present?: Value): ConfigChange[];
  trim?(name: string, present: Value, wanted?: Value): ConfigChange[];
}

function orNil(text: string): Uint8Array | null {
  return text === '' ? null : textBytes(text);
}

/** Returns one command for each rule that has verbs which `others` lack. */
function rulesBeyond(
  command: CommandRow,
  subject: string,
  rules: readonly Rule[],
  others: readonly Rule[] = [],
): ConfigChange[] {
  return rules.flatMap(({ prefix, verbs: all }): ConfigChange[] => {
    const other = others.find((rule) => rule.prefix === prefix)?.verbs ?? [];
    const verbs = all.filter((verb) => !other.includes(verb)).join();
    return verbs === '' ? [] : [[command, { subject, verbs, rulePrefix: orNil(prefix) }]];
  });
}

function bindingFields({ principal, issuer, claim, value, byPrefix }: BindingRecord): object {
  const match = { issuerName: orNil(issuer), claim: orNil(claim), value: textBytes(value) };
  return { subject: principal, ...match, byPrefix };
}

function setQuota(name: string, quota: ConfigRecords['quota']): ConfigChange[] {
  const at = name.indexOf(':');
  const limits = Object.entries(quota).map(([limit, value]) => [`${limit}Max`, value]);
  const whose = { scope: name.slice(0, at), subject: textBytes(name.slice(at + 1)) };
  return [[Commands.QuotaSet, { ...whose, ...Object.fromEntries(limits) }]];
}

function ruleFields({ name, isPrefix }: ConfigRecords['disabled']): object {
  return { [isPrefix ? 'prefix' : 'name']: textBytes(name) };
}

function removeWith(command: CommandRow): NonNullable<Changer<unknown>['trim']> {
  return (name, _, wanted) => (wanted ? [] : [[command, { subject: textBytes(name) }]]);
}

/** Each kind of record comes after the kinds that it refers to. */
const CHANGERS: { readonly [Kind in keyof ConfigRecords]: Changer<ConfigRecords[Kind]> } = {
  role: {
    add: (subject, { rules }, present) =>
      rules.length > 0 || present
        ? rulesBeyond(Commands.RoleGrant, subject, rules, present?.rules)
        : // Only a grant creates a role.
          [Commands.RoleGrant, Commands.RoleRevoke].map((row) => [row, { subject, verbs: 'read' }]),
    trim: (subject, { rules }, wanted) =>
      wanted
        ? rulesBeyond(Commands.RoleRevoke, subject, rules, wanted.rules)
        : [[Commands.RoleRemove, { subject }]],
  },
  principal: {
    add: (subject, { roles, tenant, login = 'any' }) => [
      [Commands.PrincipalSet, { subject, roles: roles.join(), tenant, login }],
    ],
    trim: removeWith(Commands.PrincipalRemove),
  },
  token: {
    add: (hash, { principal: subject, expiresAt }) => [
      [
        Commands.TokenAdd,
        { subject, tokenHash: Buffer.from(hash, 'hex'), expiresAt: expiresAt || null },
      ],
    ],
    trim: (hash) => [[Commands.TokenRevoke, { subject: hash.slice(0, TOKEN_ID_DIGITS) }]],
  },
  issuer: {
    add: (subject, record) => {
      const fields = Object.entries(record).map(([field, text]) => [field, orNil(text)]);
      return [[Commands.IssuerSet, { subject, ...Object.fromEntries(fields) }]];
    },
    trim: removeWith(Commands.IssuerRemove),
  },
  binding: {
    add: (_, binding) => [[Commands.BindingSet, bindingFields(binding)]],
    trim: (_, binding) => [[Commands.BindingRemove, bindingFields(binding)]],
  },
  policy: {
    add: (prefix, policy) => [[Commands.PolicySet, { subject: textBytes(prefix), ...policy }]],
    trim: removeWith(Commands.PolicySet),
  },
  disabled: {
    add: (_, rule) => [[Commands.Disable, ruleFields(rule)]],
    trim: (_, rule) => [[Commands.Enable, ruleFields(rule)]],
  },
  settings: {
    add: (_, wanted, present) => {
      const changed = Object.entries(wanted).filter(([name, value]) => present?.[name] !== value);
      return [[Commands.SettingsSet, { changes: changed.map((pair) => pair.join('=')).join() }]];
    },
  },
  auth: {
    add: (_, { isAuthEnabled, anonymousRole }) => [
      isAuthEnabled
        ? [Commands.AuthEnable, { roles: orNil(anonymousRole) }]
        : [Commands.AuthDisable, {}],
    ],
  },
  quota: { add: setQuota, trim: (name, _, wanted) => (wanted ? [] : setQuota(name, {})) },
};

function* differences(
  present: Config,
  wanted: Config,
): Generator<[kind: keyof ConfigRecords, name: string, old: unknown, next: unknown]> {
  for (const kind of Object.keys(CHANGERS) as (keyof ConfigRecords)[]) {
    const [has = new Map(), wants = new Map()] = [present.get(kind), wanted.get(kind)];
    for (const name of new Set([...has.keys(), ...wants.keys()])) {
      const [old, next] = [has.get(name), wants.get(name)];
      if (JSON.stringify(old) !== JSON.stringify(next)) yield [kind, name, old, next];
    }
  }
}

/** The additions should be sent first. Both lists are empty if the configurations are equal. */
export function configChanges(
  present: Config,
  wanted: Config,
): { readonly additions: ConfigChange[]; readonly removals: ConfigChange[] } {
  const additions: ConfigChange[] = [];
  const removals: ConfigChange[] = [];
  for (const [kind, name, old, next] of differences(present, wanted)) {
    const changer: Changer<unknown> = CHANGERS[kind];
    if (next !== undefined) additions.push(...changer.add(name, next, old));
    if (old !== undefined) removals.push(...(changer.trim?.(name, old, next) ?? []));
  }
  return { additions, removals: removals.reverse() };
}

/** For each kind of record: whether `wanted` allows something that `present` does not. */
const WIDENS: {
  readonly [Kind in keyof ConfigRecords]: (
    wanted?: ConfigRecords[Kind],
    present?: ConfigRecords[Kind],
  ) => boolean;
} = {
  role: (wanted, present) =>
    rulesBeyond(Commands.RoleGrant, '', wanted?.rules ?? [], present?.rules).length > 0,
  principal: (wanted, present) =>
    wanted !== undefined &&
    (present === undefined ||
      wanted.roles.some((role) => !present.roles.includes(role)) ||
      (present.login !== undefined && present.login !== wanted.login)),
  token: Boolean,
  issuer: Boolean,
  binding: Boolean,
  disabled: (wanted) => wanted === undefined,
  auth: (wanted, present) =>
    present?.isAuthEnabled === true && (!wanted?.isAuthEnabled || wanted.anonymousRole !== ''),
  settings: (wanted, present) =>
    ['tls', 'encryption'].some(
      (name) => present?.[name] === 'required' && wanted?.[name] !== 'required',
    ),
  policy: () => false,
  quota: () => false,
};

/** The names of the records in which `wanted` allows more than `present`, as `kind/name`. */
export function widenings(present: Config, wanted: Config): string[] {
  return [...differences(present, wanted)].flatMap(([kind, name, old, next]) => {
    if (!(WIDENS[kind] as (wanted: unknown, present: unknown) => boolean)(next, old)) return [];
    if (kind === 'auth') return 'open/';
    return `${kind}/${kind === 'token' ? name.slice(0, TOKEN_ID_DIGITS) : name}`;
  });
}
