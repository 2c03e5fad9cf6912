/**
 * Runs a command in the shard that its scope and its flags select, and names that shard.
 *
 * Without --shard, the shard is chosen when a node first answers as one, before any request. So a
 * command checks its arguments first, and costs nothing more in a cluster without shards.
 */
import { isLocalCluster, readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { shardOfEndpoints } from '../../ops/shards/endpoint-shard.js';
import {
  ALL_SHARDS_OPTION,
  type CommandInput,
  type CommandSpec,
  type Output,
  type ShardChoice,
} from '../../ops/terminal/command.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { shardName } from '../../schema/shards/layout.js';
import { atShard, readStoredMap, withResult } from './selection.js';

/** The output names the shard, if one has been chosen by then. */
async function runAndName(
  spec: CommandSpec,
  input: CommandInput,
  chosen: Pick<ShardChoice, 'name'>,
): Promise<number> {
  const { output } = input;
  const note = (text: string): void => {
    if (!output.isJson) output.note(text);
  };
  const result: Output['result'] = (json, lines) => {
    const { name: shard } = chosen;
    if (shard === undefined) return output.result(json, lines);
    // The output of a read may be a bare value for a script, so its shard goes to standard error.
    const heading = spec.scope === 'one' ? [`shard ${shard}`] : [];
    output.result({ ...(json as object), shard }, [...heading, ...lines]);
    if (spec.scope === 'copy') note(`this is the copy of the shard ${shard}`);
  };
  return spec.run(withResult(input, result)).catch((error: unknown) => {
    if (chosen.name !== undefined) note(`the command went to the shard ${chosen.name}`);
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
    return isNamed ? runAndName(spec, placed, { name }) : spec.run(placed);
  }
  const shardChoice = {
    name: undefined as string | undefined,
    async make(found: number): Promise<string> {
      this.name ??= await chooseShard(spec, input, found);
      return this.name;
    },
  };
  return runAndName(spec, { ...input, shardChoice }, shardChoice);
}
