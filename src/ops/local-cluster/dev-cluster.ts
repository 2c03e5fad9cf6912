/** The running nodes of `holdfast dev`. They are one cluster, or with --shards several. */

import path from 'node:path';
import { majoritySize } from '../../views/tolerance.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import type { CommandCredentials } from '../cluster/credentials.js';
import type { Output } from '../terminal/command.js';
import { DevChildren } from './dev-children.js';
import { type DevPlan, endBootstrap } from './dev-plan.js';
import { waitForLeader, waitForListeners } from './dev-ready.js';
import { type LocalNode, localShardName } from './layout.js';

export interface DevShard {
  readonly directory: string;
  readonly nodes: readonly LocalNode[];
}

export class DevCluster {
  readonly allEnded: Promise<null>;
  private readonly shards: readonly (DevShard & DevPlan & { readonly children: DevChildren })[];

  /** Starts the nodes. `flagsOf` gives further flags of `serve`. */
  constructor(
    plans: readonly (DevShard & DevPlan)[],
    output: Output,
    flagsOf: (nodeId: number) => readonly string[],
  ) {
    this.shards = plans.map((plan, number) => {
      const name = number === 0 ? undefined : localShardName(number);
      const children = new DevChildren(path.join(plan.directory, 'logs'), output, name);
      for (const { nodeId, dataDirectory } of plan.wiped) {
        const text = 'and a wiped node returns only by `holdfast member replace`';
        children.skip(nodeId, `${dataDirectory} is empty, ${text}`);
      }
      children.start(plan.nodes, plan.started, plan.isBootstrapping, flagsOf);
      return { ...plan, children };
    });
    this.allEnded = Promise.all(this.shards.map(({ children }) => children.allEnded)).then(
      () => null,
    );
  }

  get isEnding(): boolean {
    return this.shards.some(({ children }) => children.isEnding);
  }

  get isUp(): boolean {
    return !this.isEnding && this.shards.every(({ children }) => children.runningCount > 0);
  }

  get hasFailed(): boolean {
    return this.shards.some(({ children }) => children.hasFailed);
  }

  isRunning(node: LocalNode): boolean {
    return this.shards.some(
      ({ nodes, children }) => nodes.includes(node) && children.isRunning(node.nodeId),
    );
  }

  /** Resolves with the first shard's leader once all serve, or stops all and resolves with null. */
  async waitUntilServing(credentials: CommandCredentials): Promise<number | null> {
    const leaders: number[] = [];
    for (const { nodes, children, isBootstrapping } of this.shards) {
      const needed = isBootstrapping ? nodes.length : majoritySize(nodes.length);
      const isOver = (): boolean => children.isEnding || children.runningCount < needed;
      const leader = await waitForLeader(nodes, credentials, isOver);
      if (leader === null) {
        this.end(`${children.runningCount} nodes are running, but ${needed} are needed`);
        return null;
      }
      leaders.push(leader);
      await waitForListeners(nodes, (nodeId) => children.isRunning(nodeId));
    }
    if (this.shards.length > 1) await this.setUp('the shards', () => this.join(credentials));
    if (!this.isEnding) for (const { directory } of this.shards) endBootstrap(directory);
    return leaders[0] ?? null;
  }

  /** Resolves with null if the nodes end first. A failure of `work` stops them. */
  async setUp<Result>(what: string, work: () => Promise<Result>): Promise<Result | null> {
    if (this.isEnding) return null;
    try {
      return await Promise.race([work(), this.allEnded]);
    } catch (error) {
      if (this.isEnding) return null;
      this.end(`${what} could not be set up`);
      await this.allEnded;
      throw error;
    }
  }

  private async join(credentials: CommandCredentials): Promise<void> {
    const { joinLocalShards, relocateLocalShards } = await import('./local-shards.js');
    const places = this.shards.map(({ nodes }) => ({
      at: nodes.map(({ client }) => formatEndpoint(client)),
      http: nodes.map(({ http }) => formatEndpoint(http)),
    }));
    const join = this.shards[0]?.isBootstrapping ? joinLocalShards : relocateLocalShards;
    await join(places, 'holdfast dev', credentials);
  }

  private end(reason: string): void {
    for (const { children } of this.shards) children.end(reason);
  }
}
