/**
 * Judges the nodes of other shards as a load balancer would, by their /readyz. A node is probed
 * only while requests for its shard arrive or are in progress.
 */
import http from 'node:http';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import { parseJson } from '../http/requests/json-body.js';
import {
  HOP_IDLE_MS,
  PROBE_FAILURES,
  PROBE_GAP_MS,
  PROBE_HURRIED_GAP_MS,
  PROBE_LATE_MS,
  PROBE_MS,
  PROBE_OVERTAKEN_MS,
} from '../limits.js';

/** An unready node still answers what it was asked. A silent one may never do so. */
export type Verdict = 'ready' | 'unready' | 'silent' | 'unreachable';

export interface Finding {
  readonly verdict: Verdict;
  /** The node's term, and how long ago it was level with the leader. */
  readonly election?: { readonly term: number; readonly ageMs: number };
}

export type Probe = (endpoint: Endpoint) => Promise<Finding>;

/** Another program may listen at the address, and send any amount. */
const BODY_BYTES_MAX = 4_096;

function findingOf(status: number | undefined, body: Buffer): Finding {
  const { term, role, age_ms } = Object(parseJson(body));
  // A leader is always current. Its `age_ms` only says when it last committed.
  const ageMs = role === 'leader' ? 0 : age_ms;
  const hasTerm = typeof term === 'number' && typeof ageMs === 'number';
  return {
    verdict: status === 200 ? 'ready' : 'unready',
    ...(hasTerm && { election: { term, ageMs } }),
  };
}

export function probeWith(agent: http.Agent): Probe {
  return (endpoint) =>
    new Promise((resolve) => {
      const request = http.get({
        ...endpoint,
        path: '/readyz',
        headers: { host: 'localhost' },
        agent,
      });
      const finish = (finding: Finding): void => {
        clearTimeout(timer);
        resolve(finding);
      };
      const timer = setTimeout(() => {
        finish({ verdict: 'silent' });
        request.destroy();
      }, PROBE_MS);
      request.on('error', () => finish({ verdict: 'unreachable' }));
      request.on('response', (response) => {
        response.on('error', () => undefined);
        let body = Buffer.alloc(0);
        response.on('data', (chunk: Buffer) => {
          if (body.length < BODY_BYTES_MAX) body = Buffer.concat([body, chunk]);
        });
        response.on('end', () => finish(findingOf(response.statusCode, body)));
      });
    });
}

export class ProbedNode {
  /** The latest verdict; undefined until the first probe has ended. */
  verdict: Verdict | undefined;
  /** Resolves when there is a verdict. */
  readonly judged: Promise<void>;
  /** Consecutive probes with the latest verdict, without the hurried ones between. */
  private repeats = 0;
  private countedAtMs = 0;
  usedAtMs = 0;
  /** The hops in progress that need this node's verdicts. Each is called after every probe. */
  readonly listeners = new Set<() => void>();
  /** From the latest answer: its term or 0, when it was asked for, and its news of a leader. */
  private answer = { term: 0, askedAtMs: 0, leaderHeardAtMs: 0 };
  /** Since when a probe is open and nothing was answered; infinite if no answer is owed. */
  private unansweredSinceMs = Number.POSITIVE_INFINITY;
  private firstTerm = 0;
  private hurriedUntilMs = 0;
  /** It is undefined while a probe runs. */
  private timer: NodeJS.Timeout | undefined;
  private isStopped = false;

  constructor(
    readonly endpoint: Endpoint,
    private readonly probe: Probe,
    private readonly onIdle: () => void,
  ) {
    this.judged = this.look();
  }

  /** The verdict, once enough probes have agreed that it is no failover or short pause. */
  get lasting(): Verdict | undefined {
    return this.repeats >= PROBE_FAILURES ? this.verdict : undefined;
  }

  /**
   * True if this node owes an answer, while its shard has elected another leader or goes on without
   * it. Only probes that began later count, so a pause of this process raises no alarm.
   */
  isLeftBehind(shard: readonly ProbedNode[]): boolean {
    const { answer: own, unansweredSinceMs: sinceMs } = this;
    if (own.term === 0) return false;
    return shard.some(({ verdict, answer, firstTerm }) => {
      // Ignore a node whose first term was already higher: it may belong to another cluster.
      if (verdict !== 'ready' || answer.term < own.term || firstTerm > own.term) return false;
      if (answer.term > own.term) return answer.askedAtMs >= sinceMs + PROBE_LATE_MS;
      return answer.leaderHeardAtMs >= sinceMs + PROBE_OVERTAKEN_MS;
    });
  }

