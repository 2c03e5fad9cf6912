/**
 * `holdfast verify`: checks a cluster, a stopped node's data directory, or a backup. It exits with
 * 0 only if every requested check ran and found nothing.
 */

import {
  HTTP_OPTION,
  readClusterOptions,
  readHttpPorts,
} from '../../ops/cluster/cluster-options.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, DIR, optional, toggle } from '../../ops/terminal/flag-rows.js';
import { parseWhole } from '../../ops/terminal/flag-values.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { demandClosed } from '../../ops/verify/closed-directory.js';
import { readAttribution } from '../attribution.js';
import { ENCRYPTION_FLAGS, readKeyFlags } from '../encryption-flags.js';
import { withLocalDefaults } from '../local-defaults.js';

const CLUSTER_FLAGS = ['scrub', 'every-node', 'repair'];

async function verifyDirectory(input: CommandInput, directory: string): Promise<number> {
  const at = input.text('at');
  const options =
    at === undefined ? {} : { at: parseWhole('--at', at, 0, Number.MAX_SAFE_INTEGER) };
  await demandClosed(directory);
  const { checkDirectory } = await import('../../storage/scrub/directory-check.js');
  const { directoryJson, directoryLines, isSound } = await import(
    '../../ops/verify/directory-report.js'
  );
  const { unlockDirectory } = await import('../../storage/encryption/directory-keys.js');
  const { findPlainFiles } = await import('../../storage/encryption/plain-files.js');
  const unlocked = unlockDirectory(directory, await readKeyFlags(input));
  const report = checkDirectory(directory, {
    ...options,
    keys: unlocked?.keys,
    onProgress: input.output.onProgress,
  });
  const encryption = unlocked && {
    fingerprint: unlocked.fingerprint,
    plainFiles: findPlainFiles(directory),
  };
  // If a node opened the directory meanwhile, its writes may have looked like damage.
  await demandClosed(directory);
  const { shardOf } = await import('../../ops/verify/backup-report.js');
  const shard = shardOf(report.replay?.machine.shards);
  input.output.result(
    { ...directoryJson(directory, report, encryption), ...(shard && { shard }) },
    [
      ...(shard === undefined ? [] : [`shard      ${shard}`]),
      ...directoryLines(report, encryption),
    ],
  );
  return isSound(report) ? ExitCode.Ok : ExitCode.Disk;
}

async function verifyCluster(given: CommandInput): Promise<number> {
  const input = await withLocalDefaults(given);
  if (input.text('at') !== undefined) throw new OptionError('--at', 'requires --folder');
  const repair = input.flag('repair') ? readAttribution(input, 'the log of the node') : null;
  const isPassWanted = input.flag('scrub') || repair !== null;
  if (input.text('shard') === undefined) {
    const { readAnyMap, runOnEach } = await import('../shards/selection.js');
    // If no node answers, the check below says so for each.
    const map = await readAnyMap(readClusterOptions(input)).catch(() => null);
    if (map !== null) return runOnEach(given, map, 'sound', verifyCluster);
  }
  const http = readHttpPorts(input);
  const { checkCluster, clusterJson, clusterLines } = await import(
    '../../ops/verify/cluster-check.js'
  );
  const { endpoints, cluster, timeoutMs, credentials } = readClusterOptions(input);
  const isEveryNode = input.flag('every-node') || repair !== null;
  const report = await checkCluster({
    endpoints,
    cluster,
    timeoutMs,
    credentials,
    http,
    isPassWanted,
    isEveryNode,
    repair,
    onProgress: input.output.onProgress,
  });
  input.output.result(clusterJson(report), clusterLines(report));
  if (report.findings.items.length > 0) return ExitCode.Refused;
  return report.unproven.length === 0 ? ExitCode.Ok : ExitCode.Unavailable;
}

