/** Runs a command's requests on the leader, and retries until the timeout. */

import { setTimeout as delay } from 'node:timers/promises';
import { requireOneCluster } from '../../client/connection/cluster-pin.js';
import { describeSilentNodes } from '../../client/connection/unreachable.js';
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import { isAdvertised, isLeader, leaderOf } from '../../wire/client/handshake.js';
import { type Endpoint, formatEndpoint, parseEndpoint } from '../../wire/client/transport.js';
import { HOPELESS_MS, isHopeless, withAdvice } from '../terminal/error-hints.js';
import type { ClusterOptions } from './cluster-options.js';
import { errorAt, NodeCall, type SearchResult } from './node-call.js';

const RETRY_MS = 100;
/** Time for one handshake and the work. It doubles when a leader answers but is too slow. */
const NODE_TIMEOUT_MS = 2_000;
const CHECK_TIMEOUT_MS = 1_000;

/** A round with less time than this would report every node as silent. */
const ROUND_MS_MIN = 20;

const RETRYABLE_CODES: ReadonlySet<number> = new Set([
  ErrorCode.NotLeader,
  ErrorCode.NoQuorum,
  ErrorCode.ShuttingDown,
  ErrorCode.Overloaded,
  ErrorCode.NoSpace,
  ErrorCode.UnknownOutcome,
]);

interface LeaderWork<T> {
  /** Lets a follower do the work when its leader cannot be reached. */
  readonly isRead?: boolean;
  /** Runs instead of the work if a node answers as a shard, and gets that shard's number. */
  readonly ifSharded?: ((found: number) => Promise<T>) | undefined;
  readonly onRetry?: (error: HoldfastError) => void;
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
 */
export function withLeader<T>(
  options: ClusterOptions,
  work: (call: NodeCall) => Promise<T>,
  how: LeaderWork<T> = {},
): Promise<T> {
  const { shardChoice: choice } = options;
  if (choice === undefined || choice.name !== undefined) return askLeader(options, work, how);
  // The choice may wait for silent endpoints, so the work gets a whole timeout after it.
  const ifSharded = (found: number): Promise<T> =>
    choice.make(found).then(() => askLeader(options, work, how));
  return askLeader(options, work, { ...how, ifSharded });
}

async function askLeader<T>(
  options: ClusterOptions,
  work: (call: NodeCall) => Promise<T>,
  { isRead = false, ifSharded, onRetry }: LeaderWork<T>,
): Promise<T> {
  const { timeoutMs, isTimeoutGiven } = options;
  const started = performance.now();
  const elapsedMs = (): number => performance.now() - started;
  let attemptMs = NODE_TIMEOUT_MS;
  const nodeMs = (): number => Math.max(1, Math.min(timeoutMs - elapsedMs(), attemptMs));
  const candidates = [...options.endpoints];
  let lastError: HoldfastError | undefined;
  do {
    const attemptStartMs = elapsedMs();
    const { call, findings } = await NodeCall.search('leader', candidates, nodeMs, options);
    if (ifSharded !== undefined && call?.handshake.shard !== undefined) {
      call.close();
      return ifSharded(call.handshake.shard);
    }
    learnMembers(candidates, call);
    try {
      if (call === undefined || !canWork(call, isRead)) throw failureOf(findings, options);
      await checkEndpoints(call, options);
      return await work(call);
    } catch (error) {
      if (!(error instanceof HoldfastError) || !RETRYABLE_CODES.has(error.number)) throw error;
      // A timer may fire a little early.
      const isTimeUp = elapsedMs() - attemptStartMs >= attemptMs - ROUND_MS_MIN;
      if (isTimeUp && call !== undefined && isLeader(call.handshake)) attemptMs *= 2;
      // Silence in a round that the timeout cut short says less than an earlier answer.
      const isCutShort = timeoutMs - elapsedMs() < ROUND_MS_MIN && error.details.silent;
      if (isCutShort && lastError !== undefined) break;
      // A later error does not replace UNKNOWN_OUTCOME, because that attempt may have applied.
      if (lastError?.number !== ErrorCode.UnknownOutcome) lastError = error;
    } finally {
      call?.close();
    }
    if (!isTimeoutGiven && elapsedMs() > HOPELESS_MS && isHopeless(lastError)) break;
    if (timeoutMs - elapsedMs() > RETRY_MS && !isHopeless(lastError)) onRetry?.(lastError);
    // The first node may be cut off from the others, so the next round starts with another.
    candidates.push(...candidates.splice(0, 1));
    await delay(Math.max(0, Math.min(RETRY_MS, timeoutMs - elapsedMs())));
  } while (timeoutMs - elapsedMs() >= ROUND_MS_MIN);
  throw withAdvice(lastError);
}

/** The only given endpoint may be the node that goes silent. */
function learnMembers(candidates: Endpoint[], call: NodeCall | undefined): void {
  if (call === undefined || !isAdvertised(call.handshake, formatEndpoint(call.endpoint))) return;
  const known = candidates.map(formatEndpoint);
  const others = call.handshake.members.filter(({ address }) => !known.includes(address));
  candidates.push(...others.flatMap(({ address }) => parseEndpoint(address) ?? []));
}

function canWork({ handshake }: NodeCall, isRead: boolean): boolean {
  return isLeader(handshake) || (isRead && leaderOf(handshake) !== undefined);
}

/** A permanent error at a given endpoint, else the last node's answer, else the silent nodes. */
function failureOf(findings: SearchResult['findings'], options: ClusterOptions): HoldfastError {
  const addresses = [...new Set(options.endpoints.map(formatEndpoint))];
  const errors = addresses.map((at) => errorAt(at, findings.get(at), options.cluster));
  const silent = errors.flatMap(({ details }) => details.silent ?? []);
  const init = { message: describeSilentNodes(silent), details: { silent } };
  return (
    errors.find(({ number }) => !RETRYABLE_CODES.has(number)) ??
    errors.findLast(({ details }) => details.silent === undefined) ??
    new HoldfastError(ErrorCode.NoQuorum, init)
  );
}

/**
 * Rejects with OtherCluster if a given endpoint that no member advertises is of another cluster.
 * The first endpoint that answers decides which cluster is meant, so its refusal is final too.
 */
async function checkEndpoints(
  call: NodeCall,
  { endpoints, cluster, credentials }: ClusterOptions,
): Promise<void> {
  if (cluster.areEndpointsChecked || endpoints.length === 1) return;
  cluster.areEndpointsChecked = true;
  const isMember = endpoints.map((at) => isAdvertised(call.handshake, formatEndpoint(at)));
  const probes = endpoints.map(async (at, index) => {
    if (isMember[index]) return;
    const mayDecide = index === 0 || index < isMember.indexOf(true);
    const timeoutMs = mayDecide ? NODE_TIMEOUT_MS : CHECK_TIMEOUT_MS;
    (await NodeCall.open(at, timeoutMs, { cluster, credentials })).close();
  });
  await requireOneCluster(probes);
  for (const probe of await Promise.allSettled(probes)) {
    if (probe.status === 'fulfilled') return;
    if (!RETRYABLE_CODES.has(probe.reason.number)) throw probe.reason;
  }
}
