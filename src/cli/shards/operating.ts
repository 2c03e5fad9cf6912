/** Connects a `holdfast shard` command to every shard. */
import { dialWith } from '../../client/connection/tcp.js';
import { isHoldfastError } from '../../client/errors.js';
import { SystemClock } from '../../client/time/clock.js';
import {
  type ClusterOptions,
  parseEndpointList,
  readClusterOptions,
} from '../../ops/cluster/cluster-options.js';
import { readCredentials } from '../../ops/cluster/credentials.js';
import { NodeCall } from '../../ops/cluster/node-call.js';
import type { AskNode } from '../../ops/shards/addresses.js';
import type { Operator } from '../../ops/shards/link.js';
import { type ShardSet, withShards } from '../../ops/shards/shard-set.js';
import type { CommandInput } from '../../ops/terminal/command.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import { formatEndpoint, splitAddress } from '../../wire/client/transport.js';
import { readAttribution } from '../attribution.js';

export function addressesIn(option: string, text: string): string[] {
  return parseEndpointList(option, text).map(formatEndpoint);
}

export function withText(
  input: CommandInput,
  name: string,
  text: string | undefined,
): CommandInput {
  return { ...input, text: (each) => (each === name ? text : input.text(each)) };
}

function joinDialOf(input: CommandInput, file: string): Operator['dial'] {
  try {
    const withoutCommand = withText(input, 'auth-token-command', undefined);
    return dialWith(readCredentials(withText(withoutCommand, 'auth-token-file', file)));
  } catch (error) {
    if (!(error instanceof OptionError)) throw error;
    throw new OptionError('--join-token-file', 'cannot read a token from the file');
  }
}

export function operatorOf(input: CommandInput, defaultReason = 'no reason given'): Operator {
  const { credentials, timeoutMs } = readClusterOptions(input);
  return {
    clock: new SystemClock(),
    dial: dialWith(credentials),
    joinDials: input.list('join-token-file').map((file) => joinDialOf(input, file)),
    deadlineMs: timeoutMs,
    ...readAttribution(withText(input, 'reason', input.text('reason') || defaultReason)),
  };
}

export function askNodeWith({ timeoutMs, credentials }: ClusterOptions): AskNode {
  return async (address, clusterId) => {
    let call: NodeCall | undefined;
    try {
      call = await NodeCall.open(splitAddress(address), timeoutMs, { credentials });
      if (call.handshake.clusterId !== clusterId) return null;
      const { fields } = await call.request(operationOf(Commands.ShardStatus, {}));
      return fields[0] as Awaited<ReturnType<AskNode>>;
    } catch (error) {
      if (isHoldfastError(error)) return null;
      throw error;
    } finally {
      call?.close();
    }
  };
}

/** Runs `work` with the shards that the endpoints and `moreSeeds` lead to. */
export function operating<Result>(
  input: CommandInput,
  work: (set: ShardSet, askNode: AskNode) => Promise<Result>,
  moreSeeds: readonly (readonly string[])[] = [],
): Promise<Result> {
  const options = readClusterOptions(input);
  const operator = operatorOf(input);
  const seeds = [options.endpoints.map(formatEndpoint), ...moreSeeds];
  return withShards(operator, seeds, (set) => work(set, askNodeWith(options)));
}

/** Notes each shard that a change has not reached, and returns their names. */
export function noteMissed({ output }: CommandInput, set: ShardSet): string[] {
  const live = set.shards.filter(({ state }) => state !== 'removed');
  const missed = live.filter(({ number }) => !set.attached.some(({ map }) => map.shard === number));
  for (const { number, name } of missed) {
    const fault = set.faults.get(number)?.message;
    if (fault === undefined) output.note(`the shard ${name} waits for holdfast shard rejoin`);
    else output.note(`${fault}; run holdfast shard sync when it is back`);
  }
  return missed.map(({ name }) => name);
}
