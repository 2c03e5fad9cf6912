/**
 * Runs the checks of `holdfast verify` against a running cluster and lists any that it had to skip.
 * Its only side effects are the scrubs and repairs that it requests.
 */

import type { ClusterPin } from '../../client/connection/cluster-pin.js';
import { HoldfastError } from '../../client/errors.js';
import type { OnProgress } from '../../storage/progress.js';
import type { RepairRequest } from '../../storage/scrub/scrub-status.js';
import { counted, formatDuration } from '../../views/format.js';
import type { Endpoint } from '../../wire/client/transport.js';
import type { CommandCredentials } from '../cluster/credentials.js';
import { answeringHttpPorts, checkHttpPorts } from '../cluster/http-status.js';
import { type MemberAddress, openMember } from '../cluster/node-call.js';
import {
  type NodeStatus,
  readStatus,
  type StatusMember,
  takeStatus,
} from '../cluster/node-status.js';
import { withAdvice } from '../terminal/error-hints.js';
import { OptionError } from '../terminal/option-error.js';
import { compareDigests, type DigestReport } from './digests.js';
import { Check, Findings, findingLines, WAIT_LONGER } from './finding.js';
import { readScrubs, type ScrubReport } from './scrub-reports.js';
import {
  checkStream,
  RemoteStreamNode,
  type StreamNode,
  type StreamReport,
} from './stream-check.js';
import { BLOCK_REVISIONS, differingBlocks } from './stream-model.js';

export interface ClusterCheckOptions {
  readonly endpoints: readonly Endpoint[];
  readonly cluster: ClusterPin;
  readonly timeoutMs: number;
  readonly credentials?: CommandCredentials | undefined;
  /** HTTP addresses of the nodes; null for those that the nodes report. */
  readonly http: readonly Endpoint[] | null;
  /** Makes every node scrub its disk now, and waits for the result. */
  readonly isPassWanted: boolean;
  /** Reads the audit stream of every node instead of one. */
  readonly isEveryNode: boolean;
  /** If set, nodes remove the damaged history files that their scrub finds. */
  readonly repair: RepairRequest | null;
  readonly onProgress?: OnProgress;
}

/** The stream of one node, or why it could not be read. */
export interface NodeStream {
  readonly nodeId: number;
  /** Null: no event is kept, or it could not be read. */
  readonly report: StreamReport | null;
  readonly reason: string;
}

export interface ClusterReport {
  readonly digests: DigestReport;
  readonly scrubs: readonly ScrubReport[] | null;
  readonly streams: readonly NodeStream[];
  readonly findings: Findings;
  /** Descriptions of what could not be verified. */
  readonly unproven: readonly string[];
  /** Unverified disks, if neither --http nor a scrub was asked for. They do not fail the check. */
  readonly unknownDisks?: readonly string[];
}

/** How often to start reading a stream that is compacted during the read. */
const STREAM_ATTEMPTS = 3;
const COMPACTED = 'COMPACTED';

/**
 * The members according to the first node that answers. The leader comes last, because reading old
 * events loads a node. Rejects with NO_QUORUM if no node answers.
 */
async function findMembers(options: ClusterCheckOptions): Promise<readonly StatusMember[]> {
  const asked = options.endpoints.map((endpoint) =>
    readStatus(endpoint, options.timeoutMs, options.cluster, options.credentials),
  );
  try {
    const { members, leaderId } = await Promise.any(asked);
    const isLeader = ({ nodeId }: StatusMember): number => (nodeId === leaderId ? 1 : 0);
    return [...members].sort((left, right) => isLeader(left) - isLeader(right));
  } catch (error) {
    const reasons: unknown[] = error instanceof AggregateError ? error.errors : [error];
    const first = reasons.find((reason) => reason instanceof HoldfastError);
    throw first instanceof HoldfastError ? withAdvice(first) : error;
  }
}

function codeOf(error: unknown): string {
  return error instanceof HoldfastError ? error.code : '';
}

