/**
 * Sends requests to one particular node, for work that the lock client does not do: per-node
 * status, leadership transfers, and sessions that outlive the process. It neither retries nor
 * tracks safe deadlines, so it must not be used to hold a lease.
 */

import { settleWith } from '../../client/connection/call.js';
import type { ClusterPin } from '../../client/connection/cluster-pin.js';
import type { Connection } from '../../client/connection/connection.js';
import { errorOf } from '../../client/connection/reply.js';
import { dialWith } from '../../client/connection/tcp.js';
import { NO_ANSWER, WRONG_PROTOCOL } from '../../client/connection/unreachable.js';
import { ClientContext } from '../../client/context.js';
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import { ClusterAddresses } from '../../client/failover/cluster-addresses.js';
import {
  NodeSearch,
  type SearchPlan,
  type SearchTarget,
} from '../../client/failover/node-search.js';
import type { Finding } from '../../client/failover/search-findings.js';
import { SilenceWatch } from '../../client/failover/silence-watch.js';
import { SystemClock } from '../../client/time/clock.js';
import { TimeLeft } from '../../client/time/time-left.js';
import { CLI_NAME, type Handshake, isLeader } from '../../wire/client/handshake.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { Endpoint } from '../../wire/client/transport.js';
import { formatEndpoint, splitAddress } from '../../wire/client/transport.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import type { ClusterOptions } from './cluster-options.js';
import type { CommandCredentials } from './credentials.js';

const CLOCK = new SystemClock();
/** A request's own deadline comes after the connection's, so that silence is always NO_QUORUM. */
const REQUEST_SLACK_MS = 100;

export interface OpenOptions {
  /** Rejects a node of another cluster. */
  readonly cluster?: ClusterPin | undefined;
  readonly credentials?: CommandCredentials | undefined;
  /** A node that has not completed the handshake when this resolves counts as silent. */
  readonly patience?: Promise<unknown> | undefined;
}

export interface SearchResult {
  /** To the wanted node or, failing that, to a follower. */
  readonly call: NodeCall | undefined;
  readonly findings: ReadonlyMap<string, Finding>;
}

/** A member, and the client address that it advertises. */
export interface MemberAddress {
  readonly nodeId: number;
  readonly endpoint: Endpoint;
}

/** A connection to one node. The caller must close it. */
export class NodeCall {
  readonly endpoint: Endpoint;
  private readonly timer: NodeJS.Timeout;
  private silence: SilenceWatch | undefined;
  private ended: HoldfastError | undefined;

  private constructor(
    private readonly connection: Connection,
    readonly handshake: Handshake,
    private readonly timeoutMs: number,
  ) {
    this.endpoint = splitAddress(connection.address);
    this.timer = setTimeout(() => connection.close(NO_ANSWER), timeoutMs);
    connection.listener = {
      onReply: (_connection, call, reply) => {
        if (reply.code !== ErrorCode.Queued) settleWith(call, reply);
      },
      onNotice: (_connection, reply) => {
        if (reply.code !== ErrorCode.Unauthenticated) return;
        this.ended = errorOf(reply, false);
        this.close();
      },
      onClosed: ({ address, endReason }, calls) => {
        clearTimeout(this.timer);
        this.silence?.stop();
        const message = `${address}: ${endReason}`;
        this.ended ??= new HoldfastError(ErrorCode.NoQuorum, { message });
        for (const call of calls) call.fail(this.ended);
      },
    };
  }

  /** Ends the call early if its leader is silent and a retry would fare better. */
  private watch(context: ClientContext, target: SearchTarget): void {
    const { connection } = this;
    this.silence = new SilenceWatch(context, target, connection, {
      onReplaced: () => connection.close(NO_ANSWER),
      onOtherPath: (other) => {
        other.close('the command connects again');
        connection.close(NO_ANSWER);
      },
    });
  }

