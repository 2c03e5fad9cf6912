/**
 * Puts facts into effect in a shard's records, settings and disabled names.
 *
 * Two shards may each have filled a bound, such as that on a principal's tokens. The merge then
 * exceeds it rather than drop a change that was acknowledged. Only the size of a record is never
 * exceeded.
 */
import { textBytes } from '../../../collections/byte-text.js';
import { EventKind } from '../../../schema/events.js';
import type { Verb } from '../../../schema/verbs.js';
import { Change } from '../access/change.js';
import { putEncryption } from '../access/encryption-rule.js';
import { createPrincipal, dropPrincipal } from '../access/principal-rules.js';
import {
  type BindingRecord,
  LOGINS,
  type PrincipalRecord,
  RECORD_BYTES_MAX,
  Switch,
} from '../access/records.js';
import { putRule, verbsAt } from '../access/role-rules.js';
import { PRINCIPAL_CLUSTER } from '../command.js';
import { adminEvent } from '../commands/admin.js';
import type { MachineState } from '../machine-state.js';
import {
  compareKeys,
  type FactKind,
  type Facts,
  type FactValue,
  isSameValue,
  kindOf,
  partsOf,
  type TokenFact,
} from './facts.js';
import type { SharedChange } from './journal.js';
import { settingsOf } from './read-facts.js';
import { authorOf } from './sync-state.js';

/** The author of the events that a merge causes. */
export const BY_CLUSTER = { principal: PRINCIPAL_CLUSTER };

/** By the key of a disabled name: the last change that disabled it. */
export type Disablers = ReadonlyMap<string, SharedChange>;

interface Storing {
  readonly state: MachineState;
  readonly change: Change;
  readonly disablers: Disablers;
}

type Store = (storing: Storing, key: string, value: FactValue) => void;

function withItem<Item>(items: readonly Item[], item: Item, value: FactValue): Item[] {
  const others = items.filter((each) => each !== item);
  return value === null ? others : [...others, item].sort();
}

/** A fact of a principal that this shard lacks is skipped, and shows as a difference. */
function editPrincipal(
  change: Change,
  name: string,
  edit: (known: PrincipalRecord) => PrincipalRecord,
): void {
  const known = change.access.get('principal', name);
  const record = known && edit(known);
  if (record && JSON.stringify(record).length <= RECORD_BYTES_MAX) {
    change.put('principal', name, record);
  }
}

/** Stores a role. A deleted one is taken from all principals, in case its name is used again. */
function storeRole({ change }: Storing, key: string, value: FactValue): void {
  const [role = ''] = partsOf(key);
  const known = change.access.get('role', role);
  change.put('role', role, value === null ? undefined : (known ?? { rules: [] }));
  if (value !== null || known === undefined) return;
  for (const [name, { roles }] of change.access.all('principal')) {
    if (!roles.includes(role)) continue;
    editPrincipal(change, name, (each) => ({ ...each, roles: withItem(roles, role, null) }));
  }
}

function storeRule({ change }: Storing, key: string, value: FactValue): void {
  const [role = '', verb, prefix = ''] = partsOf(key, 3);
  const known = change.access.get('role', role);
  if (known === undefined) return;
  putRule(change, role, prefix, withItem(verbsAt(change, role, prefix), verb as Verb, value));
  const isTooLarge = (change.access.texts[`role/${role}`]?.length ?? 0) > RECORD_BYTES_MAX;
  if (isTooLarge) change.put('role', role, known);
}

function storeLogin({ change }: Storing, key: string, value: FactValue): void {
  const [name = '', given] = partsOf(key, 2);
  editPrincipal(change, name, ({ login, ...known }) => {
    const kinds = LOGINS.filter((kind) =>
      kind === given ? value !== null : (login ?? kind) === kind,
    );
    return kinds.length === LOGINS.length ? known : { ...known, login: kinds[0] ?? 'none' };
  });
}

function storeToken({ change }: Storing, key: string, value: FactValue): void {
  const { access } = change;
  const [id = ''] = partsOf(key);
  const owner = access.ownerOfToken(id);
  if (value === null) {
    change.put('use', id);
    editPrincipal(change, owner ?? '', (known) => {
      return { ...known, tokens: known.tokens.filter(({ hash }) => !hash.startsWith(id)) };
    });
  } else if (owner === undefined && access.get('revoked', id) === undefined) {
    const { principal, hash, expiresAt } = value as TokenFact;
    editPrincipal(change, principal, (known) => {
      return { ...known, tokens: [...known.tokens, { hash, expiresAt }] };
    });
  }
}

