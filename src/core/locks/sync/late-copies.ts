/**
 * Decides whether a request must run although another shard has run it, and its change is here.
 *
 * Invariant: such a late copy undoes no change that was made with knowledge of the first one. So it
 * is normally skipped. It runs only where skipping it would confirm a narrowing that is not in
 * effect.
 */
import { CommandKind } from '../../../schema/commands.js';
import { subjectOf } from '../access/change.js';
import type { Command } from '../command.js';
import type { MachineState } from '../machine-state.js';
import { type FactKind, isNarrowing, kindOf, partsOf, type Write } from './facts.js';
import { covers, includes, originOf, type SharedChange } from './journal.js';
import { isRemembered, type Request } from './requests.js';
import { isSyncV2, syncOf, unorderedJournal } from './sync-state.js';

/** What these commands take away from their subject depends on what the shard has. */
const KINDS_BY_COMMAND = new Map<number, readonly FactKind[]>([
  [CommandKind.PrincipalSet, ['principal', 'tenant', 'login', 'member']],
  [CommandKind.RoleRevoke, ['role', 'rule']],
]);

/** True if there are such changes, and other shards made them all. */
export function areForeign({ clusterId }: MachineState, changes: readonly SharedChange[]): boolean {
  return changes.length > 0 && changes.every(({ origin }) => origin !== originOf(clusterId));
}

/** The writes that the command could undo, and that none of its copies had seen. */
function unseenWrites(
  { access, jobs }: MachineState,
  command: Command,
  copies: readonly SharedChange[],
): { later: Write[]; concurrent: Write[] } {
  const [kinds, subject] = [KINDS_BY_COMMAND.get(command.kind), subjectOf(command)];
  const keys = new Set(copies.flatMap(({ writes }) => writes.map(([key]) => key)));
  const isConcerned = ([key]: Write): boolean =>
    keys.has(key) || (kinds?.includes(kindOf(key)) === true && partsOf(key, 2)[0] === subject);
  const [later, concurrent]: [Write[], Write[]] = [[], []];
  for (const change of unorderedJournal(access)) {
    if (copies.some(({ seen }) => includes(seen, change))) continue;
    const isLater = copies.some((copy) => includes(change.seen, copy));
    (isLater ? later : concurrent).push(...change.writes.filter(isConcerned));
  }
  jobs.stepsLeft -= access.all('change').size >> 4;
  return { later, concurrent };
}

/**
 * From feature level 11, a late copy runs in two cases. In a shard that is starting, the journal is
 * not in effect yet. And the first copy may have missed a grant:
 *   1. Main makes bob an administrator, and goes down before s1 hears of that.
 *   2. A client takes all roles from bob. s1 removes those that it knows.
 *   3. Main comes back, and gets s1's change before the client's retry.
 *   4. If main skipped the retry, both shards would have answered OK, and bob would keep the role.
 */
function mustRun(state: MachineState, command: Command, copies: readonly SharedChange[]): boolean {
  const { isOn, settled } = syncOf(state.access);
  if (!isSyncV2(state)) return !isOn;
  if (isOn && !KINDS_BY_COMMAND.has(command.kind)) return false;
  const { later, concurrent } = unseenWrites(state, command, copies);
  if (later.length > 0) return false;
  const isRevocation = command.kind === CommandKind.RoleRevoke;
  // Another request may grant again what a concurrent one, perhaps forgotten by now, took away.
  const mayRevive =
    concurrent.some(isNarrowing) || copies.some(({ seen }) => !covers(seen, settled));
  if (isOn) return concurrent.length > 0 && (isRevocation || !mayRevive);
  return !mayRevive || copies.every(({ writes }) => writes.every(isNarrowing));
}

/** True if the request must be answered with OK, without running it. */
export function isSkippedCopy(state: MachineState, command: Command, request: Request): boolean {
  if (isRemembered(state, request)) return true;
  const copies = state.access.requests.changesOf(request.request);
  return areForeign(state, copies) && !mustRun(state, command, copies);
}
