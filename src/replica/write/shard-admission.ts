/**
 * Rejects the commands that a shard must not log. Ownership itself is decided when an entry is
 * applied.
 */
import { CommandKind, isConfigChange } from '../../schema/commands.js';
import type { CommandRow } from '../../schema/define.js';
import { ErrorCode } from '../../schema/errors.js';
import { liveShards } from '../../schema/shards/layout.js';
import { Cell } from '../../schema/shards/table.js';
import type { Connection } from '../connections/connection.js';
import { replyRefusal } from '../connections/replies.js';
import { DETACHED, replyMoving } from '../connections/shard-replies.js';
import { isDecided } from '../quotas/operation-quotas.js';
import type { ReadContext } from '../read/context.js';

const PAUSED = 'new acquires of this lock are paused, so that it can move to another shard';

function isPaused({ machine: { shards, now }, command }: ReadContext): boolean {
  if (now >= shards.pausedUntil) return false;
  for (let at = 0; at < command.nameCount; at += 1) {
    const [offset, length] = [command.nameOffsetAt(at), command.nameBytesAt(at)];
    if (now < shards.cellOf(Cell.PausedUntil, command.bytes, offset, length)) return true;
  }
  return false;
}

/** Replies and returns true if the command may not be logged. A decided retry always may. */
export function refuseInShard(
  state: ReadContext,
  connection: Connection,
  correlation: number,
  row: CommandRow,
): boolean {
  const { command, machine } = state;
  const { shards } = machine;
  if (command.kind === CommandKind.Acquire) {
    if ((shards.isAttached && !isPaused(state)) || isDecided(state, command)) return false;
    replyMoving(state, connection, correlation, shards.isAttached ? PAUSED : DETACHED);
    return true;
  }
  if (connection.knowsShards || !isConfigChange(row) || row.isInternal) return false;
  if (liveShards(shards).length === 1 || isDecided(state, command)) return false;
  const message = 'this change must reach every shard; upgrade this client';
  replyRefusal(state, connection, correlation, ErrorCode.CrossShard, message);
  return true;
}
