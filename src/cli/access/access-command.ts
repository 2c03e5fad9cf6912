/**
 * What the commands for authentication, quotas and settings share: flags, connecting and output.
 */

import { isHoldfastError } from '../../client/errors.js';
import type { AdminChange, AdminOptions, Client } from '../../client/index.js';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { CLUSTER_OPTIONS, type CommandInput, type OptionSpec } from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { formatTable } from '../../ops/terminal/output.js';
import { pendingText } from '../../views/sync-status.js';
import { ATTRIBUTION_OPTIONS, readAttribution } from '../attribution.js';

const REASON_DEFAULT = 'no reason given';

/** The flags of every command that changes something. */
export const CHANGE_OPTIONS: readonly OptionSpec[] = [
  ...ATTRIBUTION_OPTIONS.map((option) =>
    option.name === 'reason' ? { ...option, defaultText: REASON_DEFAULT } : option,
  ),
  ...CLUSTER_OPTIONS,
];

/** The deadline of each of a command's requests. */
export interface Deadline {
  readonly deadlineMs: number;
}

/** Runs `work` with a client of any node. */
export async function reading<T>(
  input: CommandInput,
  work: (client: Client, deadline: Deadline) => Promise<T>,
  needs: 'leader' | 'node' = 'node',
): Promise<T> {
  const options = readClusterOptions(input);
  const { withOperator } = await import('../../ops/cluster/client-holder.js');
  return withOperator(options, needs, (client) => work(client, { deadlineMs: options.timeoutMs }));
}

/** Runs `work` with a client of the leader. */
export function changing<T>(
  input: CommandInput,
  work: (client: Client, why: AdminOptions, deadline: Deadline) => Promise<T>,
): Promise<T> {
  const text = (name: string): string | undefined =>
    name === 'reason' ? input.text(name) || REASON_DEFAULT : input.text(name);
  const attribution = readAttribution({ ...input, text });
  const attributed = (client: Client, deadline: Deadline): Promise<T> =>
    work(client, { ...attribution, ...deadline }, deadline);
  return reading(input, attributed, 'leader');
}

export async function collect<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = [];
  for await (const item of items) all.push(item);
  return all;
}

/**
 * True if an `add` of an existing record completes an earlier one: a shard that answers lacks the
 * record, or a script sends the command to each shard in turn.
 */
export async function completesAdd(
  input: CommandInput,
  client: Client,
  deadline: Deadline,
  name: string,
  list: (shard: Client) => AsyncIterable<{ readonly name: string }>,
): Promise<boolean> {
  const shards = await client.shards(deadline);
  if (input.text('shard') !== undefined) return shards.length > 1;
  const lists = await Promise.allSettled(
    shards.map((each) => collect(list(client.shard(each.name)))),
  );
  return lists.some(
    (each) => each.status === 'fulfilled' && !each.value.some((item) => item.name === name),
  );
}

/** The names in arguments or repeated flags, each of which may have several with commas between. */
export function splitNames(given: readonly string[]): string[] {
  return given.flatMap((text) => text.split(',').map((name) => name.trim())).filter(Boolean);
}

/** Tells the operator which shards lack a change. Returns the member for its JSON. */
export function notePending({ output }: CommandInput, change: AdminChange): object {
  const { pendingShards, unchangedShards } = change;
  if (unchangedShards !== undefined) {
    output.note(
      `this shard does not pass changes on yet; repeat it for ${unchangedShards.join(', ')}`,
    );
    return { unchanged_shards: unchangedShards };
  }
  if (pendingShards === undefined) return {};
  output.note(pendingText(pendingShards));
  return { pending_shards: pendingShards };
}

/** Creating a record takes no access away, so it succeeds even if a shard gets it only later. */
export function asCreation(error: unknown): AdminChange {
  const { madeAtRevision: revision, shards } = isHoldfastError(error) ? error.details : {};
  if (revision === undefined || shards === undefined) throw error;
  return { revision, pendingShards: shards };
}

/** Prints `json` with the revision, or what was done and whether it changed anything. */
export function printChange(
  input: CommandInput,
  change: AdminChange,
  json: object,
  done: string,
): number {
  const { revision } = change;
  const when = revision === 0 ? 'nothing changed' : `revision ${revision}`;
  input.output.result({ ...json, revision, ...notePending(input, change) }, [`${done} (${when})`]);
  return ExitCode.Ok;
}

/** Prints `{ [what]: json }`, or a table under its heading, and the shards that were silent. */
export function printList(
  input: CommandInput,
  what: string,
  json: readonly object[],
  rows: readonly (readonly string[])[],
  missingShards?: readonly string[],
): number {
  const missing = missingShards && { missing_shards: missingShards };
  input.output.result({ [what]: json, ...missing }, json.length === 0 ? [] : formatTable(rows));
  if (missingShards) {
    input.output.note(`no answer from ${missingShards.join(', ')}; any use there is left out`);
  }
  if (json.length === 0 && !input.output.isJson) input.output.note(`there are no ${what}`);
  return ExitCode.Ok;
}
