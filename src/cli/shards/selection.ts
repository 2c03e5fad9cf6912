/** Points a command at one shard, for --shard, or runs it for each shard in turn. */
import { isHoldfastError } from '../../client/errors.js';
import { type ClusterOptions, readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { errorAt, NodeCall } from '../../ops/cluster/node-call.js';
import { demandOwnAddresses, withGivenRoutes } from '../../ops/shards/endpoint-shard.js';
import { namedShard } from '../../ops/shards/refusal.js';
import type { CommandInput, Output } from '../../ops/terminal/command.js';
import { ExitCode, exitCodeOf } from '../../ops/terminal/exit-codes.js';
import { type Layout, liveShards, MAIN, type ShardRecord } from '../../schema/shards/layout.js';
import { readShardMap, type ShardMap } from '../../wire/client/shard-map.js';
import { formatEndpoint } from '../../wire/client/transport.js';

/** The map of the first node that answers, which needs no majority. Null without shards. */
export async function readStoredMap(
  options: ClusterOptions,
): Promise<{ readonly map: ShardMap; readonly address: string } | null> {
  const { endpoints, timeoutMs, credentials } = options;
  const { call, findings } = await NodeCall.search('any node', endpoints, () => timeoutMs, {
    credentials,
  });
  if (call === undefined) {
    const errors = endpoints.map(formatEndpoint).map((each) => errorAt(each, findings.get(each)));
    throw errors.find(({ code }) => code !== 'NO_QUORUM') ?? errors[0];
  }
  try {
    if (call.handshake.shard === undefined) return null;
    const map = await readShardMap(
      async (operation) => (await call.request(operation)).fields,
      true,
    );
    return { map, address: formatEndpoint(call.endpoint) };
  } finally {
    call.close();
  }
}

/** The same, but the shard that answered is placed where it answered. */
export async function readAnyMap(options: ClusterOptions): Promise<ShardMap | null> {
  const stored = await readStoredMap(options);
  if (stored === null) return null;
  const { map, address } = stored;
  // A restored shard may have other addresses than its layout says.
  const placed = (each: ShardRecord): ShardRecord =>
    each.number === map.shard && !each.addresses.includes(address)
      ? { ...each, addresses: [address] }
      : each;
  return { ...map, shards: map.shards.map(placed) };
}

/** The same, with every shard placed where this command's endpoints reach it. */
export async function readRoutedMap(options: ClusterOptions): Promise<ShardMap | null> {
  const map = await readAnyMap(options);
  return map && withGivenRoutes(map, options);
}

/** `input` as if the shard's addresses had been given. Rejects if another shard answers there. */
export async function inputFor(
  input: CommandInput,
  layout: Pick<Layout, 'shards'>,
  shard: ShardRecord,
  http?: string,
): Promise<CommandInput> {
  await demandOwnAddresses(layout, shard, readClusterOptions(input));
  const given = new Map([
    ['shard', shard.name],
    ['endpoints', shard.addresses.join()],
    ['http', http ?? (shard.http.join() || undefined)],
  ]);
  return { ...input, text: (name) => (given.has(name) ? given.get(name) : input.text(name)) };
}

/** Rejects with OptionError if there is no such shard. A cluster without shards is `main`. */
export async function atShard(input: CommandInput, name: string): Promise<CommandInput> {
  const map = await readRoutedMap(readClusterOptions(input));
  if (map === null && name === MAIN) return input;
  const layout = map ?? { shards: [] };
  return inputFor(input, layout, namedShard(layout, '--shard', name), input.text('http'));
}

/** `input` with another destination for the command's result. */
export function withResult(input: CommandInput, result: Output['result']): CommandInput {
  return { ...input, output: Object.assign(Object.create(input.output), { result }) };
}

interface Part {
  json: Record<string, unknown>;
  lines: readonly string[];
  status: number;
}

async function partOf(
  input: CommandInput,
  run: (input: CommandInput) => Promise<number>,
): Promise<Part> {
  const part: Part = { json: {}, lines: [], status: ExitCode.Ok };
  const result: Output['result'] = (json, lines) => Object.assign(part, { json, lines });
  try {
    part.status = await run(withResult(input, result));
    return part;
  } catch (error) {
    if (!isHoldfastError(error)) throw error;
    const { code, message } = error;
    return {
      json: { error: { code, message } },
      lines: [`${code}: ${message}`],
      status: exitCodeOf(code),
    };
  }
}

/**
 * Prints one result: that of the endpoints' shard, with every shard's under `shards`. The field
 * `verdict` is true only if it is true for all. Resolves with the lowest exit code other than 0.
 */
export async function runOnEach(
  input: CommandInput,
  map: ShardMap,
  verdict: string,
  run: (input: CommandInput) => Promise<number>,
): Promise<number> {
  const parts: (Part & { readonly shard: ShardRecord })[] = [];
  for (const shard of liveShards(map)) {
    const http = shard.number === map.shard ? input.text('http') : undefined;
    const runThere = async (each: CommandInput) => run(await inputFor(each, map, shard, http));
    parts.push({ shard, ...(await partOf(input, runThere)) });
  }
  const own = parts.find(({ shard }) => shard.number === map.shard) ?? parts[0];
  const shards = parts.map(({ shard, json }) => ({ shard: shard.name, ...json }));
  input.output.result(
    { ...own?.json, [verdict]: parts.every(({ json }) => json[verdict] === true), shards },
    parts.flatMap(({ shard, lines }) => ['', `shard ${shard.name}`, ...lines]).slice(1),
  );
  const failures = parts.map(({ status }) => status).filter((status) => status !== ExitCode.Ok);
  return failures.length === 0 ? ExitCode.Ok : Math.min(...failures);
}
