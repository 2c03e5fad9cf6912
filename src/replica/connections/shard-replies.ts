/**
 * The refusals that concern shards. A client from before shards would read a code that it does not
 * know as UNKNOWN_OUTCOME, so it gets CROSS_SHARD or OVERLOADED instead.
 */

import type { Outcome } from '../../core/locks/outcome.js';
import { NO_DETOUR, redirects } from '../../core/locks/shards/routing.js';
import { ErrorCode } from '../../schema/errors.js';
import type { ErrorReason } from '../../schema/reasons.js';
import { shardName } from '../../schema/shards/layout.js';
import { summaryUnder } from '../../schema/shards/table.js';
import type { Connection, PendingRead } from './connection.js';
import type { ReplyContext } from './context.js';
import { replyOutcome, replyRefusal } from './replies.js';

const RETRY_MOVING_MS = 50;
export const DETACHED = 'this shard was restored, and serves no name until holdfast shard rejoin';

interface ShardContext extends ReplyContext {
  readonly outcome: Outcome;
}

export function replyMoving(
  state: ReplyContext,
  connection: Connection,
  correlation: number,
  message: string,
  reason: ErrorReason | null = null,
): void {
  const code = connection.knowsShards ? ErrorCode.ShardMoving : ErrorCode.Overloaded;
  const given = connection.knowsShards ? reason : null;
  replyRefusal(state, connection, correlation, code, message, RETRY_MOVING_MS, null, given);
}

/** Sends the WRONG_SHARD that is in `state.outcome`. */
export function replyWrongShard(
  state: ShardContext,
  connection: Connection,
  correlation: number,
): void {
  const { outcome, machine } = state;
  state.counters.shard_redirects += 1;
  if (!machine.shards.isAttached) {
    replyMoving(state, connection, correlation, DETACHED);
  } else if (connection.knowsShards) {
    replyOutcome(state, connection, correlation, outcome);
  } else if (outcome.nextShard !== outcome.ownerShard) {
    const message = 'the lock has just moved here, and this client cannot ask its previous shard';
    replyMoving(state, connection, correlation, message);
  } else {
    const owner = shardName(machine.shards, outcome.ownerShard);
    const message = `the lock belongs to the shard ${owner}; upgrade this client to reach it`;
    outcome.code = ErrorCode.CrossShard;
    replyOutcome(state, connection, correlation, outcome, message);
  }
}

/** Replies and returns true, unless this shard serves the name. */
export function refuseForeignName(
  state: ShardContext,
  { connection, correlation }: PendingRead,
  name: Uint8Array,
  checkedEpoch = NO_DETOUR,
): boolean {
  const { machine, outcome } = state;
  if (!machine.shards.isSharded) return false;
  outcome.reset();
  outcome.entryTime = machine.now;
  if (!redirects(machine, name, 0, name.length, checkedEpoch, outcome)) return false;
  replyWrongShard(state, connection, correlation);
  return true;
}

export function ownsAll({ machine }: ReplyContext, prefixes: readonly Uint8Array[]): boolean {
  const { tables, self } = machine.shards;
  return prefixes.every((prefix) => {
    const { slots } = summaryUnder(tables, prefix);
    return slots.size === 1 && slots.has(self);
  });
}

/** Refuses a list or watch of prefixes with names in other shards, which it would silently miss. */
export function refuseForeignPrefixes(
  state: ReplyContext,
  { connection, correlation, query }: PendingRead,
  prefixes: readonly Uint8Array[],
): boolean {
  const { isSharded, isAttached } = state.machine.shards;
  if (!isSharded || (isAttached && (query.partial || ownsAll(state, prefixes)))) return false;
  const advice = connection.knowsShards ? 'ask each for its part' : 'upgrade this client';
  const message = `other shards have names under this prefix; ${advice}`;
  if (isAttached) replyRefusal(state, connection, correlation, ErrorCode.CrossShard, message);
  else replyMoving(state, connection, correlation, DETACHED);
  return true;
}
