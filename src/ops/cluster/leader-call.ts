/**
 * Runs a command's requests on the leader, and retries until the timeout.
 *
 * Unlike the client's leader search, it tries the endpoints one at a time in the given order, and
 * keeps no connection or timer after the work is done.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { requireOneCluster } from '../../client/connection/cluster-pin.js';
import { describeSilentNodes, type SilentNode } from '../../client/connection/unreachable.js';
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import { isAdvertised, isLeader, leaderOf } from '../../wire/client/handshake.js';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import { HOPELESS_MS, isHopeless, withAdvice } from '../terminal/error-hints.js';
import { parseEndpoint } from '../terminal/flag-values.js';
import type { ClusterOptions } from './cluster-options.js';
import { NodeCall } from './node-call.js';
import { openMember } from './node-finder.js';

const RETRY_MS = 100;
/** Time for one node, before the next is tried. */
const NODE_TIMEOUT_MS = 2_000;
const CHECK_TIMEOUT_MS = 1_000;

/** A round with less time than this would report every node as silent. */
const ROUND_MS_MIN = 20;
const NO_NODE_TRIED = new HoldfastError(ErrorCode.NoQuorum, {
  message: 'no node was asked in time',
});

const RETRYABLE_CODES: ReadonlySet<number> = new Set([
  ErrorCode.NotLeader,
  ErrorCode.NoQuorum,
  ErrorCode.ShuttingDown,
  ErrorCode.Overloaded,
  ErrorCode.NoSpace,
  ErrorCode.UnknownOutcome,
]);

/** A later error does not replace UNKNOWN_OUTCOME, because the earlier attempt may have applied. */
function errorToReport(earlier: HoldfastError | null, later: HoldfastError): HoldfastError {
  return earlier?.number === ErrorCode.UnknownOutcome ? earlier : later;
}

/**
 * Runs `work` on a connection to the leader, and retries after errors that a new leader or a pause
 * may resolve. Any other error rejects at once.
 *
 * At the timeout it rejects with UNKNOWN_OUTCOME if any node returned that, else with the last
 * error or the list of unreachable nodes. Without an explicit timeout it gives up sooner when every
 * connection is refused.
 *
 * @param work may run several times, so it must be idempotent
 * @param isRead lets a follower do the work when its leader cannot be reached
 */
export async function withLeader<T>(
  options: ClusterOptions,
  work: (call: NodeCall) => Promise<T>,
  { isRead = false } = {},
): Promise<T> {
  const { timeoutMs, isTimeoutGiven } = options;
  const started = performance.now();
  const elapsedMs = (): number => performance.now() - started;
  let lastError = NO_NODE_TRIED;
  do {
    const round = await tryEndpoints({
      options,
      leftMs: () => timeoutMs - elapsedMs(),
      work,
      isRead,
    });
    if (round.kind === 'done') return round.value;
    lastError = errorToReport(lastError, round.error);
    if (!isTimeoutGiven && elapsedMs() > HOPELESS_MS && isHopeless(lastError)) break;
    await delay(Math.max(0, Math.min(RETRY_MS, timeoutMs - elapsedMs())));
  } while (timeoutMs - elapsedMs() >= ROUND_MS_MIN);
  throw withAdvice(lastError);
}

type Round<T> =
  | { readonly kind: 'done'; readonly value: T }
  | { readonly kind: 'failed'; readonly error: HoldfastError };

interface Task<T> {
  readonly options: ClusterOptions;
  readonly leftMs: () => number;
  readonly work: (call: NodeCall) => Promise<T>;
  readonly isRead: boolean;
}

/** Tries each endpoint once. */
async function tryEndpoints<T>(task: Task<T>): Promise<Round<T>> {
  const silent: SilentNode[] = [];
  let nodeError: HoldfastError | null = null;
  const endpoints = new Map(task.options.endpoints.map((each) => [formatEndpoint(each), each]));
  for (const [address, endpoint] of endpoints) {
    if (task.leftMs() <= 0) break;
    try {
      const call = await openLeader(endpoint, task);
      if (call !== null) return { kind: 'done', value: await workAndClose(call, task) };
      const message = `no leader: ${address} does not lead and knows no leader that answers`;
      nodeError = errorToReport(nodeError, new HoldfastError(ErrorCode.NoQuorum, { message }));
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      if (!RETRYABLE_CODES.has(error.number)) throw error;
      if (error.details.silent === undefined) nodeError = errorToReport(nodeError, error);
      else silent.push(...error.details.silent);
    }
  }
  if (nodeError !== null || silent.length === 0)
    return { kind: 'failed', error: nodeError ?? NO_NODE_TRIED };
  const init = { message: describeSilentNodes(silent), details: { silent } };
  return { kind: 'failed', error: new HoldfastError(ErrorCode.NoQuorum, init) };
}

/**
 * Rejects with OtherCluster if a given endpoint that no member advertises is of another cluster.
 */
async function checkEndpoints(
  call: NodeCall,
  { endpoints, cluster, credentials }: ClusterOptions,
): Promise<void> {
  if (cluster.areEndpointsChecked) return;
  cluster.areEndpointsChecked = true;
  const probes = endpoints
    .filter((at) => endpoints.length > 1 && !isAdvertised(call.handshake, formatEndpoint(at)))
    .map(async (at) =>
      (await NodeCall.open(at, CHECK_TIMEOUT_MS, { cluster, credentials })).close(),
    );
  await requireOneCluster(probes);
}

async function workAndClose<T>(call: NodeCall, { options, work }: Task<T>): Promise<T> {
  try {
    await checkEndpoints(call, options);
    return await work(call);
  } finally {
    call.close();
  }
}

/**
 * Connects to the node at `endpoint` if it is the leader, else to its leader. Null if that fails.
 */
async function openLeader<T>(endpoint: Endpoint, task: Task<T>): Promise<NodeCall | null> {
  const { options, leftMs, isRead } = task;
  const timeoutMs = (): number => Math.max(1, Math.min(leftMs(), NODE_TIMEOUT_MS));
  const first = await NodeCall.open(endpoint, timeoutMs(), options);
  if (isLeader(first.handshake)) return first;
  first.close();
  const leader = leaderOf(first.handshake);
  if (leader === undefined) return null;
  const named = { nodeId: leader.nodeId, endpoint: parseEndpoint('leader', leader.address) };
  try {
    const call = await openMember(named, { ...options, timeoutMs: timeoutMs() });
    if (isLeader(call.handshake)) return call;
    call.close();
    return null;
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    return isRead ? NodeCall.open(endpoint, timeoutMs(), options) : null;
  }
}
