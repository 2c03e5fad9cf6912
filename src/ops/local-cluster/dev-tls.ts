/**
 * The certificates of `holdfast dev --tls`. The CA is kept, so that clients go on trusting it. The
 * nodes get new certificates at every start, so that these never expire.
 */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { filesOf, issueInto, tlsArguments } from '../certificates/certificate-directory.js';
import type { CommandCredentials } from '../cluster/credentials.js';
import type { LocalNode } from './layout.js';

export interface DevTls {
  readonly caFile: string;
  /** What a client of the cluster needs. */
  readonly credentials: CommandCredentials;
  /** The flags of `serve` for one node. */
  flagsOf(nodeId: number): string[];
}

const LOCAL_HOSTS = ['localhost', '127.0.0.1', '::1'];

/** @param httpNames the values of --http-name */
export async function prepareDevTls(
  devDirectory: string,
  nodes: readonly LocalNode[],
  httpNames: readonly string[],
): Promise<DevTls> {
  const directory = path.join(devDirectory, 'certs');
  const caFile = filesOf(directory, 'ca').cert;
  const hosts = [...LOCAL_HOSTS, ...httpNames.map((name) => name.replace(/:\d+$/, ''))];
  const subjects = nodes.map(({ nodeId }) => ({ nodeId, hosts }));
  await issueInto({ directory, subjects, isNewAuthority: !existsSync(caFile), replaces: true });
  return {
    caFile,
    credentials: { tls: { ca: readFileSync(caFile, 'utf8') } },
    flagsOf: (nodeId) => [...tlsArguments(directory, nodeId), '--tls-required'],
  };
}