  /** The answer to a hop shows that the node is not silent, even if a probe's packet was lost. */
  onHopAnswered(): void {
    this.unansweredSinceMs = Math.max(this.unansweredSinceMs, performance.now());
  }

  /** Probes at the shorter gap, for as long as a probe of a silent node takes. */
  hurry(): void {
    const nowMs = performance.now();
    const wasHurried = nowMs < this.hurriedUntilMs;
    this.hurriedUntilMs = nowMs + PROBE_MS;
    if (wasHurried || this.isStopped || this.timer === undefined) return;
    clearTimeout(this.timer);
    void this.look();
  }

  stop(): void {
    this.isStopped = true;
    clearTimeout(this.timer);
  }

  private async look(): Promise<void> {
    const startMs = performance.now();
    this.timer = undefined;
    this.unansweredSinceMs = Math.min(this.unansweredSinceMs, startMs);
    const { verdict, election: { term, ageMs } = { term: 0, ageMs: 0 } } = await this.probe(
      this.endpoint,
    );
    if (verdict !== 'silent') {
      this.unansweredSinceMs = Number.POSITIVE_INFINITY;
      this.firstTerm ||= term;
      this.answer = { term, askedAtMs: startMs, leaderHeardAtMs: startMs - ageMs };
    }
    if (verdict !== this.verdict) this.repeats = 0;
    if (this.repeats === 0 || startMs - this.countedAtMs > PROBE_GAP_MS - PROBE_HURRIED_GAP_MS) {
      this.repeats += 1;
      this.countedAtMs = startMs;
    }
    this.verdict = verdict;
    for (const listener of this.listeners) listener();
    const nowMs = performance.now();
    if (this.listeners.size > 0) this.usedAtMs = nowMs;
    const gapMs = nowMs < this.hurriedUntilMs ? PROBE_HURRIED_GAP_MS : PROBE_GAP_MS;
    if (this.isStopped || nowMs - this.usedAtMs > HOP_IDLE_MS) this.onIdle();
    else this.timer = setTimeout(() => void this.look(), Math.max(0, startMs + gapMs - nowMs));
  }
}

export class Readiness {
  private readonly nodes = new Map<string, ProbedNode>();
  private isClosed = false;

  constructor(private readonly probe: Probe) {}

  /** Starts to probe the nodes that are not being probed yet. */
  use(endpoints: readonly Endpoint[]): ProbedNode[] {
    const nowMs = performance.now();
    return endpoints.map((endpoint) => {
      const key = formatEndpoint(endpoint);
      const node =
        this.nodes.get(key) ?? new ProbedNode(endpoint, this.probe, () => this.nodes.delete(key));
      this.nodes.set(key, node);
      node.usedAtMs = nowMs;
      if (this.isClosed) node.stop();
      return node;
    });
  }

  close(): void {
    this.isClosed = true;
    for (const node of this.nodes.values()) node.stop();
  }
}

/**
 * The first of `nodes` that is ready. It waits for missing verdicts for at most `ms`, and for at
 * most PROBE_LATE_MS once a later node is ready.
 */
export async function firstReady(
  nodes: readonly ProbedNode[],
  ms: number,
): Promise<ProbedNode | undefined> {
  const isReady = (node: ProbedNode): boolean =>
    node.verdict === 'ready' && !node.isLeftBehind(nodes);
  const isNew = ({ verdict }: ProbedNode): boolean => verdict === undefined;
  let untilMs = performance.now() + ms;
  for (;;) {
    const ready = nodes.find(isReady);
    if (ready === nodes.find((node) => isNew(node) || isReady(node))) return ready;
    if (ready) untilMs = Math.min(untilMs, performance.now() + PROBE_LATE_MS);
    const leftMs = untilMs - performance.now();
    if (leftMs <= 0) return ready;
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<boolean>((resolve) => {
      timer = setTimeout(resolve, leftMs, true);
    });
    const isLate = await Promise.race([late, ...nodes.filter(isNew).map(({ judged }) => judged)]);
    clearTimeout(timer);
    if (isLate) return nodes.find(isReady);
  }
}
