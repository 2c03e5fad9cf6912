/**
 * `holdfast snapshot`: makes each node in turn take a snapshot that includes everything
 * acknowledged before the command started.
 */

import { ErrorCode, HoldfastError } from '../../client/errors.js';
import { CredentialsRefused } from '../../net/peers/node-socket.js';
import { readSnapshotSources } from '../../ops/recovery/snapshot-sources.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { CliError, ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, defaulted, optional, TIME } from '../../ops/terminal/flag-rows.js';

const WAIT = defaulted('wait', TIME, '10m', 'how long to wait for each node');

async function run(input: CommandInput): Promise<number> {
  const waitMs = WAIT.read(input);
  const { peers, leastIndex, clusterId, credentials, timeoutMs } = await readSnapshotSources(input);
  const { demandSnapshot } = await import('../../ops/recovery/request-snapshot.js');
  const snapshots: object[] = [];
  const lines: string[] = [];
  for (const address of peers) {
    const made = demandSnapshot(address, leastIndex, waitMs, {
      clusterId,
      credentials,
      silenceMs: timeoutMs,
      onNote: (text) => input.output.note(text),
      onProgress: input.output.onProgress,
    });
    const { nodeId, index, bytes } = await made.catch(({ message, cause }: Error) => {
      if (cause instanceof CredentialsRefused)
        throw new HoldfastError(ErrorCode.Forbidden, { message });
      throw new CliError('NO_SNAPSHOT', message);
    });
    snapshots.push({ node_id: nodeId, index, bytes });
    lines.push(`node ${nodeId} has a snapshot of index ${index}, ${bytes} bytes`);
  }
  input.output.result({ snapshots }, lines);
  return ExitCode.Ok;
}

export const snapshotCommand: CommandSpec = {
  path: ['snapshot'],
  scope: 'one',
  summary: 'make nodes take a snapshot now',
  details:
    'Each node in turn takes a snapshot that includes everything acknowledged before the command ' +
    'started, unless it already has one. Nodes also take snapshots as their logs grow; taking ' +
    'one before a planned restart shortens the replay. The command stops at the first node that ' +
    'is unreachable, is silent for --timeout, belongs to another cluster than --endpoints, or ' +
    'takes no snapshot in time. While it waits, it says for what on the standard error.',
  arguments: [],
  options: [
    optional(
      'peers',
      anyText('HOST:PORT,…'),
      'peer addresses of the nodes',
      'all members, the leader last',
    ),
    WAIT,
    ...CLUSTER_OPTIONS,
  ],
  examples: [
    { args: 'snapshot', description: 'every node of the local cluster' },
    {
      args: 'snapshot --endpoints 10.0.0.1:7401 --peers 10.0.0.2:7601',
      description: 'node 2 alone',
    },
  ],
  run,
};
