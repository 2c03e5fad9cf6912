/**
 * `holdfast backup`: saves the state of a running cluster, including everything acknowledged before
 * the command started.
 */

import { isHoldfastError } from '../../client/errors.js';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import {
  readSnapshotSources,
  readUnshardedSources,
  type SnapshotSources,
} from '../../ops/recovery/snapshot-sources.js';
import type { Placement } from '../../ops/recovery/taken-addresses.js';
import {
  ALL_SHARDS_OPTION,
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, DIR, defaulted, optional, TIME } from '../../ops/terminal/flag-rows.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { otherShards, recordJson, recordLines } from '../../ops/verify/backup-report.js';
import { shardName } from '../../schema/shards/layout.js';
import type { MasterKeys } from '../../storage/encryption/master-key.js';
import type { ShardMap } from '../../wire/client/shard-map.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import { KEY_FLAGS, readKeyFlags } from '../encryption-flags.js';

const WAIT = defaulted('wait', TIME, '10m', 'how long to wait for the node’s snapshot');

/** Saves the cluster or shard at the endpoints. */
async function save(
  input: CommandInput,
  to: string,
  masterKeys: MasterKeys | null,
  known?: SnapshotSources,
) {
  const waitMs = WAIT.read(input);
  const sources = known ?? (await readSnapshotSources(input));
  const reachMs = input.text('wait') === undefined ? sources.timeoutMs : waitMs;
  const { takeBackup } = await import('../../ops/recovery/backup.js');
  let layout: Placement = { shards: [], self: 0 };
  const record = await takeBackup({
    ...sources,
    to,
    waitMs,
    reachMs,
    masterKeys,
    onNote: (text) => input.output.note(text),
    onProgress: input.output.onProgress,
    onPlacement: (placement) => {
      layout = placement;
    },
  });
  return { json: recordJson(record), lines: recordLines(record), layout };
}

/** `what` says how much of the deployment the directory holds. */
interface Taken {
  readonly json: object;
  readonly lines: readonly string[];
  readonly what: string;
}

async function saveOne(
  input: CommandInput,
  to: string,
  keys: MasterKeys | null,
  known?: SnapshotSources,
): Promise<Taken> {
  const { json, lines, layout } = await save(input, to, keys, known);
  const others = otherShards(layout);
  if (others.length === 0) return { json, lines, what: 'whole' };
  input.output.note(`this backup does not contain ${others.join(', ')}; see --all-shards`);
  const what = `only the shard ${shardName(layout, layout.self)}`;
  return { json: { ...json, other_shards: others }, lines, what };
}

async function saveAll(input: CommandInput, to: string, keys: MasterKeys | null): Promise<Taken> {
  const { readAnyMap } = await import('../shards/selection.js');
  const readMap = (): Promise<ShardMap | null> => readAnyMap(readClusterOptions(input));
  let map: ShardMap | null = null;
  try {
    const sources = await readUnshardedSources(input);
    if (sources !== null) return await saveOne(input, to, keys, sources);
  } catch (error) {
    // A shard without a leader still knows the others, which can be saved.
    if (isHoldfastError(error, 'NO_QUORUM')) map = await readMap().catch(() => null);
    if (map === null) throw error;
  }
  map ??= await readMap();
  if (map === null) throw new OptionError('--shard', 'is required: some nodes have shards');
  if (input.text('peers') !== undefined) {
    throw new OptionError('--peers', 'conflicts with --all-shards: each shard has its own peers');
  }
  const { backUpShards } = await import('../shards/backups.js');
  const saved = await backUpShards(input, map, to, (at, place) => save(at, place, keys));
  return {
    json: { shards: saved.map(({ shard, json }) => ({ shard, ...json })) },
    lines: saved.flatMap(({ shard, lines }) => [`shard ${shard}`, ...lines, '']),
    what: `all shards (${saved.map(({ shard }) => shard).join(', ')})`,
  };
}

async function run(input: CommandInput): Promise<number> {
  const to = input.text('to');
  if (to === undefined || to === '') throw new OptionError('--to', 'is required');
  WAIT.read(input);
  const { demandEmpty } = await import('../../ops/recovery/whole-directory.js');
  demandEmpty('--to', to);
  const masterKeys = await readKeyFlags(input);
  const startedMs = performance.now();
  const take = input.flag(ALL_SHARDS_OPTION.name) ? saveAll : saveOne;
  const { json, lines, what } = await take(input, to, masterKeys);
  const tookMs = Math.round(performance.now() - startedMs);
  input.output.result({ backup: to, ...json, took_ms: tookMs }, [
    ...lines,
    `backup     ${to}: ${what}, on disk, verified; ${tookMs} ms`,
    masterKeys === null
      ? 'It contains lease ids and session secrets: store it securely.'
      : 'It can be restored only with that key: keep the key as long as the backup.',
  ]);
  return ExitCode.Ok;
}

export const backupCommand: CommandSpec = {
  path: ['backup'],
  scope: 'one',
  summary: 'save the state of a running cluster to a directory',
  details:
    'One node takes a snapshot that includes everything acknowledged before the command started, ' +
    'and sends it over its peer port. Each chunk is verified and on disk before the next is ' +
    'requested. The state is then rebuilt from the chunks and compared with the live digest. The ' +
    'directory gets its final name last, so a backup that exists is complete. The cluster keeps ' +
    'serving throughout. A peer from another cluster than that of --endpoints is never backed ' +
    'up. With a key the backup is encrypted, and a node that encrypts gives none without one.\n\n' +
    'While the node is busy or silent, the command says what it waits for, and goes on for as ' +
    'long as --wait allows.\n\n' +
    'In a cluster with shards it saves one shard, and names those that it leaves out. With ' +
    '--all-shards it saves each shard in a subdirectory of that name. If one of them fails, so ' +
    'does the command, and the others are kept in DIR.partial-… instead of DIR. Without shards, ' +
    'the flag changes nothing.',
  arguments: [],
  options: [
    optional('to', DIR, 'the directory to create; it must be absent or empty'),
    optional(
      'peers',
      anyText('HOST:PORT,…'),
      'peer addresses of nodes; the first that answers supplies it, if it has a leader',
      'all members, followers first',
    ),
    ALL_SHARDS_OPTION,
    WAIT,
    ...KEY_FLAGS,
    ...CLUSTER_OPTIONS,
  ],
  examples: [
    { args: 'backup --to backups/monday', description: 'the local cluster' },
    { args: 'backup --all-shards --to backups/monday', description: 'with all its shards' },
    {
      args:
        `backup --to /backups/monday --endpoints 10.0.0.1:7401 ` +
        `--peers ${formatEndpoint({ host: '10.0.0.2', port: 7_601 })}`,
      description: 'from node 2, a follower',
    },
  ],
  run,
};
