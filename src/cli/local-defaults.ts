/**
 * Fits the default addresses to a local cluster of one or three nodes.
 *
 * The defaults name five nodes. A command that asks every node would report the others
 * as unreachable, or wait for them.
 */

import { isLocalCluster, readClusterOptions } from '../ops/cluster/cluster-options.js';
import { readStatus } from '../ops/cluster/node-status.js';
import {
  BASE_PORT_DEFAULT,
  LOCAL_NODES,
  type LocalNode,
  localNodes,
} from '../ops/local-cluster/layout.js';
import type { CommandInput } from '../ops/terminal/command.js';
import { type Endpoint, formatEndpoint } from '../wire/client/transport.js';

/**
 * `input` with --endpoints and --http defaulting to the local cluster's members.
 * It is returned as it is when endpoints are named, or when no local node answers.
 */
export async function withLocalDefaults(
  input: CommandInput,
  basePort = BASE_PORT_DEFAULT,
): Promise<CommandInput> {
  if (!isLocalCluster(input)) return input;
  const { timeoutMs, credentials } = readClusterOptions(input);
  const all = localNodes('', basePort);
  const asked = all.map(({ client }) => readStatus(client, timeoutMs, undefined, credentials));
  const members = (await Promise.any(asked).catch(() => null))?.members ?? [];
  const nodes = all.filter(({ client }) =>
    members.some(({ endpoint }) => formatEndpoint(endpoint) === formatEndpoint(client)),
  );
  if (nodes.length === 0 || nodes.length === LOCAL_NODES || nodes.length < members.length) {
    return input;
  }
  const list = (pick: (node: LocalNode) => Endpoint): string =>
    nodes.map((node) => formatEndpoint(pick(node))).join(',');
  const defaults: Readonly<Record<string, string>> = {
    endpoints: list((node) => node.client),
    http: list((node) => node.http),
  };
  return { ...input, text: (name) => input.text(name) ?? defaults[name] };
}
