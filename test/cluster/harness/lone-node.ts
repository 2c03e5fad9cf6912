/** Addresses and flags for a node that a test starts by itself, without a Cluster. */
import type { Test } from 'tap';
import type { Cli } from './cli.js';
import { reservePorts } from './ports.js';

export type Addresses = Readonly<Record<'client' | 'http' | 'peer', string>>;

export async function reserve(): Promise<Addresses> {
  const [client = '', http = '', peer = ''] = (await reservePorts(3)).map(
    (at) => `127.0.0.1:${at}`,
  );
  return { client, http, peer };
}

export function flagsOf(addresses: Addresses): string[] {
  const listeners = Object.entries(addresses).map(([name, at]) => `--${name}=${at}`);
  return [...listeners, '--no-ballast', '--unsafe-storage'];
}

export async function stop(t: Test, node: Cli): Promise<void> {
  node.signal('SIGTERM');
  t.equal((await node.ended).status, 0);
}
