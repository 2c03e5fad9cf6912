/**
 * Keeps tenants from filling the table of disabled names. Each has a share of it, and a part is
 * left to operators, who need it most when a tenant misbehaves.
 */
import { DISABLED_NAMES_MAX } from '../../core/locks/commands/admin.js';
import type { Connection } from '../connections/connection.js';
import { Tally } from '../connections/in-flight.js';
import { OPERATOR_DISABLED_RESERVE } from '../limits.js';
import type { Excess, QuotaContext } from './context.js';
import { isOperator } from './operator-reserve.js';
import { isBeyondShare } from './share.js';

/** Returns the share that a command to disable would exceed. All tallies must be settled first. */
export function overDisabledShare(
  { machine, command, accounts }: QuotaContext,
  { identity, accounts: own }: Connection,
): Excess | null {
  const account = own.find(({ hasShare }) => hasShare);
  if (account === undefined || isOperator(identity) || machine.isDisabled(command)) return null;
  const { disablers } = machine;
  const total = disablers.length + accounts.inFlight.count(Tally.Disables);
  const used = disablers.filter((principal) => account.has(principal)).length;
  const capacity = DISABLED_NAMES_MAX - OPERATOR_DISABLED_RESERVE;
  const isBeyond = isBeyondShare(used + account.inFlight.count(Tally.Disables), total, capacity);
  return isBeyond || total >= capacity ? { field: 'disabled', key: account.key } : null;
}
