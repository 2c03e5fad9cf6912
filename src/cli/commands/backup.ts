/**
 * `holdfast backup`: saves the state of a running cluster, including everything acknowledged before
 * the command started.
 */

import { readSnapshotSources } from '../../ops/recovery/snapshot-sources.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, DIR, defaulted, optional, TIME } from '../../ops/terminal/flag-rows.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { recordJson, recordLines } from '../../ops/verify/backup-report.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import { KEY_FLAGS, readKeyFlags } from '../encryption-flags.js';

const WAIT = defaulted('wait', TIME, '10m', 'how long to wait for the node’s snapshot');

async function run(input: CommandInput): Promise<number> {
  const to = input.text('to');
  if (to === undefined || to === '') throw new OptionError('--to', 'is required');
  const waitMs = WAIT.read(input);
  const { demandEmpty } = await import('../../ops/recovery/new-cluster.js');
  demandEmpty('--to', to);
  const masterKeys = await readKeyFlags(input);
  const startedMs = performance.now();
  const sources = await readSnapshotSources(input);
  const reachMs = input.text('wait') === undefined ? sources.timeoutMs : waitMs;
  const { takeBackup } = await import('../../ops/recovery/backup.js');
  const onNote = (text: string): void => input.output.note(text);
  const plan = { ...sources, to, waitMs, reachMs, masterKeys };
  const record = await takeBackup({ ...plan, onNote, onProgress: input.output.onProgress });
  const tookMs = Math.round(performance.now() - startedMs);
  input.output.result({ backup: to, ...recordJson(record), took_ms: tookMs }, [
    ...recordLines(record),
    `backup     ${to}: whole, on disk, verified; ${tookMs} ms`,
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
    'up. With a key the backup is encrypted, and a node that encrypts gives none without one. ' +
    'Each shard needs a backup of its own.',
  arguments: [],
  options: [
    optional('to', DIR, 'the directory to create; it must be absent or empty'),
    optional(
      'peers',
      anyText('HOST:PORT,…'),
      'peer addresses of nodes; the first that answers supplies it, if it has a leader',
      'all members, followers first',
    ),
    WAIT,
    ...KEY_FLAGS,
    ...CLUSTER_OPTIONS,
  ],
  examples: [
    { args: 'backup --to backups/monday', description: 'the local cluster' },
    {
      args:
        `backup --to /backups/monday --endpoints 10.0.0.1:7401 ` +
        `--peers ${formatEndpoint({ host: '10.0.0.2', port: 7_601 })}`,
      description: 'from node 2, a follower',
    },
  ],
  run,
};
