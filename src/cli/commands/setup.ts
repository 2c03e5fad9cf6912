/** `holdfast setup`: writes the files of a new secure cluster, and the operator's profile. */
import fs from 'node:fs';
import path from 'node:path';
import { MEMBERS_MAX } from '../../limits.js';
import {
  caFileIn,
  nodeDirectoryIn,
  writeClusterFiles,
} from '../../ops/certificates/cluster-files.js';
import type { CommandInput, CommandSpec } from '../../ops/terminal/command.js';
import { CliError, ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, DIR, defaulted } from '../../ops/terminal/flag-rows.js';
import { manualFile } from '../../ops/terminal/manual.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { isWildcard } from '../../server/serve-options.js';
import { holdfastCommand, shellWord } from '../../views/shell-quote.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import { editProfiles } from '../profiles/profile-edit.js';
import { checkProfileName, type Profiles, readProfiles } from '../profiles/profile-file.js';
import { CLIENT_PORT } from '../serve/node-addresses.js';
import { parseHost } from './certs.js';

const DIRECTORY = defaulted('dir', DIR, 'holdfast-cluster', 'the new directory for all files');
const NAME = defaulted('name', anyText('NAME'), 'production', 'the name of the new profile');
const UNIT = 'deploy/holdfast.service';

function readHosts({ args }: CommandInput): string[] {
  const given = args.flatMap((list) => list.split(','));
  const hosts = given.map((text) => parseHost('HOST', text).toLowerCase());
  const pattern = hosts.find((host) => host.startsWith('*') || isWildcard(host));
  if (pattern !== undefined) {
    throw new OptionError('HOST', `give the name or address of one machine, not '${pattern}'`);
  }
  const twice = hosts.find((host, at) => hosts.indexOf(host) !== at);
  if (twice !== undefined) throw new OptionError('HOST', `${twice} is named twice`);
  if (hosts.length <= MEMBERS_MAX) return hosts;
  throw new OptionError('HOST', `give at most ${MEMBERS_MAX} machines, not ${hosts.length}`);
}

function demandNewProfile({ byName }: Profiles, name: string): void {
  if (!byName.has(name)) return;
  const remove = holdfastCommand('profile remove', name);
  throw new OptionError('--name', `the profile ${name} exists; give another, or run ${remove}`);
}

function readUnit(): string {
  const file = manualFile(UNIT);
  if (file !== undefined) return fs.readFileSync(file, 'utf8');
  throw new CliError('FILE_UNUSABLE', `this installation lacks docs/${UNIT}; install it again`);
}

/** Creating the directory claims it, so that a failure may delete all that is in it. */
function claim(directory: string): void {
  try {
    fs.mkdirSync(path.dirname(directory), { recursive: true });
    fs.mkdirSync(directory, 0o700);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const why =
      code === 'EEXIST' ? 'exists, and nothing is overwritten' : `cannot be made (${code})`;
    throw new OptionError('--dir', `${directory} ${why}; give a new directory`);
  }
}

async function run(input: CommandInput): Promise<number> {
  const { output } = input;
  const hosts = readHosts(input);
  const name = NAME.read(input);
  checkProfileName('--name', name);
  demandNewProfile(readProfiles(), name);
  const unit = readUnit();
  const directory = path.resolve(DIRECTORY.read(input));
  const tokenFile = path.join(directory, 'root.token');
  const flags = {
    endpoints: hosts.map((host) => formatEndpoint({ host, port: CLIENT_PORT })).join(),
    'tls-ca': caFileIn(directory),
    'auth-token-file': tokenFile,
  };
  claim(directory);
  let isDefault: boolean;
  try {
    await writeClusterFiles(directory, hosts, unit);
    isDefault = await editProfiles(output, (profiles) => {
      demandNewProfile(profiles, name);
      profiles.byName.set(name, flags);
      // Keep an existing default, or scripts that rely on it would lock in the new cluster.
      profiles.current ||= name;
      return profiles.current === name;
    });
  } catch (error) {
    fs.rmSync(directory, { recursive: true, force: true });
    throw error;
  }
  const nodes = hosts.map((host, at) => {
    return { node_id: at + 1, host, directory: nodeDirectoryIn(directory, host) };
  });
  output.result({ directory, nodes, profile: name, is_default: isDefault }, [
    `wrote ${directory} and the profile ${name}. Keep certs/ca.key off the nodes.`,
    'Copy each of these to /etc/holdfast on its machine, and start holdfast.service there:',
    ...nodes.map((node) => `  ${node.directory}`),
    'Then run this once on one machine, and save the token that it prints:',
    '  holdfast init --config /etc/holdfast/holdfast.yaml',
    `The profile reads that token from ${shellWord(tokenFile)}`,
  ]);
  if (hosts.length === 2) output.note('warning: two nodes stop when either fails; use three');
  if (!isDefault) {
    const use = holdfastCommand('profile use', name);
    output.note(`warning: commands still go to your default profile. To change that, run ${use}`);
  }
  return ExitCode.Ok;
}

export const setupCommand: CommandSpec = {
  path: ['setup'],
  scope: 'local',
  summary: 'write the certificates and configuration of a new secure cluster, and a profile',
  details:
    'It creates a CA, and for each machine a directory nodes/HOST with its configuration, ' +
    'certificate and systemd unit. The profile becomes the default unless you have one. It ' +
    'contacts no machine and overwrites nothing. Once the nodes run, `holdfast init` creates ' +
    'the cluster (docs/operations/deploying.md).',
  arguments: [
    {
      name: 'HOST',
      summary: 'the name or address at which nodes and clients reach a machine',
      isRequired: true,
      isList: true,
    },
  ],
  options: [DIRECTORY, NAME],
  examples: [
    { args: 'setup db-1 db-2 db-3', description: 'three nodes, in ./holdfast-cluster' },
    { args: 'setup 10.0.1.1 --dir staging --name staging', description: 'a second cluster' },
  ],
  run,
};
