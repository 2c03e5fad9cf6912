/** The cluster of a soak: five nodes with TLS, whose bounds are low enough to fill early. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { MIB } from '../../src/collections/units.js';
import type { Teardown } from '../clients/teardown.js';
import { Cluster } from '../cluster/harness/cluster.js';
import { ask } from '../cluster/harness/tls.js';
import { type Leak, leakEnvironment } from './leaks.js';
import { type Subject, type Usage, usageOf } from './usage.js';

const SETTINGS = {
  leaseTtlMsLeast: 100,
  sessionTtlMsLeast: 100,
  resultRetentionMs: 5_000,
  endedLeasesMax: 16_384,
  idleLocksMax: 16_384,
};
const NODE_WORDS = ['--snapshot-entries=1200', '--log-tail-entries=200', '--scrub-pause-s=5'];
/** V8's young generation is such a bound too. Otherwise it would double at a random time. */
const YOUNG_GENERATION = '--min-semi-space-size=16';
/** The history's bound grows with the run, up to its default. */
const HISTORY_MIB_PER_MINUTE = 6;
const HISTORY_MIB_MAX = 512;
/** Descriptors beyond those of a new node: its worker threads, and gateways' links to a leader. */
const DESCRIPTORS_MORE_MAX = 32;
/** The leak of each node, from node 1. */
const LEAKS: readonly Leak[] = ['memory', 'descriptors', 'disk'];
/** Gauges that are 0 when every caller has gone. A leak too small for the peaks shows here. */
const PASSING = [
  'watches',
  'waits',
  'leases',
  'results',
  'http_calls',
  'http_streams',
  'http_websockets',
];

export class SoakCluster {
  /** The file with the callers' current token. */
  readonly tokenFile: string;
  readonly caFile: string;
  readonly ca: string;
  private readonly descriptorsAtStart: number;

  private constructor(
    readonly cluster: Cluster,
    private readonly historyMib: number,
  ) {
    this.tokenFile = path.join(cluster.directory, 'token');
    this.caFile = path.join(cluster.certsDirectory, 'ca.crt');
    this.ca = readFileSync(this.caFile, 'utf8');
    this.descriptorsAtStart = Math.max(...this.subjects.map((node) => usageOf(node).descriptors));
  }

  static async start(end: Teardown, minutes: number, isLeaking: boolean): Promise<SoakCluster> {
    const historyMib = Math.min(HISTORY_MIB_MAX, Math.ceil(minutes * HISTORY_MIB_PER_MINUTE));
    const cluster = await Cluster.start({
      settings: SETTINGS,
      tls: 'required',
      logLevel: 'warn',
      hasSourceMaps: false,
      nodeFlags: [YOUNG_GENERATION],
      nodeArguments: () => [...NODE_WORDS, `--history-mib=${historyMib}`],
      nodeEnvironment: (nodeId) => leakEnvironment(isLeaking ? LEAKS[nodeId - 1] : undefined),
    });
    end.teardown(() => cluster.close());
    return new SoakCluster(cluster, historyMib);
  }

  get token(): string {
    return readFileSync(this.tokenFile, 'utf8');
  }

  /** The nodes. Throws if one has ended. */
  get subjects(): Subject[] {
    return this.cluster.nodeIds.map((nodeId) => {
      const name = `node ${nodeId}`;
      if (!this.cluster.runningIds.includes(nodeId)) {
        throw new Error(`${name} has ended:\n${this.cluster.output(nodeId).slice(-4_000)}`);
      }
      const dataDirectory = this.cluster.dataDirectory(nodeId);
      return { name, pid: this.cluster.pid(nodeId), dataDirectory };
    });
  }

  /** The bounds that have not yet made a node discard anything, a line each. */
  unfilledBounds(): Promise<string[]> {
    return this.judgeNodes((metric) => {
      const isFull = {
        'the history': metric('audit_oldest_revision') > 1,
        'the events for watches': metric('watch_oldest_revision') > 1,
        'the idle names': metric('locks') >= SETTINGS.idleLocksMax,
      };
      const history = `${Math.round(metric('history_bytes') / MIB)} of ${this.historyMib} MiB`;
      return Object.entries(isFull).flatMap(([bound, is]) => {
        return is ? [] : `the bound on ${bound} was not reached in a third (history: ${history})`;
      });
    });
  }

  /** What the nodes still have of their callers, a line each. */
  async leftOver(): Promise<string[]> {
    const descriptors = this.subjects.flatMap((node) => {
      const more = usageOf(node).descriptors - this.descriptorsAtStart;
      return more > DESCRIPTORS_MORE_MAX ? `${node.name}: left with ${more} more descriptors` : [];
    });
    const gauges = await this.judgeNodes((metric) =>
      PASSING.flatMap((name) => (metric(name) > 0 ? `left with ${metric(name)} ${name}` : [])),
    );
    return [...descriptors, ...gauges];
  }

  /** The latest figures of each node's allocator, by the node's name. */
  async allocators(): Promise<Record<string, Partial<Usage>>> {
    const figures: Record<string, Partial<Usage>> = {};
    for (const nodeId of this.cluster.nodeIds) {
      const metric = await this.metricsOf(nodeId);
      const mib = (state: string): number => metric(`allocator_bytes{state="${state}"}`) / MIB;
      figures[`node ${nodeId}`] = { cUsedMib: mib('used'), cTotalMib: mib('used') + mib('free') };
    }
    return figures;
  }

  private async judgeNodes(judge: (metric: (name: string) => number) => string[]) {
    const faults: string[] = [];
    for (const nodeId of this.cluster.nodeIds) {
      const metric = await this.metricsOf(nodeId);
      faults.push(...judge(metric).map((fault) => `node ${nodeId}: ${fault}`));
    }
    return faults;
  }

  private async metricsOf(nodeId: number): Promise<(name: string) => number> {
    const url = `${this.cluster.httpUrl(nodeId)}/metrics`;
    const { body } = await ask(url, { ca: this.ca }, undefined, this.token);
    return (name) => {
      const found = new RegExp(`^holdfast_${name} (\\S+)$`, 'm').exec(body)?.[1];
      if (found === undefined) throw new Error(`node ${nodeId} has no metric ${name}: ${body}`);
      return Number(found);
    };
  }
}
