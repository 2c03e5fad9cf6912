/**
 * Parses the flags that all cluster commands share. The endpoints come from --endpoints, else from
 * HOLDFAST_ENDPOINTS, else they are those of the local cluster.
 */

import { ClusterPin } from '../../client/connection/cluster-pin.js';
import { splitEndpoints } from '../../client/connection/endpoints.js';
import { unquoted } from '../../views/shell-quote.js';
import type { Endpoint } from '../../wire/client/transport.js';
import { BASE_PORT_DEFAULT, LOCAL_NODES, localNodes } from '../local-cluster/layout.js';
import type { CommandInput, OptionSpec, ShardChoice } from '../terminal/command.js';
import { parseDuration } from '../terminal/duration.js';
import { parseEndpoint, parseWhole } from '../terminal/flag-values.js';
import { OptionError } from '../terminal/option-error.js';
import { type CommandCredentials, readCredentials } from './credentials.js';

const TIMEOUT_DEFAULT = '10s';
const TIMEOUT_MS_MAX = 60_000;

export interface ClusterOptions {
  readonly endpoints: readonly Endpoint[];
  /** Keeps all connections that are made with these options within one cluster. */
  readonly cluster: ClusterPin;
  /** How long to try, 1 ms to 60 s. */
  readonly timeoutMs: number;
  /** False for the default timeout. A command may then give up early if connections are refused. */
  readonly isTimeoutGiven: boolean;
  /** Absent: plain text, without a token. */
  readonly credentials?: CommandCredentials | undefined;
  /** The value of --shard. The endpoints are then that shard's. */
  readonly shard?: string | undefined;
  /** Takes the place of `shard` for a command that must know which shard it works in. */
  readonly shardChoice?: ShardChoice;
}

function localEndpoints(): string {
  const addresses: string[] = [];
  for (let nodeId = 1; nodeId <= LOCAL_NODES; nodeId += 1) {
    addresses.push(`127.0.0.1:${BASE_PORT_DEFAULT + nodeId}`);
  }
  return addresses.join(',');
}

/** Parses `HOST:PORT,…`. White space and a trailing comma are allowed. Throws OptionError. */
export function parseEndpointList(name: string, text: string): Endpoint[] {
  const pieces = splitEndpoints(unquoted(text)).map(unquoted);
  return (pieces.length === 0 ? [''] : pieces).map((piece) => parseEndpoint(name, piece));
}

/** True when no endpoints were given. Only then may an address default to the local cluster. */
export function isLocalCluster(input: CommandInput): boolean {
  return (input.text('endpoints') ?? process.env['HOLDFAST_ENDPOINTS']) === undefined;
}

/** Reads --endpoints, --timeout and the credentials. Throws OptionError. */
export function readClusterOptions(
  input: CommandInput,
  environment: NodeJS.ProcessEnv = process.env,
): ClusterOptions {
  const option = input.text('endpoints');
  // An empty variable is rejected below, because it is unlikely to mean the local cluster.
  const variable = environment['HOLDFAST_ENDPOINTS'];
  const name =
    option === undefined && variable !== undefined ? 'HOLDFAST_ENDPOINTS' : '--endpoints';
  const text = option ?? variable ?? localEndpoints();
  const endpoints = parseEndpointList(name, text);
  const timeoutMs = parseDuration('--timeout', input.text('timeout') ?? TIMEOUT_DEFAULT);
  if (timeoutMs < 1 || timeoutMs > TIMEOUT_MS_MAX) {
    throw new OptionError('--timeout', `give 1ms to 60s, not '${input.text('timeout')}'`);
  }
  const isTimeoutGiven = input.text('timeout') !== undefined;
  const credentials = readCredentials(input, environment);
  const shard = input.text('shard');
  const options = { endpoints, cluster: new ClusterPin(), timeoutMs, isTimeoutGiven, credentials };
  if (input.shardChoice !== undefined) return { ...options, shardChoice: input.shardChoice };
  return shard === undefined ? options : { ...options, shard };
}

/** The --http flag. Each command adds its own summary. */
export const HTTP_OPTION = {
  name: 'http',
  kind: 'text',
  value: 'HOST:PORT,…',
  defaultText: 'without --endpoints: 127.0.0.1:7501 to 7505',
} as const satisfies Omit<OptionSpec, 'summary'>;

/**
 * The addresses of --http, else those of the local cluster if no endpoints were given, else null.
 * Throws OptionError.
 */
export function readHttpPorts(input: CommandInput): readonly Endpoint[] | null {
  const text = input.text('http');
  if (text !== undefined) return parseEndpointList('--http', text);
  return isLocalCluster(input) ? localNodes('', BASE_PORT_DEFAULT).map(({ http }) => http) : null;
}

/** Reads a node id. Throws OptionError. */
export function readNodeId(name: string, text: string): number {
  return parseWhole(name, text, 1, 65_535);
}

/** Parses 32 hexadecimal digits. The OptionError omits the text, which may be a secret. */
export function readId(name: string, text: string): Uint8Array {
  if (!/^[0-9a-fA-F]{32}$/.test(text)) {
    throw new OptionError(name, `give 32 hexadecimal digits, not ${text.length} characters`);
  }
  return Uint8Array.from(Buffer.from(text, 'hex'));
}
