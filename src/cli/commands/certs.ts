/** `holdfast certs`: creates a CA, and the certificates of nodes and clients. */
import fs from 'node:fs';
import { isIP } from 'node:net';
import { NODE_ID_MAX } from '../../limits.js';
import {
  certifiedHosts,
  filesOf,
  issueInto,
  LEAF_DAYS,
} from '../../ops/certificates/certificate-directory.js';
import type { Subject } from '../../ops/certificates/issue.js';
import type { CommandInput, CommandSpec, OptionSpec } from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, DIR, optional, repeated, toggle } from '../../ops/terminal/flag-rows.js';
import { parseWhole } from '../../ops/terminal/flag-values.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { shellWord } from '../../views/shell-quote.js';

const DIRECTORY_DEFAULT = 'certs';
const DAYS_MAX = 7_300;
const HOST_NAME = /^(\*\.)?[\w-]{1,63}(\.[\w-]{1,63})*$/;
/** RFC 5280 allows a common name 64 characters. */
const PRINCIPAL = /^[!-~]{1,64}$/;

/** Throws OptionError unless a certificate can name this host. */
export function parseHost(option: string, text: string): string {
  const host = text.trim().replace(/^\[(.*)\]$/, '$1');
  // The X.509 library writes only the hexadecimal form of an IPv6 address correctly.
  if (isIP(host) === 6 && !host.includes('%'))
    return new URL(`x://[${host}]`).hostname.slice(1, -1);
  if (isIP(host) === 4 || (HOST_NAME.test(host) && !/^[\d.]+$/.test(host))) return host;
  throw new OptionError(option, `give a host name or IP address without a port, not '${text}'`);
}

function nodeOf(
  options: readonly [string, string],
  id: string,
  hosts: readonly string[],
): Extract<Subject, { nodeId: number }> {
  const [idOption, hostOption] = options;
  const nodeId = parseWhole(idOption, id, 1, NODE_ID_MAX);
  if (hosts.length === 0) throw new OptionError(hostOption, 'name the hosts that clients dial');
  const all = hosts.flatMap((list) => list.split(','));
  return { nodeId, hosts: all.map((host) => parseHost(hostOption, host)) };
}

function clientOf(option: string, principal: string): Subject {
  if (PRINCIPAL.test(principal)) return { principal };
  throw new OptionError(option, `give the name of a principal, not '${principal}'`);
}

function initSubjects(input: CommandInput): Subject[] {
  const nodes = input.list('node').map((text) => {
    const [, id, hosts] = /^([^=]*)=(.*)$/.exec(text) ?? [];
    if (id !== undefined && hosts !== undefined) return nodeOf(['--node', '--node'], id, [hosts]);
    throw new OptionError('--node', `give ID=HOST,…, not '${text}'`);
  });
  const ids = nodes.map((node) => ('nodeId' in node ? node.nodeId : 0));
  const twice = ids.find((id, at) => ids.indexOf(id) !== at);
  if (twice !== undefined) throw new OptionError('--node', `node ${twice} is named twice`);
  return [
    ...nodes,
    ...[...new Set(input.list('client'))].map((name) => clientOf('--client', name)),
  ];
}

/** Only root can give a renewed file to the user who had the old one. */
function warnOfLostAccess(input: CommandInput, file: string, before: fs.Stats): void {
  const { uid, mode } = fs.statSync(file);
  const isPublic = (mode & fs.constants.S_IROTH) !== 0;
  if (isPublic || (uid === before.uid && mode === before.mode)) return;
  const chown = `sudo chown ${before.uid}:${before.gid} ${shellWord(file)}`;
  const chmod = `sudo chmod ${(before.mode & 0o777).toString(8)} ${shellWord(file)}`;
  input.output.note(
    `warning: ${file} no longer has its previous owner or mode, so a node may be unable to ` +
      `read it. To restore them: ${chown} && ${chmod}`,
  );
}

