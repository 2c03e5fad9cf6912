/** Five nodes of Holdfast or of etcd on the network, behind the interface that a scene needs. */
import type { ChildProcess } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { connect } from '../../src/client/index.js';
import { ELECTION_TICKS_MIN, HEARTBEAT_TICKS, TICK_MS } from '../../src/limits.js';
import { brokenLinks } from '../../src/views/tolerance.js';
import type { Namespaces } from '../../test/chaos/namespaces.js';
import { readBatches } from '../../test/cluster/harness/batch-counts.js';
import type { Cluster } from '../../test/cluster/harness/cluster.js';
import { waitFor } from '../../test/cluster/harness/wait-for.js';
import type { Shim } from '../../test/shim/fsync-shim.js';
import type { Target } from '../cluster/target.js';
import { ETCD_PROGRAM, memberFlags } from '../peers/etcd.js';
import { endOf, Members } from '../peers/peer.js';
import { type ClientName, type EtcdClient, isHttp, SERVERS } from './plan.js';

export interface Leadership {
  readonly nodeId: number;
  readonly term: number;
}

export interface Service {
  /** For its workers. */
  readonly environment: Readonly<Record<string, string>>;
  /** Present if its flushes can be delayed. */
  readonly disk?: Shim | undefined;
  endpoint(nodeId: number, client: ClientName): string;
  pid(nodeId: number): number;
  restart(nodeId: number): Promise<void>;
  /** Waits for a leader that a majority follows. */
  leader(): Promise<Leadership>;
  /** Waits until all nodes are linked and have the same state. */
  settle(): Promise<void>;
  /** The HTTP batches and sequences that these nodes have had. Only Holdfast has them. */
  counts?(nodeIds: readonly number[]): Promise<{ batches: number; sequences: number }>;
  /** Bounds the connections from an address, or ends that bound. Only Holdfast can. */
  setQuota?(address: string, connections?: number): Promise<void>;
}

export class HoldfastService implements Service {
  readonly environment: Service['environment'];
  private readonly cluster: Cluster;

  constructor(
    target: Target,
    readonly disk?: Shim,
  ) {
    this.cluster = target.cluster as Cluster;
    const token = target.secured.credentials?.token;
    const caFile = path.join(this.cluster.certsDirectory, 'ca.crt');
    this.environment = token ? { HOLDFAST_AUTH_TOKEN: token, HOLDFAST_TLS_CA: caFile } : {};
  }

  endpoint(nodeId: number, client: ClientName): string {
    return isHttp(client) ? this.cluster.httpUrl(nodeId) : this.cluster.endpoint(nodeId);
  }

  pid(nodeId: number): number {
    return this.cluster.pid(nodeId);
  }

  restart(nodeId: number): Promise<void> {
    return this.cluster.restart(nodeId);
  }

  async leader(): Promise<Leadership> {
    return this.cluster.status(await this.cluster.leader());
  }

  counts(nodeIds: readonly number[]): Promise<{ batches: number; sequences: number }> {
    return readBatches(this.cluster, nodeIds);
  }

  async setQuota(address: string, connections?: number): Promise<void> {
    const { HOLDFAST_TLS_CA: caFile, HOLDFAST_AUTH_TOKEN: authToken = '' } = this.environment;
    const login = caFile ? { tls: { ca: readFileSync(caFile, 'utf8') }, authToken } : {};
    await using client = await connect({ endpoints: this.cluster.endpoints, ...login });
    const limits = connections === undefined ? {} : { connections };
    const why = { actor: 'bench', reason: 'the profile network' };
    await client.quotas.set({ scope: 'address', subject: address }, limits, why);
  }

  async settle(): Promise<void> {
    await waitFor('all links between the nodes', async () => {
      const statuses = await this.cluster.settled();
      return statuses.length === SERVERS.length && brokenLinks(statuses).length === 0;
    });
  }
}

const ETCD_TIMERS = {
  etcd: { heartbeatMs: 100, electionMs: 1_000 },
  'etcd-fast': { heartbeatMs: HEARTBEAT_TICKS * TICK_MS, electionMs: ELECTION_TICKS_MIN * TICK_MS },
};
const STATUS_MS_MAX = 1_000;

interface EtcdStatus {
  readonly header: { readonly member_id: string };
  readonly leader?: string;
  readonly raftTerm: string;
  readonly raftAppliedIndex: string;
}

export class EtcdService implements Service {
  readonly environment: Service['environment'];
  private readonly members = new Members();
  private readonly processes = new Map<number, ChildProcess>();

  constructor(
    private readonly namespaces: Namespaces,
    private readonly client: EtcdClient,
  ) {
    // A follower waits for up to twice the election timeout.
    this.environment = { CALL_TIMEOUT_MS: String(2 * ETCD_TIMERS[client].electionMs) };
    for (const nodeId of SERVERS) this.launch(nodeId);
  }

  endpoint(nodeId: number): string {
    return `http://${this.namespaces.host(nodeId)}:2379`;
  }

  pid(nodeId: number): number {
    return this.processes.get(nodeId)?.pid as number;
  }

  async restart(nodeId: number): Promise<void> {
    await endOf(this.processes.get(nodeId) as ChildProcess);
    this.launch(nodeId);
  }

  leader(): Promise<Leadership> {
    return waitFor('a leader of etcd', async () => {
      const all = await this.statuses();
      const isFollowed = (id: string): boolean =>
        2 * all.filter((status) => status?.leader === id).length > all.length;
      const at = all.findIndex((status) => status !== null && isFollowed(status.header.member_id));
      return at < 0 ? null : { nodeId: at + 1, term: Number(all[at]?.raftTerm) };
    });
  }

  async settle(): Promise<void> {
    await waitFor('all members of etcd to agree', async () => {
      const all = await this.statuses();
      return all.every(
        (each) => each?.leader && each.raftAppliedIndex === all[0]?.raftAppliedIndex,
      );
    });
  }

  close(): Promise<void> {
    return this.members.end();
  }

  private launch(nodeId: number): void {
    const { members, namespaces } = this;
    const { heartbeatMs, electionMs } = ETCD_TIMERS[this.client];
    const peers = SERVERS.map((each) => `http://${namespaces.host(each)}:2380`);
    const flags = memberFlags(
      nodeId - 1,
      members.directoryOf(nodeId),
      this.endpoint(nodeId),
      peers,
    );
    flags.push(`--heartbeat-interval=${heartbeatMs}`, `--election-timeout=${electionMs}`);
    // With the environment, etcd would dial its peers through any proxy that is named there.
    const [program = '', ...words] = [...namespaces.prefix(nodeId), 'env', '-i', ETCD_PROGRAM];
    this.processes.set(nodeId, members.spawn(nodeId, program, [...words, ...flags]));
  }

  /** Null for a member that does not answer. */
  private statuses(): Promise<(EtcdStatus | null)[]> {
    const ask = async (nodeId: number): Promise<EtcdStatus | null> => {
      const request = { method: 'POST', body: '{}', signal: AbortSignal.timeout(STATUS_MS_MAX) };
      const answer = await fetch(`${this.endpoint(nodeId)}/v3/maintenance/status`, request);
      return answer.ok ? ((await answer.json()) as EtcdStatus) : null;
    };
    return Promise.all(SERVERS.map((nodeId) => ask(nodeId).catch(() => null)));
  }
}
