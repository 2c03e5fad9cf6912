/** Turns a shard's records, settings and disabled names into facts. */
import { byteText } from '../../../collections/byte-text.js';
import {
  SESSION_RESULTS_DEFAULT,
  type SettingName,
  SettingNumber,
} from '../../../schema/settings.js';
import {
  type ClusterRecord,
  LOGINS,
  type PolicyRecord,
  type PrincipalRecord,
  type RecordKind,
  type RoleRecord,
  Switch,
  TOKEN_ID_DIGITS,
} from '../access/records.js';
import type { MachineState } from '../machine-state.js';
import {
  ANONYMOUS_ROLE,
  ENCRYPTION,
  type Facts,
  type FactValue,
  kindOf,
  OPEN,
  partsOf,
  TLS,
} from './facts.js';

type Fact = readonly [key: string, value: FactValue];

/** A default TTL must lie between its bounds, so the three are one fact. */
export function settingsOf(name: string): SettingName[] {
  const all = Object.keys(SettingNumber) as SettingName[];
  return all.filter((each) => groupOf(each) === name);
}

function groupOf(name: SettingName): string {
  return name.replace(/(?<=TtlMs)(Default|Least|Greatest)$/, '');
}

const SETTING_GROUPS = [...new Set((Object.keys(SettingNumber) as SettingName[]).map(groupOf))].map(
  (group) => [group, settingsOf(group)] as const,
);

function wordFor(isRequired: boolean): string {
  return isRequired ? 'required' : 'optional';
}

function clusterFacts(cluster: ClusterRecord): Fact[] {
  return [
    [OPEN, !cluster.isAuthEnabled || null],
    [ANONYMOUS_ROLE, cluster.anonymousRole || null],
    [TLS, wordFor(cluster.isTlsRequired)],
    ['setting/sessionResultsMax', cluster.sessionResultsMax || SESSION_RESULTS_DEFAULT],
  ];
}

/** The switches and the settings, which every shard has. */
export function settingFacts({ access, settings }: MachineState): Facts {
  return new Map([
    ...clusterFacts(access.cluster),
    [ENCRYPTION, wordFor(access.get('switch', Switch.Encryption) === true)],
    ...SETTING_GROUPS.map(([group, names]): Fact => {
      return [`setting/${group}`, names.map((name) => settings[name])];
    }),
  ]);
}

export function disabledKey(name: string, isPrefix: boolean): string {
  return `disabled/${isPrefix ? 'prefix' : 'name'}/${name}`;
}

export function disabledFacts({ disabled, store }: MachineState): Fact[] {
  return Array.from({ length: disabled.count }, (_, position) => {
    const { name, isPrefix } = disabled.at(position);
    const text = byteText(store.pageOf(name), store.offsetOf(name), store.lengthOf(name));
    return [disabledKey(text, isPrefix), true];
  });
}

function principalFacts(principal: string, record: PrincipalRecord): Fact[] {
  return [
    [`principal/${principal}`, true],
    [`tenant/${principal}`, record.tenant],
    ...LOGINS.filter((kind) => (record.login ?? kind) === kind).map(
      (kind): Fact => [`login/${principal}/${kind}`, true],
    ),
    ...record.roles.map((role): Fact => [`member/${principal}/${role}`, true]),
    ...record.tokens.map(({ hash, expiresAt }): Fact => {
      return [`token/${hash.slice(0, TOKEN_ID_DIGITS)}`, { hash, expiresAt, principal }];
    }),
  ];
}

function roleFacts(role: string, { rules }: RoleRecord): Fact[] {
  const verbs = rules.flatMap(({ prefix, verbs }) =>
    verbs.map((verb): Fact => [`rule/${role}/${verb}/${prefix}`, true]),
  );
  return [[`role/${role}`, true], ...verbs];
}

/** The facts in one record of the access table, other than those of `settingFacts`. */
export function recordFacts(kind: RecordKind, name: string, record: unknown): Fact[] {
  if (record === undefined) return [];
  switch (kind) {
    case 'principal':
      return principalFacts(name, record as PrincipalRecord);
    case 'role':
      return roleFacts(name, record as RoleRecord);
    case 'policy': {
      const { revision: _, ...limits } = record as PolicyRecord;
      return [[`policy/${name}`, limits]];
    }
    case 'issuer':
    case 'binding':
    case 'quota':
      return [[`${kind}/${name}`, record as FactValue]];
    default:
      return [];
  }
}

/** The record that has a fact, for the facts that `recordFacts` gives. */
function placeOf({ access }: MachineState, key: string): [RecordKind, string] | null {
  const kind = kindOf(key);
  switch (kind) {
    case 'role':
    case 'rule':
      return ['role', partsOf(key, 2)[0] as string];
    case 'principal':
    case 'tenant':
    case 'login':
    case 'member':
      return ['principal', partsOf(key, 2)[0] as string];
    case 'token':
      return ['principal', access.ownerOfToken(partsOf(key)[0] as string) ?? ''];
    case 'issuer':
    case 'binding':
    case 'quota':
    case 'policy':
      return [kind, partsOf(key)[0] as string];
    default:
      return null;
  }
}

/** Returns a lookup of facts, which is valid until the configuration changes. */
export function factReader(state: MachineState): (key: string) => FactValue {
  const facts: Facts = new Map([...settingFacts(state), ...disabledFacts(state)]);
  const read = new Set<string>();
  return (key) => {
    const place = facts.has(key) ? null : placeOf(state, key);
    if (place !== null && !read.has(place.join('/'))) {
      read.add(place.join('/'));
      for (const fact of recordFacts(...place, state.access.get(...place))) facts.set(...fact);
    }
    return facts.get(key) ?? null;
  };
}

/** Runs `change`, and returns the facts that it can have touched, as they were and as they are. */
export function observe(state: MachineState, change: () => void): [before: Facts, after: Facts] {
  const { access } = state;
  const wide = (): Facts => new Map([...settingFacts(state), ...disabledFacts(state)]);
  const before = wide();
  const touched = access.track(change);
  const after = wide();
  for (const { kind, name, record } of touched) {
    for (const [key, value] of recordFacts(kind, name, record)) before.set(key, value);
    for (const [key, value] of recordFacts(kind, name, access.get(kind, name)))
      after.set(key, value);
  }
  return [before, after];
}
