/**
 * Decides whether this shard may decide a request (I12, I13). The caller looks the request's id up
 * first, because a stored result is returned wherever its name has gone since (I6).
 */
import { OutcomeCode } from '../../../schema/errors.js';
import { RequestKind } from '../../../schema/flat-fields.js';
import { Cell, ownershipOf } from '../../../schema/shards/table.js';
import type { Command } from '../command.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { NONE } from '../tables/table.js';

/** In place of a checked epoch: the request has no id that another shard could know. */
export const NO_DETOUR = -2;

/**
 * Fills `outcome` with WRONG_SHARD and returns true, unless this shard serves the name. The result
 * of a free-form id may lie at the previous owner, so during a detour that must have been asked.
 */
export function redirects(
  { shards, now }: Pick<MachineState, 'shards' | 'now'>,
  bytes: Uint8Array,
  offset: number,
  length: number,
  checkedEpoch: number,
  outcome: Outcome,
): boolean {
  const isOwner = shards.owns(bytes, offset, length);
  if (isOwner && (checkedEpoch === NO_DETOUR || now >= shards.detourUntil)) return false;
  const ownership = ownershipOf(shards.tables, bytes, offset, length);
  if (isOwner && (checkedEpoch === ownership.epoch || now >= ownership.detourUntil)) return false;
  const isPrevious = !isOwner && ownership.previous === shards.self;
  outcome.code = OutcomeCode.WrongShard;
  outcome.nextShard = isOwner ? ownership.previous : ownership.owner;
  outcome.ownerShard = ownership.owner;
  outcome.revision = ownership.epoch;
  outcome.token = isPrevious ? ownership.epoch : 0;
  return true;
}

/** The same for the name of a command, which is the first of a set. */
export function redirectsCommand(
  state: Pick<MachineState, 'shards' | 'now'>,
  command: Command,
  outcome: Outcome,
): boolean {
  if (!state.shards.isSharded) return false;
  const checked = command.requestKind === RequestKind.Free ? command.checkedEpoch : NO_DETOUR;
  return redirects(state, command.bytes, command.nameOffset, command.nameBytes, checked, outcome);
}

/** True if a further name of a set belongs to another shard. */
export function spansShards({ shards }: MachineState, command: Command): boolean {
  for (let at = 1; at < command.nameCount; at += 1) {
    if (!shards.owns(command.bytes, command.nameOffsetAt(at), command.nameBytesAt(at))) return true;
  }
  return false;
}

/** The last revision of a name. Up to its epoch, it may have changed in another shard. */
export function lastRevisionOf(
  { locks, shards, idleFloor }: MachineState,
  lock: number,
  bytes: Uint8Array,
  offset: number,
  length: number,
): number {
  const here = lock === NONE ? idleFloor : (locks.lastRevision[lock] as number);
  if (!shards.isSharded || !shards.owns(bytes, offset, length)) return here;
  return Math.max(here, shards.cellOf(Cell.Epoch, bytes, offset, length));
}
