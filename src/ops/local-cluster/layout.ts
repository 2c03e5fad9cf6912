/**
 * Ports, data directories and arguments of a cluster on one machine. By default node i uses
 * `node-i` and the ports 7400 + i (clients), 7500 + i (HTTP) and 7600 + i (peers).
 */
import path from 'node:path';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';

/** A node's client port is this plus its id. Its HTTP and peer ports add the offsets below. */
export const BASE_PORT_DEFAULT = 7_400;
export const HTTP_OFFSET = 100;
export const PEER_OFFSET = 200;
export const LOCAL_NODES = 5;
const LOOPBACK = '127.0.0.1';

/** Tuning for node processes that share two cores. A node on its own machine needs none. */
export const NODE_FLAGS: readonly string[] = ['--max-semi-space-size=16', '--v8-pool-size=1'];
export const NODE_ENVIRONMENT: Readonly<Record<string, string>> = {
  UV_THREADPOOL_SIZE: '2',
  // Temporary directories are often on tmpfs, which a node would otherwise refuse.
  HOLDFAST_UNSAFE_STORAGE: 'true',
};

/**
 * The environment for a node that this program configures through flags. It lacks the variables
 * that configure `serve`, except for the master keys.
 */
export function inheritedEnvironment(): NodeJS.ProcessEnv {
  const isInherited = (name: string): boolean =>
    !name.startsWith('HOLDFAST_') || /_ENCRYPTION_KEY_|_TEST_/.test(name);
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => isInherited(name)));
}

export interface LocalNode {
  readonly nodeId: number;
  readonly dataDirectory: string;
  readonly client: Endpoint;
  readonly http: Endpoint;
  readonly peer: Endpoint;
}

/** The nodes 1 … `count` under `directory`, with ports counted from `basePort`. */
export function localNodes(directory: string, basePort: number, count = LOCAL_NODES): LocalNode[] {
  const nodes: LocalNode[] = [];
  for (let nodeId = 1; nodeId <= count; nodeId += 1) {
    nodes.push({
      nodeId,
      dataDirectory: path.join(directory, `node-${nodeId}`),
      client: { host: LOOPBACK, port: basePort + nodeId },
      http: { host: LOOPBACK, port: basePort + HTTP_OFFSET + nodeId },
      peer: { host: LOOPBACK, port: basePort + PEER_OFFSET + nodeId },
    });
  }
  return nodes;
}

/** The ports of a local shard are this much above those of the one before it. */
export const SHARD_PORT_STEP = 10;
export const LOCAL_SHARDS_MAX = HTTP_OFFSET / SHARD_PORT_STEP;

export function localShardName(number: number): string {
  return number === 0 ? 'main' : `s${number}`;
}

function listOf(nodes: readonly LocalNode[], pick: (node: LocalNode) => Endpoint): string {
  return nodes.map((node) => `${node.nodeId}=${formatEndpoint(pick(node))}`).join(',');
}

/** `host:port,…` of every client port. */
export function clientAddresses(nodes: readonly LocalNode[]): string {
  return nodes.map((node) => formatEndpoint(node.client)).join(',');
}

/** `http://host:port` of every HTTP port, separated by commas. */
export function httpAddresses(nodes: readonly LocalNode[], scheme = 'http'): string {
  return nodes.map((node) => `${scheme}://${formatEndpoint(node.http)}`).join(',');
}

/** Arguments of `holdfast serve` for one of `nodes`, which exits when its stdin closes. */
export function serveArguments(
  nodes: readonly LocalNode[],
  node: LocalNode,
  isBootstrap: boolean,
): string[] {
  const args = ['serve', '--node-id', String(node.nodeId), '--data', node.dataDirectory];
  args.push('--client', formatEndpoint(node.client), '--peer', formatEndpoint(node.peer));
  args.push('--http', formatEndpoint(node.http));
  args.push(
    '--peers',
    listOf(nodes, (each) => each.peer),
  );
  args.push(
    '--clients',
    listOf(nodes, (each) => each.client),
  );
  args.push('--until-stdin-ends');
  if (isBootstrap) args.push('--bootstrap');
  return args;
}
