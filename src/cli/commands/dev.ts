/**
 * `holdfast dev`: one, three or five durable nodes on this machine, as child processes.
 *
 * It checks flags, directories and ports before it starts a node, and prints one line when a leader
 * serves and every running node listens. A node that ends is reported, not restarted.
 */

import { createServer } from 'node:net';
import path from 'node:path';
import { DevAuth } from '../../ops/local-cluster/dev-auth.js';
import { DevCluster, type DevShard } from '../../ops/local-cluster/dev-cluster.js';
import { devKeyFlags } from '../../ops/local-cluster/dev-key.js';
import {
  type DevPlan,
  isBootstrapped,
  isEmpty,
  NODE_COUNTS,
  nodeCountOf,
  planDev,
  shardCountOf,
  storeShardCount,
} from '../../ops/local-cluster/dev-plan.js';
import { prepareDevTls } from '../../ops/local-cluster/dev-tls.js';
import {
  BASE_PORT_DEFAULT,
  clientAddresses,
  httpAddresses,
  LOCAL_NODES,
  type LocalNode,
  localNodes,
  localShardName,
  SHARD_PORT_STEP,
} from '../../ops/local-cluster/layout.js';
import type { CommandInput, CommandSpec } from '../../ops/terminal/command.js';
import { CliError, ExitCode } from '../../ops/terminal/exit-codes.js';
import {
  anyText,
  DIR,
  oneOf,
  optional,
  readFlags,
  repeated,
  toggle,
} from '../../ops/terminal/flag-rows.js';
import { parseSettings, parseWhole } from '../../ops/terminal/flag-values.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { makeDirectories } from '../../storage/log/directories.js';
import { findDirectoryHolder } from '../../storage/log/directory-lock.js';
import { shellWord } from '../../views/shell-quote.js';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import { variableOf, withVariable } from '../encryption-flags.js';
import { DASHBOARD_ADMIN, PORT_FLAGS } from '../port-flags.js';
import { switchOf } from '../serve/given.js';

const DATA_DEFAULT = '.holdfast';
const PORT_MAX = 65_535;
const LISTEN = optional(
  'listen',
  oneOf(['0.0.0.0', '::'] as const, 'ADDRESS'),
  'with --nodes 1: serve clients and HTTP on 0.0.0.0 or ::, as a container for tests must; ' +
    'whoever reaches them can do everything',
  'loopback only',
);

/** Creates the cluster's directory. Throws CliError FOLDER_UNUSABLE. */
function makeDataDirectory(directory: string): void {
  try {
    makeDirectories(directory);
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    throw new CliError('FOLDER_UNUSABLE', `--data: cannot make the folder ${directory} (${code})`);
  }
}

/** Throws CliError FOLDER_IN_USE if a running node has one of the data directories open. */
async function checkDirectoriesFree(nodes: readonly LocalNode[]): Promise<void> {
  for (const { dataDirectory } of nodes) {
    if (isEmpty(dataDirectory)) continue;
    const holder = await findDirectoryHolder(dataDirectory);
    if (holder === null) continue;
    const sentence = `stop ${holder} first, or give another --data: ${dataDirectory} is in use`;
    throw new CliError('FOLDER_IN_USE', sentence);
  }
}

/** Resolves with the system's error when the port cannot be listened on, null when it can. */
function tryPort({ host, port }: Endpoint): Promise<NodeJS.ErrnoException | null> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', resolve);
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(null)));
  });
}

/** Describes the first node port that is taken; '' if all are free. */
async function findTakenPort(nodes: readonly LocalNode[]): Promise<string> {
  for (const endpoint of nodes.flatMap((node) => [node.client, node.http, node.peer])) {
    const error = await tryPort(endpoint);
    if (error !== null) return `${formatEndpoint(endpoint)} (${error.code ?? error.message})`;
  }
  return '';
}

/** The first shard has the directory itself, and each other one a directory inside it. */
function readShards(input: CommandInput, root: string): DevShard[] {
  const count = shardCountOf(root, input.text('shards'));
  const text = input.text('base-port') ?? String(BASE_PORT_DEFAULT);
  const basePort = parseWhole('--base-port', text, 1, PORT_MAX - count * SHARD_PORT_STEP - 200);
  const nodeCount = nodeCountOf(root, input.text('nodes'));
  return Array.from({ length: count }, (_, number) => {
    const directory = number === 0 ? root : path.join(root, localShardName(number));
    return {
      directory,
      nodes: localNodes(directory, basePort + number * SHARD_PORT_STEP, nodeCount),
    };
  });
}

