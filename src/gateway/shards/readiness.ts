/**
 * Judges the nodes of other shards as a load balancer would, by their /readyz. A node is probed
 * only while requests for its shard arrive or are in progress.
 */
import http from 'node:http';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import { HOP_IDLE_MS, PROBE_FAILURES, PROBE_GAP_MS, PROBE_MS } from '../limits.js';

/** An unready node still answers what it was asked. A silent one may never do so. */
export type Verdict = 'ready' | 'unready' | 'silent' | 'unreachable';

export type Probe = (endpoint: Endpoint) => Promise<Verdict>;

export function probeWith(agent: http.Agent): Probe {
  return (endpoint) =>
    new Promise((resolve) => {
      const request = http.get({
        ...endpoint,
        path: '/readyz',
        headers: { host: 'localhost' },
        agent,
      });
      const finish = (verdict: Verdict): void => {
        clearTimeout(timer);
        resolve(verdict);
      };
      const timer = setTimeout(() => {
        finish('silent');
        request.destroy();
      }, PROBE_MS);
      request.on('error', () => finish('unreachable'));
      request.on('response', (response) => {
        response.on('error', () => undefined);
        response
          .resume()
          .on('end', () => finish(response.statusCode === 200 ? 'ready' : 'unready'));
      });
    });
}

export class ProbedNode {
  /** The latest verdict; undefined until the first probe has ended. */
  verdict: Verdict | undefined;
  /** Resolves when there is a verdict. */
  readonly judged: Promise<void>;
  /** The number of consecutive probes with the latest verdict. */
  private repeats = 0;
  usedAtMs = 0;
  /** The hops in progress that need this node's verdicts. Each is called after every probe. */
  readonly listeners = new Set<() => void>();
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

  stop(): void {
    this.isStopped = true;
    clearTimeout(this.timer);
  }

  private async look(): Promise<void> {
    const startMs = performance.now();
    const verdict = await this.probe(this.endpoint);
    this.repeats = verdict === this.verdict ? this.repeats + 1 : 1;
    this.verdict = verdict;
    for (const listener of this.listeners) listener();
    const nowMs = performance.now();
    if (this.listeners.size > 0) this.usedAtMs = nowMs;
    if (this.isStopped || nowMs - this.usedAtMs > HOP_IDLE_MS) this.onIdle();
    else
      this.timer = setTimeout(() => void this.look(), Math.max(0, startMs + PROBE_GAP_MS - nowMs));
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

/** The first of `nodes` that is ready. It waits for missing verdicts, but for at most `ms`. */
export async function firstReady(
  nodes: readonly ProbedNode[],
  ms: number,
): Promise<ProbedNode | undefined> {
  let timer: NodeJS.Timeout | undefined;
  let late: Promise<void> | undefined;
  for (const node of nodes) {
    if (node.verdict === undefined) {
      late ??= new Promise((resolve) => {
        timer = setTimeout(resolve, ms);
      });
      await Promise.race([node.judged, late]);
    }
    if (node.verdict !== 'ready') continue;
    clearTimeout(timer);
    return node;
  }
  clearTimeout(timer);
  return undefined;
}
