/** Asks the endpoints for their status, and every member that their answers name. */
import { setTimeout as delay } from 'node:timers/promises';
import { HoldfastError } from '../../client/errors.js';
import { Deferred } from '../../client/results.js';
import { messageOf } from '../../collections/error-message.js';
import type { ClusterOptions } from '../../ops/cluster/cluster-options.js';
import { NodeCall, type OpenOptions, openMember } from '../../ops/cluster/node-call.js';
import {
  askStatus,
  type NodeStatus,
  type StatusMember,
  takeStatus,
} from '../../ops/cluster/node-status.js';
import { reachReadPoint } from '../../ops/cluster/read-point.js';
import { ExitCode, exitCodeOf } from '../../ops/terminal/exit-codes.js';
import { CommandKind } from '../../schema/commands.js';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';

export interface SurveyedNode {
  readonly endpoint: Endpoint;
  /** Null if only the node's address is known. */
  readonly nodeId: number | null;
  readonly status: NodeStatus | null;
  /** The node's version of Holdfast, if it has answered and reports one. */
  readonly version?: string;
  /** Why it did not answer; '' when it did. */
  readonly reason: string;
  readonly error: string;
  /** Set if the node refused the caller's credentials, or is too old. */
  readonly refusal?: HoldfastError;
}

async function askVersion(call: NodeCall): Promise<{ version?: string }> {
  const reply = await call.request([CommandKind.NodeReport]).catch(() => null);
  const { version } = Object(reply?.fields[0]) as { version?: unknown };
  return typeof version === 'string' ? { version } : {};
}

/** @param nodeId the member that advertises `endpoint`; null for an endpoint that was given */
async function ask(
  endpoint: Endpoint,
  nodeId: number | null,
  options: ClusterOptions & OpenOptions,
): Promise<SurveyedNode> {
  try {
    const call = await (nodeId === null
      ? NodeCall.open(endpoint, options.timeoutMs, options)
      : openMember({ nodeId, endpoint }, options));
    const answers = Promise.all([askStatus(call), askVersion(call)]);
    const [status, version] = await answers.finally(() => call.close());
    const row = { endpoint: call.endpoint, nodeId: status.nodeId, status, ...version };
    return { ...row, reason: '', error: '' };
  } catch (error) {
    const details = error instanceof HoldfastError ? error.details : {};
    const text = messageOf(error);
    const reason = details.silent?.[0]?.reason ?? text;
    const isRefused =
      error instanceof HoldfastError &&
      (exitCodeOf(error.code) === ExitCode.Forbidden || error.code === 'UNSUPPORTED_VERSION');
    return {
      endpoint,
      nodeId,
      status: null,
      reason,
      error: text,
      ...(isRefused && { refusal: error }),
    };
  }
}

/** The members in `first`'s view that are not already among the endpoints. */
export function unaskedMembers(
  first: NodeStatus | null,
  endpoints: readonly Endpoint[],
): StatusMember[] {
  const addresses = new Set(endpoints.map(formatEndpoint));
  const members = first?.members ?? [];
  return members.filter(
    ({ nodeId, endpoint }) => nodeId !== first?.nodeId && !addresses.has(formatEndpoint(endpoint)),
  );
}

/** Keeps one row per node, preferring one that answered. A node may have several addresses. */
export function withoutTwins(rows: readonly SurveyedNode[]): SurveyedNode[] {
  const answered = new Map<number, SurveyedNode>();
  for (const row of rows) {
    if (row.nodeId !== null && row.status !== null && !answered.has(row.nodeId)) {
      answered.set(row.nodeId, row);
    }
  }
  return rows.filter((row) => {
    const twin = row.nodeId === null ? undefined : answered.get(row.nodeId);
    return twin === undefined || twin === row;
  });
}

/** Status of the node that answers first, null when none does. */
async function firstToAnswer(asked: readonly Promise<SurveyedNode>[]): Promise<NodeStatus | null> {
  const answers = asked.map(async (row) => {
    const { status } = await row;
    if (status === null) throw new Error('it did not answer');
    return status;
  });
  return Promise.any(answers).catch(() => null);
}

export function statusesOf(rows: readonly SurveyedNode[]): NodeStatus[] {
  return rows.flatMap(({ status }) => status ?? []);
}

/** The answer whose membership counts: a serving leader's, else the most advanced one. */
export function newestOf(statuses: readonly NodeStatus[]): NodeStatus | undefined {
  return statuses.toSorted(
    (left, right) =>
      Number(right.isServing) - Number(left.isServing) || right.commitIndex - left.commitIndex,
  )[0];
}

/** Gives a silent endpoint the id of the member that advertises it; any other has none. */
function identified(row: SurveyedNode, members: readonly StatusMember[]): SurveyedNode {
  if (row.status !== null) return row;
  const address = formatEndpoint(row.endpoint);
  const member = members.find(({ endpoint }) => formatEndpoint(endpoint) === address);
  return { ...row, nodeId: member?.nodeId ?? null };
}

/** Without --timeout, a node has this much longer for its handshake than the first answer took. */
const STRAGGLER_MS = 2_000;

/** One row for each member, and for each endpoint that is none, in the order of node ids. */
export async function askEveryone(options: ClusterOptions): Promise<SurveyedNode[]> {
  const { endpoints } = options;
  const startMs = performance.now();
  const firstMs = new Deferred<number>();
  const limited = (): ClusterOptions & OpenOptions => {
    const patience = firstMs.promise.then((ms) => delay(ms + STRAGGLER_MS, null, { ref: false }));
    return options.isTimeoutGiven ? options : { ...options, patience };
  };
  const askMember = ({ nodeId, endpoint }: StatusMember) => ask(endpoint, nodeId, limited());
  const given = endpoints.map((endpoint) => ask(endpoint, null, limited()));
  const first = await firstToAnswer(given);
  firstMs.resolve(performance.now() - startMs);
  const named = unaskedMembers(first, endpoints).map(askMember);
  const asked = await Promise.all([...given, ...named]);
  // The first answer may have come from a node with an outdated membership.
  const members = newestOf(statusesOf(asked))?.members ?? [];
  const known = asked.map((row) => identified(row, members));
  const overlooked = members.filter(({ nodeId }) => !known.some((row) => row.nodeId === nodeId));
  const rows = withoutTwins([...known, ...(await Promise.all(overlooked.map(askMember)))]);
  return rows.sort((left, right) => (left.nodeId ?? 0) - (right.nodeId ?? 0));
}

/** Timeout for a linearizable read, which takes one round of heartbeats. */
const CONFIRM_MS_MAX = 2_000;

/**
 * Returns the id of a leader that only a follower can reach, or 0. A follower answers a
 * linearizable read only after a leader has confirmed its majority.
 */
export async function confirmLeader(
  rows: readonly SurveyedNode[],
  options: ClusterOptions,
): Promise<number> {
  const isAbsent = (nodeId: number): boolean => !rows.some((row) => row.status?.nodeId === nodeId);
  const witness = rows.find(({ status }) => status?.leaderId && isAbsent(status.leaderId));
  if (witness === undefined) return 0;
  let call: NodeCall | undefined;
  try {
    const timeoutMs = Math.min(options.timeoutMs, CONFIRM_MS_MAX);
    call = await NodeCall.open(witness.endpoint, timeoutMs, options);
    await reachReadPoint(call, 'holdfast/status');
    return (await takeStatus(call)).leaderId;
  } catch (error) {
    if (error instanceof HoldfastError) return 0;
    throw error;
  } finally {
    call?.close();
  }
}
