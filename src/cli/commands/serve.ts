/**
 * `holdfast serve`: runs one node in this process. The server is imported lazily, so that other
 * commands do not load the storage engine and the logger.
 */

import type { CommandInput, CommandSpec } from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { withVariable } from '../encryption-flags.js';
import { SERVE_FLAGS } from '../serve/flags.js';

const STATUS_BY_END = {
  stopped: ExitCode.Ok,
  refused: ExitCode.Configuration,
  disk: ExitCode.Disk,
  fault: ExitCode.Fault,
} as const;

async function run(input: CommandInput): Promise<number> {
  const { configure, reportProblems } = await import('../serve/configuration.js');
  const { options, given, problems, warnings } = await configure(input, process.env);
  if (options === null || given.flag('check')) for (const text of warnings) input.output.note(text);
  if (options === null) return reportProblems(problems, input.output);
  if (given.flag('check')) {
    const { checkConfiguration } = await import('../serve/check.js');
    return checkConfiguration(options, given, input.output);
  }
  const { serve } = await import('../../server/main.js');
  return STATUS_BY_END[await serve(options, warnings)];
}

export const serveCommand: CommandSpec = {
  path: ['serve'],
  scope: 'local',
  summary: 'run one node of a cluster',
  details:
    'A flag overrides its environment variable, and that overrides the file of --config ' +
    '(docs/operations/configuration.md). A node with an empty data directory waits until ' +
    '`holdfast init` or --bootstrap creates the cluster. A node that listens beyond loopback ' +
    'needs certificates, and admits only callers with credentials.\n\n' +
    'Logs JSON lines to standard output, including `serving` when it is ready. On SIGTERM, ' +
    'SIGINT or SIGHUP the node shuts down gracefully: it transfers leadership, answers the ' +
    'requests that it can, and closes its log. No signal reloads the configuration, and ' +
    'certificates are reloaded without one. A node whose disk fails kills itself with SIGKILL.',
  arguments: [],
  options: SERVE_FLAGS.map(withVariable),
  examples: [
    {
      args: 'serve --data ./data',
      description: 'a single node on loopback; then run `holdfast init`',
    },
    {
      args: 'serve --config /etc/holdfast/holdfast.yaml',
      description: 'on each machine, with the files from `holdfast setup`',
    },
    {
      args: 'serve --config /etc/holdfast/holdfast.yaml --check',
      description: 'check a file, and show the values in effect',
    },
  ],
  run,
};