async function create(
  input: CommandInput,
  subjects: readonly Subject[],
  isNewAuthority: boolean,
): Promise<number> {
  const directory = input.text('dir') ?? DIRECTORY_DEFAULT;
  const days = parseWhole('--days', input.text('days') ?? String(LEAF_DAYS), 1, DAYS_MAX);
  const replaces = !isNewAuthority && input.flag('force');
  const replaced = subjects
    .flatMap((subject) => Object.values(filesOf(directory, subject)))
    .filter((file) => fs.existsSync(file))
    .map((file) => ({ file, before: fs.statSync(file) }));
  const files = await issueInto({ directory, subjects, isNewAuthority, replaces, days });
  for (const { file, before } of replaced) warnOfLostAccess(input, file, before);
  const lines = files.map(({ cert, key }) => `wrote ${cert} and ${key}`);
  if (isNewAuthority)
    lines.push('Keep ca.key off the nodes: whoever has it can act as any of them.');
  input.output.result({ files }, lines);
  return ExitCode.Ok;
}

async function createNode(input: CommandInput): Promise<number> {
  const [id = ''] = input.args;
  const directory = input.text('dir') ?? DIRECTORY_DEFAULT;
  const present = certifiedHosts(directory, parseWhole('ID', id, 1, NODE_ID_MAX));
  const given = input.list('host');
  const node = nodeOf(['ID', '--host'], id, given.length > 0 ? given : present);
  const status = await create(input, [node], false);
  const kept = certifiedHosts(directory, node.nodeId).map((host) => host.toLowerCase());
  const dropped = present.filter((host) => !kept.includes(host.toLowerCase()));
  if (dropped.length > 0) {
    const advice = 'If callers still dial that, run this again with a --host for it too';
    input.output.note(`warning: the certificate no longer names ${dropped.join(', ')}. ${advice}`);
  }
  return status;
}

const COMMON: readonly OptionSpec[] = [
  optional('dir', DIR, 'the directory of the CA and of the new files', DIRECTORY_DEFAULT),
  optional(
    'days',
    anyText('N'),
    'how long a node or client certificate is valid',
    String(LEAF_DAYS),
  ),
];
const FORCE: OptionSpec = toggle('force', 'replace the certificate and its key, to renew them');

export const certsCommands: readonly CommandSpec[] = [
  {
    path: ['certs', 'init'],
    scope: 'local',
    summary: 'create a CA, and certificates for the nodes and clients of a cluster',
    details:
      'Writes ca, node-ID and client-NAME, each as a .crt and a .key file. Only the owner can ' +
      'read the keys, and no file is replaced. The CA is valid for ten years.',
    arguments: [],
    options: [
      repeated(
        'node',
        anyText('ID=HOST,…'),
        'a node, with the host names and addresses that clients dial; may be repeated',
      ),
      repeated('client', anyText('NAME'), 'a principal; may be repeated'),
      ...COMMON,
    ],
    examples: [
      {
        args: 'certs init --node 1=10.0.0.1 --node 2=10.0.0.2 --node 3=10.0.0.3 --client admin',
        description: 'everything for a cluster of three',
      },
    ],
    run: async (input) => create(input, initSubjects(input), true),
  },
  {
    path: ['certs', 'node'],
    scope: 'local',
    summary: 'create or renew the certificate of a node',
    details: 'Without --host, a renewal keeps the hosts of the present certificate.',
    arguments: [{ name: 'ID', summary: 'the node’s id', isRequired: true }],
    options: [
      repeated(
        'host',
        anyText('HOST'),
        'a host name or address that clients dial; may be repeated',
      ),
      FORCE,
      ...COMMON,
    ],
    examples: [
      { args: 'certs node 4 --host db-4 --host 10.0.0.4', description: 'a new member' },
      { args: 'certs node 4 --force', description: 'renew it for the same hosts' },
    ],
    run: createNode,
  },
  {
    path: ['certs', 'client'],
    scope: 'local',
    summary: 'create or renew the certificate of a principal',
    arguments: [{ name: 'NAME', summary: 'the principal’s name', isRequired: true }],
    options: [FORCE, ...COMMON],
    examples: [{ args: 'certs client billing --days 90', description: 'for three months' }],
    run: async (input) => create(input, [clientOf('NAME', input.args[0] ?? '')], false),
  },
];