async function verifyBackup(input: CommandInput, directory: string): Promise<number> {
  for (const name of CLUSTER_FLAGS) {
    if (input.flag(name)) throw new OptionError(`--${name}`, 'conflicts with --backup');
  }
  for (const name of ['folder', 'at', 'http']) {
    if (input.text(name) !== undefined)
      throw new OptionError(`--${name}`, 'conflicts with --backup');
  }
  const { checkBackup, isBackup } = await import('../../storage/backup/backup-directory.js');
  const { backupJson, backupLines, exitCodeFor } = await import(
    '../../ops/verify/backup-report.js'
  );
  const names = (await import('../../ops/recovery/backup-set.js')).shardsSavedIn(directory);
  if (names.length > 0) {
    const { verifyShards } = await import('../shards/backups.js');
    return verifyShards(input, directory, names, await readKeyFlags(input));
  }
  if (!isBackup(directory)) throw new OptionError('--backup', `${directory} is not a backup`);
  const report = checkBackup(directory, await readKeyFlags(input), input.output.onProgress);
  input.output.result(backupJson(directory, report), backupLines(directory, report));
  return exitCodeFor(report);
}

function run(input: CommandInput): Promise<number> {
  const backup = input.text('backup');
  if (backup !== undefined) return verifyBackup(input, backup);
  const directory = input.text('folder');
  if (directory === undefined) return verifyCluster(input);
  for (const name of CLUSTER_FLAGS) {
    if (input.flag(name)) throw new OptionError(`--${name}`, 'conflicts with --folder');
  }
  return verifyDirectory(input, directory);
}

export const verifyCommand: CommandSpec = {
  path: ['verify'],
  scope: 'all',
  summary: 'check a running cluster, a stopped node’s data directory, or a backup',
  details:
    'For a cluster, it compares the nodes’ states at the same log index, collects their disk ' +
    'scrub results, and replays the retained audit stream against the live locks. Exits with 0 ' +
    'if everything was verified without a fault, 1 if it found a fault, and 69 if something ' +
    'could not be verified. If the cluster has shards, each is checked.\n\n' +
    'For a data directory, it checks every record, chunk and checksum, and replays them to check ' +
    'the resulting state. Nothing is written. Exits with 0 without a fault and 74 with one.\n\n' +
    'For a backup, it checks every file, loads the state as a restore would, and compares it ' +
    'with the digest that the live cluster had. Exits with 0 without a fault, 74 with one, and ' +
    '78 if a newer release made the backup. A backup of all shards is checked whole, and a ' +
    'shard that it lacks is a fault.\n\n' +
    'An encrypted directory or backup needs its key; without it the exit code is 78.',
  arguments: [],
  options: [
    optional('folder', DIR, 'check this data directory, which no process may have open'),
    optional('backup', DIR, 'check this backup'),
    optional(
      'at',
      anyText('INDEX'),
      'with --folder: show the state at this index of the log',
      'the last',
    ),
    {
      ...HTTP_OPTION,
      summary: 'HTTP addresses of the nodes, for reading their scrub results',
    },
    toggle('scrub', 'make every node scrub its disk now, and wait for the results'),
    toggle('every-node', 'read and compare the audit streams of all nodes instead of reading one'),
    toggle('repair', 'like --scrub --every-node, and nodes remove damaged history files'),
    optional('reason', anyText('TEXT'), 'with --repair: the reason, which the nodes log'),
    optional('actor', anyText('NAME'), 'with --repair: the operator’s name', 'user@host'),
    ...ENCRYPTION_FLAGS,
    ...CLUSTER_OPTIONS,
  ],
  examples: [
    { args: 'verify', description: 'the local cluster' },
    {
      args: 'verify --scrub --every-node --json',
      description: 'run all checks now and print JSON',
    },
    {
      args: 'verify --repair --reason "ticket 813"',
      description: 'repair the audit stream of a node',
    },
    { args: 'verify --folder .holdfast/node-3', description: 'a stopped node’s data directory' },
    { args: 'verify --backup backups/monday', description: 'a backup, before it is needed' },
  ],
  run,
};
