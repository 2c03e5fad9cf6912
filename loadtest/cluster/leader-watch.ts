/**
 * Notices that a round has lost its leader, and saves the evidence before the nodes and their
 * scratch directory are removed.
 */
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { messageOf } from '../../src/collections/error-message.js';
import type { Cluster } from '../../test/cluster/harness/cluster.js';
import { projectFile, projectRoot } from '../../test/repo/paths.js';
import type { Probe } from '../meters/probe.js';
import { say } from '../meters/window.js';
import {
  causeOf,
  describeLoss,
  isDeposed,
  type LeaderLoss,
  LeaderLost,
  type Standing,
} from './leader-loss.js';

const LOSSES_DIRECTORY = 'dist-test/bench/lost-leaders';

export interface WatchedNodes {
  /** Null if somebody else runs the nodes, and has their logs. */
  readonly cluster: Pick<Cluster, 'nodeIds' | 'runningIds' | 'output'> | null;
  /** Of the nodes that answer. */
  statuses(): Promise<readonly Standing[]>;
}

export class LeaderWatch {
  probe: Pick<Probe, 'read'> | null = null;
  /** Set by a profile that ends leaders itself, or has saved their losses. */
  expectsElections = false;
  private lose: (loss: [leader: Standing, sign: string]) => void = () => undefined;
  private readonly lost = new Promise<[leader: Standing, sign: string]>((resolve) => {
    this.lose = resolve;
  });

  constructor(
    private readonly nodes: WatchedNodes,
    private readonly directory = projectFile(LOSSES_DIRECTORY),
  ) {}

  /** A load that cannot go on reports what it has seen of `leader`. The first report counts. */
  onLost(leader: Standing, sign: string): void {
    this.lose([leader, sign]);
  }

  /**
   * The result of `work`. Rejects with LeaderLost once a load reports a loss, or if `work` fails
   * after a change of the leader. If it outlasts such a change, as the clients and HTTP callers do,
   * the evidence is saved too.
   */
  async whileLed<T>(work: () => Promise<T>): Promise<T> {
    const statuses = await this.nodes.statuses();
    const first = statuses.toSorted((a, b) => b.term - a.term).find(isLeading);
    const ended = Promise.allSettled([work()]).then(([end]) => end);
    const end = await Promise.race([this.lost, ended]);
    if (Array.isArray(end)) throw new LeaderLost(await this.save(...end));
    if (end.status === 'fulfilled') {
      const loss = await this.saveIfLost(first, 'the load went on without it');
      if (loss !== null) say(describeLoss(loss));
      return end.value;
    }
    // In a round with several clusters, another one's watch has explained this already.
    if (end.reason instanceof LeaderLost) throw end.reason;
    const loss = await this.saveIfLost(first, messageOf(end.reason));
    throw loss === null ? end.reason : new LeaderLost(loss);
  }

  /** Finds out why `leader` was lost, and writes the evidence to a new directory. */
  async save(leader: Standing, sign: string): Promise<LeaderLoss> {
    const { nodes } = this;
    const at = new Date().toISOString();
    // A stall after the loss must not count as its cause, so the probe does not wait for the nodes.
    const [probe, statuses] = await Promise.all([this.probe?.read(), nodes.statuses()]);
    mkdirSync(this.directory, { recursive: true });
    const directory = mkdtempSync(path.join(this.directory, `${at.replaceAll(':', '')}-`));
    const loss: LeaderLoss = {
      cause: causeOf(leader, statuses, this.hasEnded(leader), sign),
      node_id: leader.nodeId,
      sign,
      at,
      probe,
      directory: path.relative(projectRoot, directory),
    };
    const write = (name: string, text: string): void =>
      writeFileSync(path.join(directory, name), text);
    const record = { ...loss, before: standingOf(leader), after: statuses.map(standingOf) };
    write('loss.json', `${JSON.stringify(record, null, 2)}\n`);
    for (const nodeId of nodes.cluster?.nodeIds ?? []) {
      write(`node-${nodeId}.log`, nodes.cluster?.output(nodeId) ?? '');
    }
    return loss;
  }

  private async saveIfLost(leader: Standing | undefined, sign: string): Promise<LeaderLoss | null> {
    if (leader === undefined || this.expectsElections) return null;
    const isLost = isDeposed(leader, await this.nodes.statuses()) || this.hasEnded(leader);
    return isLost ? this.save(leader, sign) : null;
  }

  private hasEnded({ nodeId }: Standing): boolean {
    return this.nodes.cluster?.runningIds.includes(nodeId) === false;
  }
}

function isLeading({ role }: Standing): boolean {
  return role === 'leader';
}

function standingOf({ nodeId, role, term, counters }: Standing): object {
  return { node_id: nodeId, role, term, counters };
}