/** Checks one node's stream. If it is compacted meanwhile, drops its findings and starts over. */
export async function readStream(
  nodeId: number,
  node: StreamNode,
  findings: Findings,
  onProgress: OnProgress,
): Promise<NodeStream> {
  const onNodeProgress: OnProgress = (progress) =>
    onProgress?.({ ...progress, step: `node ${nodeId}: ${progress.step}` });
  for (let attempt = 1; ; attempt += 1) {
    const own = new Findings();
    try {
      const report = await checkStream(node, own, onNodeProgress);
      for (const { check, where, found } of own.items) {
        findings.add(check, `node ${nodeId}, ${where}`, found);
      }
      return { nodeId, report, reason: report === null ? 'no event is kept' : '' };
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      if (codeOf(error) === COMPACTED && attempt < STREAM_ATTEMPTS) continue;
      const advice = error.code === 'NO_QUORUM' ? `; ${WAIT_LONGER}` : '';
      return { nodeId, report: null, reason: error.message + advice };
    }
  }
}

async function readStreams(
  members: readonly MemberAddress[],
  options: ClusterCheckOptions,
  findings: Findings,
): Promise<NodeStream[]> {
  const streams: NodeStream[] = [];
  for (const { nodeId, endpoint } of members) {
    const node = new RemoteStreamNode(
      endpoint,
      options.timeoutMs,
      options.cluster,
      options.credentials,
    );
    try {
      const stream = await readStream(nodeId, node, findings, options.onProgress);
      streams.push(stream);
      if (streams.length > 1) compareStreams(streams[0]!, stream, findings);
      if (!options.isEveryNode && stream.report !== null) break;
    } finally {
      node.close();
    }
  }
  return streams;
}

function compareStreams(left: NodeStream, right: NodeStream, findings: Findings): void {
  if (left.report === null || right.report === null) return;
  for (const revision of differingBlocks(left.report, right.report)) {
    const where = `nodes ${left.nodeId} and ${right.nodeId}`;
    const last = revision + BLOCK_REVISIONS - 1;
    findings.add(Check.Stream, where, `they differ in revisions ${revision} to ${last}`);
  }
}

/** Why a node's disk is unverified; '' if it has a scrub result. */
function doubtOf({ address, answer, reason }: ScrubReport): string {
  if (answer === null) return `${address}: its disk is not known: ${reason}`;
  const { node, enabled, passes } = answer;
  if (!enabled) return `node ${node} does not check its disk`;
  if (reason !== '') return `node ${node} could not check its disk: ${reason}`;
  return passes === 0 ? `node ${node} has not checked its disk yet` : '';
}

/** Describes what could not be verified. */
export function unprovenOf(
  digests: DigestReport,
  scrubs: readonly ScrubReport[] | null,
  streams: readonly NodeStream[],
): string[] {
  const unproven: string[] = [];
  for (const nodeId of digests.silent) unproven.push(`node ${nodeId} does not answer`);
  // The only member of a cluster has nobody to disagree with.
  const isSingle = digests.alone.length + digests.silent.length + digests.compared.length === 1;
  for (const nodeId of isSingle ? [] : digests.alone) {
    unproven.push(`node ${nodeId} never shared an index with another node: not compared`);
  }
  for (const report of scrubs ?? []) {
    const doubt = doubtOf(report);
    if (doubt !== '') unproven.push(doubt);
  }
  for (const { nodeId, report, reason } of streams) {
    if (report === null && reason !== '') unproven.push(`node ${nodeId}, audit stream: ${reason}`);
  }
  return unproven;
}

/** Runs every check. Rejects when no node answers at all. */
export async function checkCluster(options: ClusterCheckOptions): Promise<ClusterReport> {
  const members = await findMembers(options);
  const findings = new Findings();
  const endpointOf = new Map(members.map(({ nodeId, endpoint }) => [nodeId, endpoint]));
  const reachedAt = new Map(endpointOf);
  const reported = new Map<number, Endpoint>();
  const read = async (nodeId: number): Promise<NodeStatus> => {
    const call = await openMember({ nodeId, endpoint: endpointOf.get(nodeId)! }, options);
    reachedAt.set(nodeId, call.endpoint);
    const status = await takeStatus(call);
    const port = status.counters['http_port'];
    if (port) reported.set(nodeId, { host: call.endpoint.host, port });
    return status;
  };
  const nodeIds = [...endpointOf.keys()].sort((left, right) => left - right);
  options.onProgress?.({ step: 'comparing digests' });
  const digests = await compareDigests(nodeIds, read, options.timeoutMs, findings);
  const { isPassWanted, repair } = options;
  await checkHttpPorts(options.http ?? [], options);
  const found = options.http ?? (await answeringHttpPorts([...reported.values()], options));
  if (isPassWanted && found.length < nodeIds.length - digests.silent.length && !options.http) {
    const option = repair === null ? '--scrub' : '--repair';
    throw new OptionError(option, 'name the HTTP ports of the nodes with --http');
  }
  const http = found.length === 0 ? null : found;
  // Scrub before reading the streams, so that a repair can remove what they could not read.
  const scrubs =
    http === null ? null : await readScrubs(http, isPassWanted, options, findings, repair);
  const answering = members
    .filter(({ nodeId }) => !digests.silent.includes(nodeId))
    .map(({ nodeId }) => ({ nodeId, endpoint: reachedAt.get(nodeId)! }));
  const streams = await readStreams(answering, options, findings);
  const areDisksWanted = options.http !== null || isPassWanted;
  const unproven = unprovenOf(digests, areDisksWanted ? scrubs : null, streams);
  const unknownDisks = areDisksWanted ? [] : (scrubs ?? []).map(doubtOf).filter(Boolean);
  return { digests, scrubs, streams, findings, unproven, unknownDisks };
}

