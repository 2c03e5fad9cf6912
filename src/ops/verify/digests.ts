/**
 * Compares the state digests of running nodes. Digests are comparable only at the same log index,
 * so it samples until every node shares an index with another.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { NodeStatus } from '../cluster/node-status.js';
import { Check, type Findings } from './finding.js';

const POLL_MS = 40;
/** The most samples kept per node, which is more than the longest timeout produces. */
const SAMPLES_MAX = 4_096;
const DIGEST_SHOWN = 12;
/** A node that misses this many consecutive polls is no longer waited for. */
const MISSES_MAX = 3;

/** Reads a node's status. Rejects if the node does not answer. */
export type StatusReader = (nodeId: number) => Promise<NodeStatus>;

export interface DigestReport {
  /** Nodes that were compared with another, ascending. */
  readonly compared: readonly number[];
  /** Nodes that answered but never shared an index with another node. */
  readonly alone: readonly number[];
  readonly silent: readonly number[];
  /** The highest index at which two nodes agreed, and their digest; 0 and '' if there is none. */
  readonly index: number;
  readonly digest: string;
}

class Samples {
  private readonly byIndex = new Map<number, Map<number, string>>();
  private readonly indexes = new Map<number, number[]>();
  readonly compared = new Set<number>();
  index = 0;
  digest = '';
  private readonly reportedPairs = new Set<string>();

  constructor(private readonly findings: Findings) {}

  add({ nodeId, appliedIndex, digest }: NodeStatus): void {
    const there = this.byIndex.get(appliedIndex) ?? new Map<number, string>();
    this.byIndex.set(appliedIndex, there);
    for (const [other, found] of there) {
      if (other !== nodeId) this.compare(appliedIndex, [other, found], [nodeId, digest]);
    }
    there.set(nodeId, digest);
    const indexes = this.indexes.get(nodeId) ?? [];
    this.indexes.set(nodeId, indexes);
    indexes.push(appliedIndex);
    if (indexes.length > SAMPLES_MAX) this.byIndex.get(indexes.shift()!)?.delete(nodeId);
  }

  private compare(
    index: number,
    [left, leftDigest]: readonly [number, string],
    [right, rightDigest]: readonly [number, string],
  ): void {
    this.compared.add(left).add(right);
    if (leftDigest === rightDigest) {
      if (index < this.index) return;
      this.index = index;
      this.digest = leftDigest;
      return;
    }
    const pair = [left, right].sort((a, b) => a - b).join(' and ');
    if (this.reportedPairs.has(pair)) return;
    this.reportedPairs.add(pair);
    const [here, there] = [leftDigest.slice(0, DIGEST_SHOWN), rightDigest.slice(0, DIGEST_SHOWN)];
    const found = `at index ${index} node ${left} has ${here}, node ${right} has ${there}`;
    this.findings.add(Check.Digests, `nodes ${pair}`, found);
  }
}

/** Polls until every node has been compared with another, only one answers, or time is up. */
export async function compareDigests(
  nodeIds: readonly number[],
  read: StatusReader,
  timeoutMs: number,
  findings: Findings,
): Promise<DigestReport> {
  const samples = new Samples(findings);
  const answered = new Set<number>();
  const misses = new Map<number, number>();
  const untilMs = performance.now() + timeoutMs;
  for (;;) {
    const answers = await Promise.allSettled(nodeIds.map(read));
    for (const [at, answer] of answers.entries()) {
      const nodeId = nodeIds[at]!;
      misses.set(nodeId, answer.status === 'rejected' ? (misses.get(nodeId) ?? 0) + 1 : 0);
      if (answer.status === 'rejected') continue;
      answered.add(nodeId);
      samples.add(answer.value);
    }
    const awaited = nodeIds.filter((nodeId) => misses.get(nodeId)! < MISSES_MAX);
    const isAlone = awaited.length === 1 && answered.has(awaited[0]!);
    const isThrough = isAlone || awaited.every((nodeId) => samples.compared.has(nodeId));
    if (isThrough || performance.now() >= untilMs) break;
    await delay(POLL_MS);
  }
  return {
    compared: nodeIds.filter((nodeId) => samples.compared.has(nodeId)),
    alone: nodeIds.filter((nodeId) => answered.has(nodeId) && !samples.compared.has(nodeId)),
    silent: nodeIds.filter((nodeId) => !answered.has(nodeId)),
    index: samples.index,
    digest: samples.digest,
  };
}
