/**
 * Keeps tenants from filling the table of disabled names, and with shards the journal of changes.
 * Each has a share of both, and a part is left to operators, who need it most when a tenant
 * misbehaves.
 */
import { DISABLED_NAMES_MAX } from '../../core/locks/commands/admin.js';
import { originOf, type SharedChange } from '../../core/locks/sync/journal.js';
import { authorOf, deliveryTest, otherShards } from '../../core/locks/sync/sync-state.js';
import { CommandKind } from '../../schema/commands.js';
import type { Account } from '../connections/account.js';
import type { Connection } from '../connections/connection.js';
import { type InFlight, Tally } from '../connections/in-flight.js';
import { OPERATOR_DISABLED_RESERVE, SYNC_TENANT_CHANGES_MAX } from '../limits.js';
import type { Excess, QuotaContext } from './context.js';
import { isNameChange, journalChanges, loadOf } from './journal-load.js';
import { isOperator } from './operator-reserve.js';
import { isBeyondShare } from './share.js';

/** Returns the share that a disable or an enable would exceed. Settle all tallies first. */
export function overDisabledShare(state: QuotaContext, caller: Connection): Excess | null {
  const { machine, command, accounts } = state;
  const account = caller.accounts.find(({ hasShare }) => hasShare);
  if (account === undefined || isOperator(caller.identity)) return null;
  const origin = originOf(machine.clusterId);
  const made = journalChanges(machine).filter(
    (each) => each.origin === origin && isNameChange(each),
  );
  const own = made.filter((change) => account.has(authorOf(machine.access, change)));
  const coming = (inFlight: InFlight): number =>
    inFlight.count(Tally.Disables) + inFlight.count(Tally.Enables);
  const used = loadOf(machine, own) + coming(account.inFlight);
  const total = loadOf(machine, made) + coming(accounts.inFlight);
  if (machine.shards.isSharded && isFull(used, total, SYNC_TENANT_CHANGES_MAX)) {
    return { field: 'changes', key: account.key };
  }
  if (command.kind !== CommandKind.Disable || machine.isDisabled(command)) return null;
  return isTableFull(state, account, own) ? { field: 'disabled', key: account.key } : null;
}

function isFull(used: number, total: number, capacity: number): boolean {
  return total >= capacity || isBeyondShare(used, total, capacity);
}

/** `changes`: those that the account has made in this shard. */
function isTableFull(
  { machine, accounts }: QuotaContext,
  account: Account,
  changes: readonly SharedChange[],
): boolean {
  const { disablers } = machine;
  const coming = account.inFlight.count(Tally.Disables);
  const held = disablers.filter((principal) => account.has(principal)).length;
  const isDelivered = deliveryTest(machine);
  const unsent = changes.filter((change) => change.attribution && !isDelivered(change));
  // Until every shard has a name, the tenant may have disabled another in each of the others.
  const elsewhere = (Math.min(held, unsent.length) + coming) * otherShards(machine).length;
  const total = disablers.length + accounts.inFlight.count(Tally.Disables) + elsewhere;
  return isFull(held + coming + elsewhere, total, DISABLED_NAMES_MAX - OPERATOR_DISABLED_RESERVE);
}
