/**
 * The configuration that every shard must have, in a form that is equal in shards that agree. It
 * leaves out principal numbers, revisions, expired tokens and who disabled a name.
 */
import { byteText } from '../../../collections/byte-text.js';
import { SESSION_RESULTS_DEFAULT } from '../../../schema/settings.js';
import {
  type AccessRecords,
  type PolicyRecord,
  type PrincipalRecord,
  Switch,
  TOKEN_ID_DIGITS,
} from '../access/records.js';
import type { MachineState } from '../machine-state.js';

export interface ConfigRecords
  extends Pick<AccessRecords, 'role' | 'quota' | 'issuer' | 'binding'> {
  readonly settings: Readonly<Record<string, string | number>>;
  readonly auth: { readonly isAuthEnabled: boolean; readonly anonymousRole: string };
  readonly principal: Omit<PrincipalRecord, 'number' | 'tokens'>;
  /** By its hash. */
  readonly token: { readonly principal: string; readonly expiresAt: number };
  readonly policy: Omit<PolicyRecord, 'revision'>;
  readonly disabled: { readonly name: string; readonly isPrefix: boolean };
}

/** The JSON of `[kind, name, record]` for each record, sorted. Its characters are bytes. */
export function sharedConfig(state: MachineState, unixMs: number): string[] {
  const { access, disabled, store } = state;
  const texts: string[] = [];
  const add = <Kind extends keyof ConfigRecords>(
    ...entry: [kind: Kind, name: string, record: ConfigRecords[Kind]]
  ): number => texts.push(JSON.stringify(entry));
  const { isAuthEnabled, anonymousRole, isTlsRequired, sessionResultsMax } = access.cluster;
  const settings = Object.entries({
    ...state.settings,
    sessionResultsMax: sessionResultsMax || SESSION_RESULTS_DEFAULT,
    tls: isTlsRequired ? 'required' : 'optional',
    encryption: access.get('switch', Switch.Encryption) ? 'required' : 'optional',
  });
  add('settings', '', Object.fromEntries(settings.sort()));
  add('auth', '', { isAuthEnabled, anonymousRole });
  for (const kind of ['role', 'quota', 'issuer', 'binding'] as const) {
    for (const [name, record] of access.all(kind)) add(kind, name, record);
  }
  for (const [name, { revision: _, ...policy }] of access.all('policy'))
    add('policy', name, policy);
  for (const [principal, { number: _, tokens, ...rest }] of access.all('principal')) {
    add('principal', principal, rest);
    for (const { hash, expiresAt } of tokens) {
      if (expiresAt === 0 || expiresAt > unixMs) add('token', hash, { principal, expiresAt });
    }
  }
  for (let position = 0; position < disabled.count; position += 1) {
    const { name: handle, isPrefix } = disabled.at(position);
    const name = byteText(store.pageOf(handle), store.offsetOf(handle), store.lengthOf(handle));
    add('disabled', `${isPrefix ? 'prefix' : 'name'} ${name}`, { name, isPrefix });
  }
  return texts.sort();
}

/** One entry for each setting, token and other record, named `kind/name`. */
function entriesOf(texts: readonly string[]): [string, string][] {
  return texts.flatMap((text): [string, string][] => {
    const [kind, name, record] = JSON.parse(text) as [string, string, object];
    if (kind === 'auth') return [['open/', text]];
    if (kind === 'token') return [[`token/${name.slice(0, TOKEN_ID_DIGITS)}`, text]];
    if (kind !== 'settings') return [[`${kind}/${name}`, text]];
    return Object.entries(record).map(([setting, value]) => [`setting/${setting}`, `${value}`]);
  });
}

/** The names of the records in which two results of `sharedConfig` differ, sorted. */
export function differingRecords(left: readonly string[], right: readonly string[]): string[] {
  const [one, other] = [new Map(entriesOf(left)), new Map(entriesOf(right))];
  const names = new Set([...one.keys(), ...other.keys()]);
  return [...names].filter((name) => one.get(name) !== other.get(name)).sort();
}
