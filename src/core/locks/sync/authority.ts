/** Finds the facts that authorise a change of the configuration, at the moment it is applied. */
import { startsWithText } from '../../../collections/byte-text.js';
import { commandRow } from '../../../schema/commands.js';
import { FEATURE_LEVEL_REMOVALS } from '../../../schema/shards/layout.js';
import { ADMIN_ROLE } from '../../../schema/verbs.js';
import type { AccessTable } from '../access/access-table.js';
import { type Command, PRINCIPAL_BUILT_IN, PRINCIPAL_CLUSTER } from '../command.js';
import { ANONYMOUS_ROLE, type Facts, fingerprintOf, OPEN } from './facts.js';
import { recordFacts } from './read-facts.js';
import type { SyncView } from './sync-state.js';

/** What the leader has logged about the caller. Each is '' if the caller used none. */
export interface Credential {
  readonly tokenId: string;
  readonly bindingName: string;
}

/** The first role that allows the command, with the key of its rule. */
function grantOf(
  access: AccessTable,
  roles: readonly string[],
  { kind, bytes, nameOffset, nameBytes }: Command,
): readonly [role: string, ...rule: string[]] | null {
  if (roles.includes(ADMIN_ROLE)) return [ADMIN_ROLE];
  const verb = commandRow(kind)?.verb ?? 'auth';
  for (const role of roles) {
    for (const { prefix, verbs } of access.get('role', role)?.rules ?? []) {
      const isCovered = startsWithText(bytes, nameOffset, nameBytes, prefix);
      if (isCovered && verbs.includes(verb)) return [role, `rule/${role}/${verb}/${prefix}`];
    }
  }
  return null;
}

/** The token or the binding that admitted the caller. Null if that is gone. */
function credentialFacts(access: AccessTable, name: string, sender: Credential): Facts | null {
  const { tokenId, bindingName } = sender;
  const own = new Map(recordFacts('principal', name, access.get('principal', name)));
  const keys = [`login/${name}/${tokenId === '' ? 'certificate' : 'token'}`];
  const binding = access.get('binding', bindingName);
  if (binding?.principal === name) {
    own.set(`binding/${bindingName}`, binding);
    own.set(`issuer/${binding.issuer}`, access.get('issuer', binding.issuer) ?? null);
  }
  if (bindingName !== '') keys.push(`binding/${bindingName}`);
  else if (tokenId !== '') keys.push(`token/${tokenId}`);
  if (binding?.issuer) keys.push(`issuer/${binding.issuer}`);
  if (access.get('revoked', tokenId) || keys.some((key) => !own.get(key))) return null;
  return new Map(keys.map((key) => [key, own.get(key) ?? null]));
}

function factsFor(state: SyncView, command: Command, sender: Credential | null): Facts | null {
  const { access, featureLevel } = state;
  const { isAuthEnabled, anonymousRole } = access.cluster;
  if (command.principal === PRINCIPAL_CLUSTER) return new Map();
  if (!isAuthEnabled) return new Map([[OPEN, true]]);
  const name = access.nameOf(command.principal) ?? '';
  const record = access.get('principal', name);
  const isAnonymous = command.principal === PRINCIPAL_BUILT_IN;
  const grant = grantOf(access, isAnonymous ? [anonymousRole] : (record?.roles ?? []), command);
  if (grant === null || !(isAnonymous || record?.number === command.principal)) return null;
  const [role, ...rule] = grant;
  const facts: Facts = new Map(rule.map((key) => [key, true]));
  // The removal of a role writes nothing about a rule that is not in effect in its shard.
  if (featureLevel >= FEATURE_LEVEL_REMOVALS && role !== ADMIN_ROLE)
    facts.set(`role/${role}`, true);
  if (isAnonymous) return facts.set(ANONYMOUS_ROLE, anonymousRole);
  facts.set(`principal/${name}`, true).set(`member/${name}/${role}`, true);
  // A command that was admitted just before the exchange could begin names no credential.
  const credential = sender === null ? [] : credentialFacts(access, name, sender);
  return credential && new Map([...facts, ...credential]);
}

/**
 * Null if the caller has lost the right since admission. A revocation from another shard can be
 * just ahead of the command in the log.
 */
export function authorityOf(
  state: SyncView,
  command: Command,
  sender: Credential | null,
): Record<string, string> | null {
  const facts = factsFor(state, command, sender);
  return facts && Object.fromEntries([...facts].map(([key, value]) => [key, fingerprintOf(value)]));
}
