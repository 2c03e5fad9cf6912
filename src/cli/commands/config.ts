/** `holdfast config`: tells a script what a node makes of a configuration file. */

import { existsSync, realpathSync } from 'node:fs';
import path from 'node:path';
import { readNodeId } from '../../ops/cluster/cluster-options.js';
import type { ArgumentSpec, CommandInput, CommandSpec } from '../../ops/terminal/command.js';
import { CliError, ExitCode } from '../../ops/terminal/exit-codes.js';
import { DIR, optional } from '../../ops/terminal/flag-rows.js';
import { formatTable } from '../../ops/terminal/output.js';
import { readIdentity, statePath } from '../../storage/scrub/state-check.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import { findDataDirectory, readFileKeys, reportProblems } from '../serve/configuration.js';
import { flagsFor, readConfiguredNodes } from '../serve/configured-nodes.js';

const FILE: ArgumentSpec = { name: 'FILE', summary: 'the configuration file', isRequired: true };
const INSTALLED_IN = optional(
  'installed-in',
  DIR,
  'the directory in which the nodes have the file; relative paths start there',
  'that of FILE',
);

async function listNodes(input: CommandInput): Promise<number> {
  const [file = ''] = input.args;
  const directory = INSTALLED_IN.read(input) ?? path.dirname(file);
  const { nodes, problems } = await readConfiguredNodes(file, directory);
  if (problems.length > 0) return reportProblems(problems, input.output);
  const rows = nodes.map(({ nodeId, peer, client, http, dataDirectory }) => ({
    node_id: nodeId,
    host: peer.host,
    peer: formatEndpoint(peer),
    client: formatEndpoint(client),
    http: http && formatEndpoint(http),
    data: dataDirectory,
  }));
  const cells = rows.map((row) => Object.values(row).map((value) => String(value ?? 'off')));
  input.output.result({ nodes: rows }, formatTable(cells));
  return ExitCode.Ok;
}

async function listKeys(input: CommandInput): Promise<number> {
  const { keys, problems } = await readFileKeys(flagsFor(input.args[0] ?? ''));
  if (problems.length > 0) return reportProblems(problems, input.output);
  input.output.result({ keys }, keys);
  return ExitCode.Ok;
}

async function showData(input: CommandInput): Promise<number> {
  const [file = '', id = ''] = input.args;
  const nodeId = readNodeId('NODE', id);
  const directory = await findDataDirectory(flagsFor(file, nodeId), {});
  if (typeof directory !== 'string') return reportProblems(directory, input.output);
  if (!existsSync(directory)) {
    input.output.note(`${directory} does not exist`);
    input.output.result({ data: null }, []);
    return ExitCode.Ok;
  }
  const found = existsSync(statePath(directory)) ? readIdentity(directory).state : null;
  if (found?.nodeId !== nodeId) {
    const why = found === null ? 'has no readable identity' : `belongs to node ${found.nodeId}`;
    const message = `${directory} is not the data directory of node ${nodeId}: it ${why}`;
    throw new CliError('FOLDER_UNUSABLE', message, { folder: directory });
  }
  // Deleting a symbolic link would leave the data.
  const data = realpathSync(directory);
  input.output.result({ data }, [data]);
  return ExitCode.Ok;
}

export const configCommands: readonly CommandSpec[] = [
  {
    path: ['config', 'nodes'],
    scope: 'local',
    summary: 'print the addresses and the data directory of each node in a configuration file',
    details:
      'Each line has a node’s id, its host, its peer, client and HTTP addresses, and its data ' +
      'directory. Only the directory can contain spaces. The HTTP address may be `off`. The ' +
      'command reads no variables and no other files, so it can run on any machine.',
    arguments: [FILE],
    options: [INSTALLED_IN],
    examples: [
      {
        args: 'config nodes holdfast.yaml --installed-in /etc/holdfast',
        description: 'from your own copy of the nodes’ file',
      },
    ],
    run: listNodes,
  },
  {
    path: ['config', 'keys'],
    scope: 'local',
    summary: 'print the options that a configuration file sets',
    details: 'Each has the name of its flag, however the file spells it.',
    arguments: [FILE],
    options: [],
    examples: [{ args: 'config keys holdfast.yaml', description: 'one on each line' }],
    run: listKeys,
  },
  {
    path: ['config', 'data'],
    scope: 'local',
    summary: 'print a node’s data directory, after checking that it belongs to that node',
    details:
      'Run it on the node’s machine, as the node’s user or as root. It exits with 78 if the ' +
      'directory does not have that node’s identity, and prints no path if it does not exist.',
    arguments: [FILE, { name: 'NODE', summary: 'the node’s id', isRequired: true }],
    options: [],
    examples: [
      { args: 'config data /etc/holdfast/holdfast.yaml 3', description: 'before you delete it' },
    ],
    run: showData,
  },
];
