/**
 * What each node of a cluster makes of the configuration file that they share. It uses the code of
 * `serve`, but neither this machine's name nor its variables, so it can run on any machine.
 */
import path from 'node:path';
import type { FlagInput } from '../../ops/terminal/flag-rows.js';
import { printable } from '../../views/shell-quote.js';
import type { Endpoint } from '../../wire/client/transport.js';
import { type Configuration, configure } from './configuration.js';
import { type Problem, problemOf } from './given.js';
import { peerIdsIn } from './node-addresses.js';

/** The addresses are those at which others reach the node. */
export interface ConfiguredNode {
  readonly nodeId: number;
  readonly peer: Endpoint;
  readonly client: Endpoint;
  /** Null if the node has no HTTP port. */
  readonly http: Endpoint | null;
  /** An absolute path that a line of output shows unchanged. */
  readonly dataDirectory: string;
}

export interface ConfiguredNodes {
  /** By ascending id; empty if there are problems. */
  readonly nodes: readonly ConfiguredNode[];
  readonly problems: readonly Problem[];
}

/** Any other option may be valid only together with a machine's own flags and variables. */
const PLACE_FLAGS = /^(config|data|node-id|peers?|clients?|http)$/;

/** The flags `--config FILE --node-id N`. */
export function flagsFor(file: string, nodeId?: number): FlagInput {
  const texts = new Map([
    ['config', file],
    ['node-id', nodeId?.toString()],
  ]);
  return { text: (name) => texts.get(name), list: () => [], flag: () => false };
}

/** Why a script could not use this path; '' if it can. */
function pathFault(directory: string): string {
  if (!path.isAbsolute(directory)) return 'depends on the node’s user; write the path without ~';
  const isPlain = printable(directory) === directory && directory.trim() === directory;
  return isPlain ? '' : 'has a control character, or a space at its end; choose another path';
}

/** The id is the only thing that the file need not tell. */
function problemsWithoutPeers(file: string, { problems }: Configuration): readonly Problem[] {
  const others = problems.filter(({ option }) => option !== '--node-id');
  return others.length > 0 ? others : [problemOf('peers', file, 'is required to list the nodes')];
}

/** @param directory where the nodes have the file; relative paths start there */
export async function readConfiguredNodes(
  file: string,
  directory: string,
): Promise<ConfiguredNodes> {
  const read = (nodeId?: number): Promise<Configuration> =>
    configure(flagsFor(file, nodeId), {}, { directory, only: PLACE_FLAGS });
  const common = await read();
  const ids = peerIdsIn(common.given.text('peers') ?? '');
  if (ids.length === 0) return { nodes: [], problems: problemsWithoutPeers(file, common) };
  const nodes: ConfiguredNode[] = [];
  for (const nodeId of ids) {
    const { options, problems } = await read(nodeId);
    const member = options?.members.find((each) => each.nodeId === nodeId);
    if (options === null || member === undefined) return { nodes: [], problems };
    const { dataDirectory } = options;
    const fault = pathFault(dataDirectory);
    if (fault !== '') return { nodes: [], problems: [problemOf('data', file, fault)] };
    const http = options.http && { host: member.client.host, port: options.http.port };
    nodes.push({ ...member, http, dataDirectory });
  }
  return { nodes, problems: [] };
}
