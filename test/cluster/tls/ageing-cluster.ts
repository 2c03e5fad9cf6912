/** Nodes with certificates, whose wall clock a test can move forward. */
import { renameSync, writeFileSync } from 'node:fs';
import type { Test } from 'tap';
import { compiledFile } from '../../repo/paths.js';
import { Cluster } from '../harness/cluster.js';
import { TestCa, tlsFlags, writePem } from '../harness/tls.js';

export const ca = await TestCa.create();
export const trusting = { ca: ca.pair.cert };
export const why = { actor: 'test', reason: 'a test' };
export const LONG = { ttlMs: 600_000 };

export async function start(t: Test, nodes: number) {
  const directory = t.testdir({ clock: '0' });
  const flags: string[][] = [];
  for (let id = 1; id <= nodes; id += 1) {
    flags[id] = tlsFlags(writePem(`${directory}/${id}`, await ca.node(id)));
  }
  const cluster = await Cluster.start({
    test: t,
    nodes,
    nodeArguments: (id) => flags[id]!,
    nodeFlags: [`--import=${compiledFile('test/cluster/harness/shifted-clock.ts')}`],
    nodeEnvironment: () => ({ TEST_CLOCK_FILE: `${directory}/clock` }),
  });
  const passDays = (days: number): void => {
    writeFileSync(`${directory}/clock.new`, String(days * 86_400_000));
    renameSync(`${directory}/clock.new`, `${directory}/clock`);
  };
  const urlOf = (id: number): string => cluster.httpUrl(id).replace('http', 'https');
  return { directory, cluster, endpoints: cluster.endpoints, passDays, urlOf };
}
