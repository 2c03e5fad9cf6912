/** The errors with which a `holdfast shard` command declines to go on. */

import { ErrorCode, HoldfastError } from '../../client/errors.js';
import { messageOf } from '../../collections/error-message.js';
import {
  type Layout,
  liveShards,
  type ShardRecord,
  shardName,
} from '../../schema/shards/layout.js';
import { OptionError } from '../terminal/option-error.js';

/** Returns the error for a command that the state of the shards does not allow. */
export function conflict(message: string): HoldfastError {
  return new HoldfastError(ErrorCode.Conflict, { message });
}

/** Returns the error for a node of the shard `found` at an address of the shard `wanted`. */
export function answersAsOther(
  address: string,
  layout: Pick<Layout, 'shards'>,
  found: number,
  wanted: number,
): HoldfastError {
  const [other, own] = [shardName(layout, found), shardName(layout, wanted)];
  return conflict(
    `${address} answers as the shard ${other}, not as ${own}. If ${other} was restored there by ` +
      `mistake, stop it, start ${own} again with its own data, and restore ${other} elsewhere`,
  );
}

/** Returns the same error, with `context` before its message. */
export function within(context: string, error: unknown): HoldfastError {
  const message = `${context}: ${messageOf(error)}`;
  if (!(error instanceof HoldfastError)) throw error;
  const {
    number,
    outcome,
    details: { field },
  } = error;
  return new HoldfastError(number, { message, outcome, details: field ? { field } : {} });
}

/** Throws OptionError for `option` if no shard has this name. */
export function namedShard(
  layout: Pick<Layout, 'shards'>,
  option: string,
  name: string,
): ShardRecord {
  const live = liveShards(layout);
  const record = live.find((each) => each.name === name);
  if (record !== undefined) return record;
  const names = `the shards are ${live.map((each) => each.name).join(', ')}`;
  const known = live.length > 0 ? names : 'this cluster has none; see holdfast shard add';
  throw new OptionError(option, `there is no shard '${name}': ${known}`);
}
