/** `holdfast restore`: creates the data directories of a new cluster from a backup. */

import { parseEndpointList, readClusterOptions } from '../../ops/cluster/cluster-options.js';
import type { CommandInput, CommandSpec } from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, DIR, optional } from '../../ops/terminal/flag-rows.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { recordJson, recordLines } from '../../ops/verify/backup-report.js';
import type { Layout } from '../../schema/shards/layout.js';
import { ENCRYPTION_FLAGS, readKeyFlags } from '../encryption-flags.js';
import {
  NEW_CLUSTER_OPTIONS,
  newClusterJson,
  newClusterLines,
  readNewCluster,
  warnOfLocalDefault,
} from '../new-cluster-options.js';

const BEFORE_SHARDS =
  'If shards were added after this backup, restore it with --shard and --layout-from instead.';

async function readLayout(input: CommandInput): Promise<Layout | undefined> {
  const text = input.text('layout-from');
  if (text === undefined) return undefined;
  if (input.text('shard') === undefined) throw new OptionError('--layout-from', 'requires --shard');
  const endpoints = parseEndpointList('--layout-from', text);
  const { readAnyMap } = await import('../shards/selection.js');
  const map = await readAnyMap({ ...readClusterOptions(input), endpoints });
  if (map === null) throw new OptionError('--layout-from', `the cluster at ${text} has no shards`);
  return map;
}

async function run(input: CommandInput): Promise<number> {
  const from = input.text('from');
  if (from === undefined || from === '') throw new OptionError('--from', 'is required');
  const options = {
    ...(await readNewCluster(input)),
    shard: input.text('shard'),
    layout: await readLayout(input),
  };
  const { restoreBackup } = await import('../../ops/recovery/restore.js');
  const masterKeys = await readKeyFlags(input);
  const { onProgress } = input.output;
  const { record, cluster } = await restoreBackup({ from, ...options, masterKeys, onProgress });
  input.output.result({ from: recordJson(record), ...newClusterJson(cluster, options) }, [
    ...recordLines(record).map((line) => `from: ${line}`),
    ...(cluster.shard === null ? [BEFORE_SHARDS] : []),
    ...newClusterLines(cluster, options),
  ]);
  warnOfLocalDefault(input, record.members);
  return ExitCode.Ok;
}

export const restoreCommand: CommandSpec = {
  path: ['restore'],
  scope: 'local',
  summary: 'create the data directories of a new cluster from a backup',
  details:
    'Checks the backup, writes a data directory for each member, reads them back, and publishes ' +
    'them all with one rename. An interrupted restore leaves nothing that a node would start ' +
    'from. The new cluster has a new cluster id, and no leases, sessions or request ids. Its ' +
    'tokens are larger than all earlier ones, unless those were ahead of the clock; then pass ' +
    '--revision-floor. It waits for `admin open`, which this command prints. The command refuses ' +
    'while the old cluster answers, unless you give --copy. With a key, the new directories are ' +
    'encrypted.\n\n' +
    'It creates one shard, and prints its name. From a backup of all shards, choose that shard ' +
    'with --shard. The command refuses addresses that belong to another shard.',
  arguments: [],
  options: [
    optional('from', DIR, 'the backup'),
    ...NEW_CLUSTER_OPTIONS,
    ...ENCRYPTION_FLAGS,
    optional('reason', anyText('TEXT'), 'the reason, recorded in the audit stream'),
    optional(
      'shard',
      anyText('NAME'),
      'create this shard, from any shard’s backup',
      'the backup’s own',
    ),
    optional(
      'layout-from',
      anyText('HOST:PORT,…'),
      'a running shard, if the backup does not know the one to create',
    ),
  ],
  examples: [
    {
      args: 'restore --from backups/monday --to .holdfast --reason "the disks of all nodes"',
      description: 'five nodes for npm start; .holdfast must be absent or empty',
    },
    {
      args: 'restore --from /backups/monday --to restored --peers 1=db-1,2=db-2,3=db-3',
      description: 'three nodes; move restored/node-2 to the second machine, and so on',
    },
  ],
  run,
};
