/**
 * Refuses changes that would expose tokens, or cut off a member or the operators. They depend on
 * addresses, links and the wall clock, which the lock machine does not know.
 */
import { administratorsOf } from '../../core/locks/access/change.js';
import { changesOf } from '../../core/locks/access/setting-rules.js';
import type { Command } from '../../core/locks/command.js';
import { CommandKind } from '../../schema/commands.js';
import { MembersAction } from '../../schema/events.js';
import type { MemberQuery } from '../../wire/client/member-query.js';
import { reachableMembers } from '../base/context.js';
import type { AccessContext } from './context.js';

function exposure({ access }: AccessContext, addresses: readonly string[]): string | null {
  const address = access.port.exposedAddress(addresses);
  return address && `${address} is not a loopback address, so authentication needs tls=required`;
}

/** Why a node with these addresses may not be added; null if it may. */
export function unsafeMember(
  state: AccessContext,
  { action, peer, client }: MemberQuery,
): string | null {
  const { isAuthEnabled, isTlsRequired } = state.machine.access.cluster;
  const isAtRisk = action === MembersAction.Added && isAuthEnabled && !isTlsRequired;
  return isAtRisk ? exposure(state, [peer, client]) : null;
}

/** The lock machine checks that an administrator has a token, but it has no wall clock. */
function hasOnlyExpiredTokens({ machine, access }: AccessContext): boolean {
  const table = machine.access;
  const tokens = administratorsOf(table).flatMap(
    (name) => table.get('principal', name)?.tokens ?? [],
  );
  const unixMs = access.port.unixMs();
  return tokens.length > 0 && tokens.every(({ expiresAt }) => expiresAt > 0 && expiresAt <= unixMs);
}

/** The field to blame and the reason, or null if the command may be logged. */
export function unsafeChange(state: AccessContext, command: Command): [string, string] | null {
  const { isAuthEnabled, isTlsRequired } = state.machine.access.cluster;
  const needsTls = (field: string): [string, string] | null => {
    const addresses = reachableMembers(state).flatMap(({ peer, client }) => [peer, client]);
    const reason = exposure(state, addresses);
    return reason === null ? null : [field, reason];
  };
  if (command.kind === CommandKind.AuthEnable && !isTlsRequired) {
    if (!hasOnlyExpiredTokens(state)) return needsTls('tls');
    return ['administrators', 'every token of the administrators has expired; create one first'];
  }
  if (command.kind === CommandKind.TokenAdd) {
    const isPast = command.expiresAt >= 0 && command.expiresAt <= state.access.port.unixMs();
    return isPast ? ['expires_at', 'expires_at is in the past; give ms since 1970'] : null;
  }
  if (command.kind !== CommandKind.SettingsSet) return null;
  const { tls, freeResultsMax } = Object.fromEntries(changesOf(command));
  const { freeResults } = state.machine.usage;
  // Beyond the reserves, the command that would raise the bound again would be refused too.
  if (Number(freeResultsMax) < Math.min(freeResults, state.machine.settings.freeResultsMax)) {
    return ['changes', `freeResultsMax is ${freeResultsMax}, but ${freeResults} are stored now`];
  }
  if (tls === 'optional' && isAuthEnabled) return needsTls('changes');
  const plain = tls === 'required' && !isTlsRequired ? state.access.port.plainMembers() : [];
  if (plain.length === 0) return null;
  const advice = 'start every member with --tls-cert, --tls-key and --tls-ca first';
  return ['changes', `node ${plain.join(', ')} is not connected by TLS; ${advice}`];
}
