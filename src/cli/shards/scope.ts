/**
 * Runs a command in the shard that its scope and its flags select, and names that shard.
 *
 * Without --shard, the command starts as in a cluster without shards, but stops before its first
 * request if a node answers as a shard. It then runs again in the shard that was chosen.
 */
import { isLocalCluster, readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { ShardFound } from '../../ops/cluster/leader-call.js';
import { shardOfEndpoints } from '../../ops/shards/endpoint-shard.js';
import {
  ALL_SHARDS_OPTION,
  type CommandInput,
  type CommandSpec,
  type Output,
} from '../../ops/terminal/command.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { shardName } from '../../schema/shards/layout.js';
import { atShard, readStoredMap, withResult } from './selection.js';

async function runAndName(spec: CommandSpec, input: CommandInput, shard: string): Promise<number> {
  const { output } = input;
  // The output of a read may be a bare value for a script, so its shard goes to standard error.
  const heading = spec.scope === 'one' ? [`shard ${shard}`] : [];
  const note = (text: string): void => {
    if (!output.isJson) output.note(text);
  };
  const result: Output['result'] = (json, lines) => {
    output.result({ ...(json as object), shard }, [...heading, ...lines]);
    if (spec.scope === 'copy') note(`this is the copy of the shard ${shard}`);
  };
  return spec.run(withResult(input, result)).catch((error: unknown) => {
    note(`the command went to the shard ${shard}`);
    throw error;
  });
}

async function chooseShard(spec: CommandSpec, input: CommandInput, found: number): Promise<string> {
  const options = readClusterOptions(input);
  const stored = await readStoredMap(options);
  if (stored === null) throw new OptionError('--shard', 'is required: some nodes have shards');
  // The default endpoints are those of main, also where its nodes are fewer.
  if (spec.scope === 'copy' || isLocalCluster(input)) return shardName(stored.map, found);
  return shardOfEndpoints(stored.map, options);
}

export async function runInScope(spec: CommandSpec, input: CommandInput): Promise<number> {
  const name = input.text('shard');
  if (input.flag(ALL_SHARDS_OPTION.name)) {
    if (name !== undefined) throw new OptionError('--shard', 'conflicts with --all-shards');
    return spec.run(input);
  }
  if (name !== undefined) {
    const placed = await atShard(input, name);
    const isNamed = placed !== input && (spec.scope === 'one' || spec.scope === 'copy');
    return isNamed ? runAndName(spec, placed, name) : spec.run(placed);
  }
  try {
    return await spec.run({ ...input, stopsAtShard: true });
  } catch (error) {
    if (!(error instanceof ShardFound)) throw error;
    const shard = await chooseShard(spec, input, error.shard);
    const text = (flag: string) => (flag === 'shard' ? shard : input.text(flag));
    return runAndName(spec, { ...input, text }, shard);
  }
}