function storeSetting({ state, change }: Storing, key: string, value: FactValue): void {
  const [name = ''] = partsOf(key);
  if (name === 'tls') change.putCluster({ isTlsRequired: value === 'required' });
  else if (name === 'encryption') {
    // A received `optional` may be only the default, so it is stored only to undo `required`.
    const wasRequired = change.access.get('switch', Switch.Encryption) === true;
    if (wasRequired || value === 'required') putEncryption(change, value === 'required');
  } else if (name === 'sessionResultsMax') change.putCluster({ sessionResultsMax: Number(value) });
  for (const [at, each] of settingsOf(name).entries()) {
    state.settings[each] = (value as number[])[at] as number;
  }
  if (name === 'endedLeasesMax') state.ended.resize(state.settings.endedLeasesMax);
}

function storePolicy({ state, change }: Storing, key: string, value: FactValue): void {
  const [prefix = ''] = partsOf(key);
  const known = change.access.get('policy', prefix);
  const policy = { revision: known?.revision ?? 0, ...(value as object) };
  if (value === null) change.put('policy', prefix);
  else if (known === undefined || !isSameValue(known, policy)) {
    change.put('policy', prefix, { ...policy, revision: state.revision });
  }
}

function storeDisabled({ state, disablers }: Storing, key: string, value: FactValue): void {
  const { disabled } = state;
  const [scope, text = ''] = partsOf(key, 2);
  const [bytes, isPrefix] = [textBytes(text), scope === 'prefix'];
  const known = disabled.find(bytes, 0, bytes.length, isPrefix);
  if ((known === undefined) === (value === null)) return;
  const keep = (kept: string): number => (kept ? state.keep(textBytes(kept), 0, kept.length) : 0);
  const name = known ? state.letPass(known.name) : state.keep(bytes, 0, bytes.length);
  const event = adminEvent(state, BY_CLUSTER, known ? EventKind.Enabled : EventKind.Disabled, name);
  event.place = Number(isPrefix);
  if (known !== undefined) {
    disabled.remove(known);
    return;
  }
  const disabler = disablers.get(key);
  const [actor, reason] = (disabler?.attribution ?? ['', '']).map(keep) as [number, number];
  // Record who disabled the name, so that it counts against that tenant's share in every shard.
  const principal = disabler === undefined ? PRINCIPAL_CLUSTER : authorOf(state.access, disabler);
  const made = { revision: event.revision, since: state.now, principal };
  disabled.add({ name, isPrefix, ...made, actor, reason });
}

function storeRecord({ change }: Storing, key: string, value: FactValue): void {
  change.put(kindOf(key) as 'quota', partsOf(key)[0] as string, (value as object) ?? undefined);
}

const STORES: Readonly<Record<FactKind, Store>> = {
  role: storeRole,
  rule: storeRule,
  principal: ({ change }, key, value) => {
    const [name = ''] = partsOf(key);
    if (value === null) dropPrincipal(change, name);
    else createPrincipal(change, name);
  },
  tenant: ({ change }, key, value) =>
    editPrincipal(change, partsOf(key)[0] as string, (known) => {
      return { ...known, tenant: String(value ?? '') };
    }),
  login: storeLogin,
  member: ({ change }, key, value) => {
    const [name = '', role = ''] = partsOf(key, 2);
    editPrincipal(change, name, (known) => ({
      ...known,
      roles: withItem(known.roles, role, value),
    }));
  },
  token: storeToken,
  issuer: storeRecord,
  binding: (storing, key, value) => {
    const { principal = '' } = (value ?? {}) as Partial<BindingRecord>;
    const isOrphan = value !== null && !storing.change.access.get('principal', principal);
    if (!isOrphan) storeRecord(storing, key, value);
  },
  anonymous: ({ change }, _, value) => change.putCluster({ anonymousRole: String(value ?? '') }),
  open: ({ change }, _, value) => change.putCluster({ isAuthEnabled: value === null }),
  setting: storeSetting,
  quota: storeRecord,
  policy: storePolicy,
  disabled: storeDisabled,
};

export function storeFacts(state: MachineState, facts: Facts, disablers: Disablers): void {
  const change = new Change(state.access, state.featureLevel);
  const storing = { state, change, disablers };
  for (const key of [...facts.keys()].sort(compareKeys)) {
    STORES[kindOf(key)](storing, key, facts.get(key) ?? null);
  }
}