function digestLine({ compared, index, digest }: DigestReport): string {
  if (compared.length === 0) return 'digests    none could be compared';
  return `digests    nodes ${compared.join(' ')}, at index ${index}: ${digest}`;
}

function scrubLines({ scrubs, digests }: ClusterReport): string[] {
  if (scrubs === null) return ['disks      not asked: name the HTTP ports with --http'];
  const lines: string[] = [];
  for (const { answer, repaired } of scrubs) {
    if (answer === null || answer.passes === 0) continue;
    const { node, segments, snapshots, age_ms: ageMs, faults } = answer;
    const files = `${counted(segments, 'segment')}, ${counted(snapshots, 'snapshot')}`;
    const what = `${files}, ${formatDuration(ageMs)} ago`;
    for (const file of repaired) lines.push(`repaired   node ${node}: took out ${file}`);
    lines.push(`disks      node ${node}: ${what}, ${counted(faults.length, 'fault')}`);
  }
  const unasked = digests.compared.filter(
    (id) => !scrubs.some(({ answer }) => answer?.node === id),
  );
  if (unasked.length > 0 && scrubs.every(({ answer }) => answer !== null)) {
    lines.push(`disks      not asked: node ${unasked.join(', ')}; give --http of each node`);
  }
  return lines;
}

function streamLines(streams: readonly NodeStream[]): string[] {
  return streams.flatMap(({ nodeId, report }) => {
    if (report === null) return [];
    const { from, to, locks } = report;
    return [
      `events     node ${nodeId}: revisions ${from} to ${to}; ${locks} locks in use compared`,
    ];
  });
}

export function clusterLines(report: ClusterReport): string[] {
  const { digests, streams, findings, scrubs, unknownDisks = [] } = report;
  const unproven = [...report.unproven, ...unknownDisks];
  const lines = [digestLine(digests), ...scrubLines(report), ...streamLines(streams)];
  for (const finding of findings.items) lines.push(...findingLines(finding));
  if (findings.leftOut > 0) lines.push(`and ${findings.leftOut} more`);
  for (const text of unproven) lines.push(`not verified: ${text}`);
  const count = findings.items.length + findings.leftOut;
  if (count > 0) lines.push(counted(count, 'fault'));
  else if (unproven.length === 0 && (scrubs?.length ?? 0) >= Math.max(1, digests.compared.length)) {
    lines.push('no fault');
  } else lines.push('no fault in what could be verified');
  return lines;
}

export function clusterJson(report: ClusterReport): Record<string, unknown> {
  const { digests, scrubs, streams, findings, unproven } = report;
  const { compared, alone, silent, index, digest } = digests;
  return {
    sound: findings.items.length === 0 && unproven.length === 0,
    digests: { compared, not_compared: alone, unreachable: silent, index, digest },
    scrubs: scrubs?.map(({ answer, ...rest }) => ({ ...rest, ...answer })) ?? null,
    streams: streams.map(({ nodeId, report: found, reason }) => ({
      node: nodeId,
      from: found?.from ?? null,
      to: found?.to ?? null,
      events: found?.events ?? 0,
      locks: found?.locks ?? 0,
      reason,
    })),
    findings: findings.items,
    findings_left_out: findings.leftOut,
    unproven,
  };
}
