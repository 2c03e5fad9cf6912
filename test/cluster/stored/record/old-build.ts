/** The nodes, the client and the command of a release, which alone write what is recorded. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Client, Lease } from '../../../../src/client/index.js';
import { buildOldCommit } from '../../../model/older-build.js';
import { Cluster, type ClusterOptions } from '../../harness/cluster.js';
import { waitFor } from '../../harness/wait-for.js';
import type { Release } from '../releases.js';

/** A TTL counts cluster time, which stands still in an archive. */
export const LONG = { ttlMs: 3_600_000 };
export const WHY = { actor: 'test', reason: 'stored' };
/** A stored node may dial its old addresses, so they must not be those of another test. */
export const STORED_HOST = '127.0.10.1';

export function tokensOf(leases: readonly Lease[]): Record<string, number> {
  return Object.fromEntries(leases.map(({ name, token }) => [name, token]));
}

export class OldBuild {
  private readonly directory: string;
  private readonly program: string;
  private readonly clusters: Cluster[] = [];

  constructor(readonly release: Release) {
    this.directory = buildOldCommit('whole', release.commit);
    this.program = path.join(this.directory, 'src/cli/main.js');
  }

  /** Starts a cluster, of one node by default, and waits for the release's feature level. */
  async start(options: ClusterOptions = {}): Promise<Cluster> {
    const { level } = this.release;
    const cluster = await Cluster.start({
      nodes: 1,
      hasHttp: false,
      hasSteadyLeader: true,
      hasBallast: false,
      nodeProgram: () => this.program,
      nodeHost: () => STORED_HOST,
      ...options,
    });
    this.clusters.push(cluster);
    const isRaised = async () => (await cluster.settled())[0]?.featureLevel === level;
    await waitFor(`feature level ${level}`, isRaised);
    return cluster;
  }

  /** Closing the client would release its leases. */
  async connect({ endpoints }: Cluster, authToken?: string): Promise<Client> {
    const file = path.join(this.directory, 'src/client/index.js');
    const { connect } = await import(pathToFileURL(file).href);
    const options = { endpoints, clientName: 'stored', deadlineMs: 60_000 };
    return connect({ ...options, ...(authToken !== undefined && { authToken }) });
  }

  /** Runs a command, and returns its output. */
  run(words: readonly string[], environment: NodeJS.ProcessEnv = {}): string {
    const env = { ...process.env, ...environment };
    return execFileSync(process.execPath, [this.program, ...words], { env, encoding: 'utf8' });
  }

  /** Runs a command against a cluster. */
  ask(cluster: Cluster, authToken: string | undefined, ...words: string[]): string {
    const environment = { HOLDFAST_AUTH_TOKEN: authToken };
    return this.run([...words, '--endpoints', cluster.endpointList], environment);
  }

  async close(): Promise<void> {
    for (const cluster of this.clusters) await cluster.close();
  }
}