/** Reads --dashboard-admin or its variable, which the nodes do not inherit. Throws OptionError. */
function isDashboardAdmin(input: CommandInput): boolean {
  if (DASHBOARD_ADMIN.read(input)) return true;
  const variable = variableOf(DASHBOARD_ADMIN.name);
  const text = process.env[variable]?.trim() || 'false';
  const value = switchOf(text);
  if (value === undefined) throw new OptionError(variable, `give true or false, not '${text}'`);
  return value === 'true';
}

/** The flags of `serve` that every node gets. Throws OptionError. */
function nodeFlags(input: CommandInput): string[] {
  const settings = input.list('setting');
  parseSettings('--setting', settings);
  const { ioThreads, httpEngine, httpNames, httpPrefix } = readFlags(PORT_FLAGS, input);
  return [
    '--no-ballast',
    ...(ioThreads === 'auto' ? [] : [`--io-threads=${ioThreads}`]),
    `--http-engine=${httpEngine}`,
    ...httpNames.map((name) => `--http-name=${name}`),
    ...(httpPrefix === '' ? [] : [`--http-prefix=${httpPrefix}`]),
    ...(isDashboardAdmin(input) ? ['--dashboard-admin'] : []),
    ...settings.map((setting) => `--setting=${setting}`),
  ];
}

/**
 * The flags for --listen. Only a single node can have them, because nodes and shards send clients
 * to each other's loopback addresses. Throws OptionError.
 */
function listenFlags(input: CommandInput, shards: readonly DevShard[]): string[] {
  const host = LISTEN.read(input);
  if (host === undefined) return [];
  const [node, ...others] = shards.flatMap(({ nodes }) => nodes);
  if (node === undefined || others.length > 0) {
    throw new OptionError('--listen', 'needs --nodes 1, and no shards');
  }
  if (input.flag('auth')) {
    throw new OptionError('--listen', 'cannot be combined with --auth; use holdfast setup');
  }
  const at = ({ port }: Endpoint): string => formatEndpoint({ host, port });
  return ['--insecure', `--client=${at(node.client)}`, `--http=${at(node.http)}`];
}

/** Runs all checks that are possible before a node starts. */
async function prepare(
  input: CommandInput,
  directory: string,
  shards: readonly DevShard[],
): Promise<(DevShard & DevPlan)[]> {
  const nodes = shards.flatMap((shard) => shard.nodes);
  await checkDirectoriesFree(nodes);
  const taken = await findTakenPort(nodes);
  if (taken !== '') {
    // Without this check, a running cluster on these ports would be mistaken for the new one.
    const sentence = `cannot listen on ${taken}: is another cluster running? Try --base-port`;
    throw new CliError('PORT_TAKEN', sentence);
  }
  for (const shard of shards) makeDataDirectory(shard.directory);
  const lost = shards.find((shard) => shard.nodes.every((node) => isEmpty(node.dataDirectory)));
  if (lost !== undefined && shards.some((shard) => isBootstrapped(shard.directory))) {
    const advice = `restore them, or delete all of ${directory} for a new cluster`;
    throw new CliError('FOLDER_WIPED', `the nodes in ${lost.directory} are empty: ${advice}`);
  }
  const plans = shards.map((shard) => ({ ...shard, ...planDev(shard.directory, shard.nodes) }));
  if (plans[0]?.isBootstrapping) storeShardCount(directory, shards.length);
  else if (input.list('setting').length > 0) {
    throw new OptionError('--setting', `applies only to a new cluster, and ${directory} has one`);
  }
  return plans;
}

function tlsLines(caFile: string, urls: string): string[] {
  const quoted = shellWord(caFile);
  return [
    `holdfast: TLS CA ${caFile}`,
    `  for holdfast:  export HOLDFAST_TLS_CA=${quoted}`,
    `  for curl:      curl --cacert ${quoted} ${urls.split(',')[0]}/readyz`,
  ];
}

function tokenLines(token: string, file: string): string[] {
  return [
    `holdfast: admin token ${token}`,
    `  for holdfast:  export HOLDFAST_AUTH_TOKEN=$(cat ${shellWord(file)})`,
  ];
}

