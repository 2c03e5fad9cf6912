/** Unpacks an archive into a scratch directory, and starts today's nodes on its directories. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { Test } from 'tap';
import { connect, isHoldfastError } from '../../../src/client/index.js';
import { relocateLocalShards } from '../../../src/ops/local-cluster/local-shards.js';
import { compiledFile } from '../../repo/paths.js';
import { CLUSTER_START_MS_MAX, Cluster } from '../harness/cluster.js';
import { scratch } from '../harness/restored-cluster.js';
import { fileOf } from './archives.js';

export const PATIENT = { deadlineMs: 60_000 };

export class Unpacked<Contents> {
  readonly directory: string;
  readonly contents: Contents;
  /** What nodes run from their next start on. */
  program = compiledFile('src/cli/main.ts');

  constructor(
    protected readonly t: Test,
    name: string,
  ) {
    this.directory = scratch(t);
    execFileSync('tar', ['-xzf', fileOf(name), '--no-same-owner', '-C', this.directory]);
    this.contents = JSON.parse(fs.readFileSync(this.at('contents.json'), 'utf8'));
  }

  at(name: string): string {
    return path.join(this.directory, name);
  }

  /** Starts a cluster of one node on one of the archive's directories. */
  async start(name: string, authToken?: string, flags: readonly string[] = []): Promise<Cluster> {
    const cluster = await Cluster.start({
      test: this.t,
      nodes: 1,
      waitsForLeader: false,
      nodeArguments: () => flags,
      nodeProgram: () => this.program,
      prepareDirectory: (_, to) => fs.renameSync(this.at(name), path.join(to, 'data')),
    });
    if (authToken !== undefined) cluster.credentials = { authToken: () => authToken };
    await cluster.leader(CLUSTER_START_MS_MAX);
    return cluster;
  }
}

/** Gives two stored shards each other's new addresses. */
export function relocate(main: Cluster, s1: Cluster): Promise<void> {
  const places = [main, s1].map(({ endpoints }) => ({ at: endpoints, http: [] }));
  return relocateLocalShards(places, 'test', main.credentials);
}

export function refusesToken({ endpoints }: Cluster, authToken: string): Promise<boolean> {
  return connect({ endpoints, authToken, ...PATIENT }).then(
    (client) => client.close().then(() => false),
    (error) => isHoldfastError(error, 'UNAUTHENTICATED') || Promise.reject(error),
  );
}

/** Ends a lease by its id, as a holder that outlived the upgrade would. Returns the HTTP status. */
export async function releaseById(url: string, leaseId: string, authToken?: string) {
  const headers = authToken === undefined ? {} : { authorization: `Bearer ${authToken}` };
  return (await fetch(`${url}/v1/leases/${leaseId}`, { method: 'DELETE', headers })).status;
}