  /** Runs the client's search once. `leftMs` limits each handshake, and then the connection. */
  static search(
    wanted: SearchPlan['wanted'],
    candidates: readonly Endpoint[],
    leftMs: () => number,
    { cluster, credentials, patience }: OpenOptions,
  ): Promise<SearchResult> {
    const addresses = new ClusterAddresses(CLOCK, { endpoints: candidates }, cluster);
    const target = { dial: dialWith(credentials), addresses, clientName: CLI_NAME };
    const plan = { ...target, wanted, candidates, handshakeMs: leftMs };
    const context = new ClientContext(CLOCK);
    return new Promise((resolve) => {
      const end = (
        connection: Connection | undefined,
        findings = new Map<string, Finding>(),
      ): void => {
        const call = connection?.node
          ? new NodeCall(connection, connection.node, leftMs())
          : undefined;
        if (wanted === 'leader' && isLeader(call?.handshake ?? null)) call?.watch(context, target);
        resolve({ call, findings });
      };
      const search = new NodeSearch(context, plan, {
        onFound: (connection) => end(connection),
        onFailed: (findings, follower) => end(follower, findings.at),
      });
      search.start();
      void patience?.then(() => search.timeOut());
    });
  }

  /**
   * Connects and completes the handshake. `timeoutMs` limits the lifetime of the connection.
   * Rejects with NO_QUORUM if the node is unreachable, with the node's error, or with OtherCluster.
   */
  static async open(
    endpoint: Endpoint,
    timeoutMs: number,
    options: OpenOptions = {},
  ): Promise<NodeCall> {
    const left = new TimeLeft(CLOCK, timeoutMs);
    const { call, findings } = await NodeCall.search(
      'any node',
      [endpoint],
      () => left.ms,
      options,
    );
    if (call !== undefined) return call;
    const address = formatEndpoint(endpoint);
    throw errorAt(address, findings.get(address), options.cluster);
  }

  /** Resolves with the operation's final reply, or rejects with the node's error. */
  request(operation: readonly PackValue[]): Promise<Reply> {
    if (this.ended !== undefined) return Promise.reject(this.ended);
    return this.connection.request([...operation], this.timeoutMs + REQUEST_SLACK_MS);
  }

  close(): void {
    this.connection.close('closed');
  }
}

/**
 * Connects to `member` at its advertised address or, from outside the cluster's network, through
 * the given endpoints. Rejects with the reason why the advertised address failed.
 */
export async function openMember(
  { nodeId, endpoint }: MemberAddress,
  options: Omit<ClusterOptions, 'isTimeoutGiven'> & OpenOptions,
): Promise<NodeCall> {
  const left = new TimeLeft(CLOCK, options.timeoutMs);
  const candidates = [endpoint, ...options.endpoints];
  const { call, findings } = await NodeCall.search(nodeId, candidates, () => left.ms, options);
  if (call !== undefined) return call;
  const address = formatEndpoint(endpoint);
  const finding = findings.get(address);
  if (finding?.kind !== 'other') throw errorAt(address, finding);
  const { clusterId, nodeId: found } = finding.handshake ?? {};
  const who = clusterId === options.cluster.id ? `node ${found}` : 'another cluster';
  throw unreachable(address, `${who} answers`);
}

/** How a command reports that a search has failed at `address`. */
export function errorAt(address: string, finding?: Finding, cluster?: ClusterPin): HoldfastError {
  if (finding?.kind === 'notice' && finding.error.number === ErrorCode.Overloaded) {
    const message = `${address}: ${finding.error.message}`;
    return new HoldfastError(ErrorCode.Overloaded, { message });
  }
  if (finding === undefined || finding.kind === 'notice')
    return unreachable(address, WRONG_PROTOCOL);
  if (finding.kind === 'silent') return unreachable(address, finding.reason);
  if (finding.kind !== 'other' || finding.handshake === null) return finding.error;
  const message = `no leader: ${finding.error.message}`;
  const foreign = cluster?.mismatch(address, finding.handshake.clusterId);
  return foreign ?? new HoldfastError(ErrorCode.NoQuorum, { message });
}

function unreachable(address: string, reason: string): HoldfastError {
  const details = { silent: [{ address, reason }] };
  return new HoldfastError(ErrorCode.NoQuorum, { message: `${address}: ${reason}`, details });
}