async function run(input: CommandInput): Promise<number> {
  const directory = path.resolve(input.text('data') ?? DATA_DEFAULT);
  const shards = readShards(input, directory);
  const { nodes } = shards[0] as DevShard;
  const flags = [...nodeFlags(input), ...listenFlags(input, shards)];
  const plans = await prepare(input, directory, shards);
  const started = plans.flatMap((plan) => plan.started);
  flags.push(...devKeyFlags(directory, nodes, input.flag('encrypt')));
  const tls = input.flag('tls')
    ? await prepareDevTls(directory, nodes, input.list('http-name'))
    : null;
  const auth = new DevAuth(directory, started, input.flag('auth'), tls?.credentials);
  const cluster = new DevCluster(plans, input.output, (id) => [
    ...flags,
    ...(tls?.flagsOf(id) ?? []),
  ]);
  const leader = await cluster.waitUntilServing(auth.credentials);
  const token = await cluster.setUp('the administrator', () =>
    auth.enforce((node) => cluster.isRunning(node)),
  );
  if (cluster.isUp) {
    const scheme = tls === null ? 'http' : 'https';
    const places = (shards.length > 1 ? shards : []).map((shard, number) => {
      const [clients, http] = [clientAddresses(shard.nodes), httpAddresses(shard.nodes, scheme)];
      return { name: localShardName(number), clients: clients.split(','), http: http.split(',') };
    });
    const addresses = clientAddresses(nodes);
    const http = httpAddresses(nodes, scheme);
    const ready = { ready: true, leader, clients: addresses.split(','), http: http.split(',') };
    const ports = `clients ${addresses}  http ${http}`;
    const more = {
      ...(places.length > 0 && { shards: places }),
      ...(tls && { tls_ca: tls.caFile }),
      ...(token && { admin_token: token, admin_token_file: auth.tokenFile }),
    };
    input.output.result({ ...ready, data: directory, ...more }, [
      ...places.map(
        (each) => `holdfast: shard ${each.name}  at ${each.clients}  http ${each.http}`,
      ),
      ...(tls === null ? [] : tlsLines(tls.caFile, http)),
      ...(token === null ? [] : tokenLines(token, auth.tokenFile)),
      `holdfast: cluster ready  leader ${leader}  ${ports}  data ${directory}`,
    ]);
  }
  await cluster.allEnded;
  if (!cluster.hasFailed) return ExitCode.Ok;
  return leader === null ? ExitCode.Configuration : ExitCode.Refused;
}

export const devCommand: CommandSpec = {
  path: ['dev'],
  scope: 'local',
  summary: 'run a durable cluster on this machine until Ctrl-C',
  details:
    'Node i serves clients on the base port + i, HTTP on the base port + 100 + i and other nodes ' +
    'on the base port + 200 + i. The cluster is bootstrapped when all data directories are ' +
    'empty. After that it starts with a majority of its nodes, and the others are reported. The ' +
    'nodes reserve no disk space (--no-ballast), and accept any storage (--unsafe-storage). ' +
    'Their logs are in DIR/logs.',
  arguments: [],
  options: [
    optional(
      'nodes',
      anyText(NODE_COUNTS.join('|')),
      'how many nodes a new cluster has',
      `the size of the cluster in DIR, else ${LOCAL_NODES}`,
    ),
    optional(
      'shards',
      anyText('N'),
      'run N such clusters as the shards main, s1, …, each on ports that are 10 higher',
      'the number in DIR, else 1',
    ),
    optional('data', DIR, 'directory for the nodes’ data and logs', DATA_DEFAULT),
    optional(
      'base-port',
      anyText('PORT'),
      'the base from which the ports are numbered',
      String(BASE_PORT_DEFAULT),
    ),
    LISTEN,
    repeated(
      'setting',
      anyText('NAME=VALUE'),
      'a replicated setting for bootstrap (docs/reference/constants.md); may be repeated',
    ),
    toggle(
      'encrypt',
      'encrypt the nodes’ data from now on, with a key that is created as DIR/master.key',
    ),
    toggle('tls', 'accept only TLS, with a CA and certificates that are created in DIR/certs'),
    toggle('auth', 'require credentials from now on, and print the token in DIR/admin.token'),
    ...Object.values(PORT_FLAGS),
    withVariable(DASHBOARD_ADMIN),
  ],
  examples: [
    { args: 'dev', description: 'five nodes, clients at 127.0.0.1:7401 to 7405' },
    { args: 'dev --tls --auth', description: 'with TLS, and a token for the principal admin' },
    { args: 'dev --nodes 1', description: 'one node, clients at 127.0.0.1:7401' },
    { args: 'dev --nodes 1 --shards 3', description: 'three shards, at 7401, 7411 and 7421' },
    {
      args: 'dev --data /tmp/trial --base-port 17400',
      description: 'a second cluster on other ports',
    },
  ],
  run,
};
