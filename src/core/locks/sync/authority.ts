/** Finds the facts that authorise a change of the configuration, at the moment it is applied. */
import { startsWithText } from '../../../collections/byte-text.js';
import { commandRow } from '../../../schema/commands.js';
import { ADMIN_ROLE } from '../../../schema/verbs.js';
import type { AccessTable } from '../access/access-table.js';
import { type Command, PRINCIPAL_BUILT_IN, PRINCIPAL_CLUSTER } from '../command.js';
import { ANONYMOUS_ROLE, type Facts, fingerprintOf, OPEN } from './facts.js';
import { recordFacts } from './read-facts.js';

/** The bindings of a principal are recorded up to this many bytes of their keys. */
const BINDING_KEY_BYTES_MAX = 1_024;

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

/** The machine does not know which binding admitted the caller. The recently changed come first. */
function addBindings(facts: Facts, access: AccessTable, principal: string): void {
  const own = [...access.all('binding')].filter(([, each]) => each.principal === principal);
  if (own.length === 0) return;
  const changes = [...access.all('change').values()];
  const recent = new Set(changes.flatMap(({ change }) => change.writes.map(([key]) => key)));
  const rank = (name: string): number => Number(!recent.has(`binding/${name}`));
  let bytes = 0;
  for (const [name, binding] of own.sort(([a], [b]) => rank(a) - rank(b) || (a < b ? -1 : 1))) {
    if (bytes > BINDING_KEY_BYTES_MAX) return;
    bytes += JSON.stringify(name).length + binding.issuer.length + 64;
    facts.set(`binding/${name}`, binding);
    const issuer = access.get('issuer', binding.issuer);
    if (issuer !== undefined) facts.set(`issuer/${binding.issuer}`, issuer);
  }
}

function factsFor(access: AccessTable, command: Command, tokenId: string): Facts | null {
  const { isAuthEnabled, anonymousRole } = access.cluster;
  if (command.principal === PRINCIPAL_CLUSTER) return new Map();
  if (!isAuthEnabled) return new Map([[OPEN, true]]);
  const name = access.nameOf(command.principal) ?? '';
  const record = access.get('principal', name);
  const isAnonymous = command.principal === PRINCIPAL_BUILT_IN;
  const isKnown = record?.number === command.principal && !access.get('revoked', tokenId);
  const grant = grantOf(access, isAnonymous ? [anonymousRole] : (record?.roles ?? []), command);
  if (grant === null || !(isAnonymous || isKnown)) return null;
  const [role, ...rule] = grant;
  const facts: Facts = new Map(rule.map((key) => [key, true]));
  if (isAnonymous) return facts.set(ANONYMOUS_ROLE, anonymousRole);
  const token = new Map(recordFacts('principal', name, record)).get(`token/${tokenId}`);
  if (token === undefined) addBindings(facts, access, name);
  else facts.set(`token/${tokenId}`, token);
  return facts.set(`principal/${name}`, true).set(`member/${name}/${role}`, true);
}

/**
 * Null if the caller has lost the right since admission. A revocation from another shard can be
 * just ahead of the command in the log.
 */
export function authorityOf(
  access: AccessTable,
  command: Command,
  tokenId: string,
): Record<string, string> | null {
  const facts = factsFor(access, command, tokenId);
  return facts && Object.fromEntries([...facts].map(([key, value]) => [key, fingerprintOf(value)]));
}
