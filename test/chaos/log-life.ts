/**
 * `npm run chaos -- --log-life`: constant snapshots, transfers, and replacement of every node.
 * Reads a disk before it is wiped, and checks that the run exercised all of these.
 */
import { rmSync } from 'node:fs';
import type { Json } from '../../src/views/event-json.js';
import type { Cluster } from '../cluster/harness/cluster.js';
import { joiningWords } from '../cluster/harness/member-cli.js';
import { Hopeless, waitFor } from '../cluster/harness/wait-for.js';
import { Verdict } from '../sim/checkers/verdict.js';
import { pause } from './asker.js';
import { failureOf } from './command.js';
import { readStream, type ToldStream } from './delivered-stream.js';
import { DiskTimeline } from './disk-timeline.js';
import { GatheredStream, isPassing } from './gathered-stream.js';

/** So few that a node which is away for a second or two finds its next entry in no log. */
export const LOG_LIFE_WORDS = ['--snapshot-entries', '150', '--log-tail-entries', '10'];
/** A run of this length must have replaced every node, and brought one back by a snapshot. */
const COMPLETE_MS_MIN = 300_000;
/** Replacements are spread over this share of a run: the last new node is under fire too. */
const REPLACING_SHARE = 0.7;
const PATIENCE_MS = 60_000;
const TRANSFER_MS = 5_000;
/** Faults that overlap with a replacement may interrupt it several times. */
const REPLACE_ATTEMPTS_MAX = 10;
const LOOK_MS = 200;

/** What a run has done to logs and members. */
export interface Lived {
  readonly runMs: number;
  readonly nodeIds: readonly number[];
  readonly replacedIds: readonly number[];
  readonly timelines: readonly DiskTimeline[];
  /** The whole audit stream. */
  readonly rows: readonly Json[];
}

export class LogLife {
  readonly gathered = new GatheredStream();
  /** What each disk told just before it was wiped. */
  readonly wipedStreams: ToldStream[] = [];
  private readonly wipedTimelines: DiskTimeline[] = [];
  /** Where the output of a node's second disk begins. */
  private readonly outputOffsets = new Map<number, number>();
  private readonly replacedIds: number[] = [];
  private readonly transfers = { asked: 0, done: 0 };
  private isGivenUp = false;
  private readonly startedMs = performance.now();

  constructor(
    private readonly cluster: Cluster,
    private readonly runMs: number,
    private readonly say: (line: string) => void,
  ) {
    for (const nodeId of cluster.nodeIds) this.gathered.follow(nodeId, cluster.endpoint(nodeId));
  }

  /** The nodes of which one is to be replaced now; none before its time. */
  get dueIds(): number[] {
    const { nodeIds } = this.cluster;
    const dueMs = (this.runMs * REPLACING_SHARE * (this.replacedIds.length + 1)) / nodeIds.length;
    if (performance.now() - this.startedMs < dueMs) return [];
    return nodeIds.filter((nodeId) => !this.replacedIds.includes(nodeId));
  }

  /** Waits until every node has applied what a leader has now. `revive` starts who ends late. */
  async caughtUp(revive: () => Promise<void>): Promise<void> {
    const { cluster } = this;
    const { appliedIndex } = await waitFor('a leader to tell its index', async () => {
      return cluster.status(await cluster.leader(PATIENCE_MS));
    });
    const haveAll = async (): Promise<boolean> => {
      await revive();
      const statuses = await Promise.all(cluster.nodeIds.map((nodeId) => cluster.status(nodeId)));
      return statuses.every((status) => status.appliedIndex >= appliedIndex);
    };
    await waitFor(`all nodes to apply entry ${appliedIndex}`, haveAll, PATIENCE_MS);
  }

  /** Waits until the leader's log begins behind all that it has now: who is away must install. */
  async outrun(): Promise<void> {
    const { cluster } = this;
    let fromIndex: number | undefined;
    const isCut = async (): Promise<boolean> => {
      await pause(LOOK_MS);
      const { appliedIndex, counters } = await cluster.status(await cluster.leader());
      fromIndex ??= appliedIndex;
      return (counters['log_base_index'] ?? 0) > fromIndex;
    };
    await waitFor("the leader's log to be cut", isCut, PATIENCE_MS);
  }

  /** The stream of a node from its own disk, with how far back it has to go. */
  async read(nodeId: number): Promise<ToldStream> {
    const once = (): Promise<ToldStream> =>
      readStream(nodeId, this.cluster.endpoint(nodeId)).catch((error: unknown) => {
        throw isPassing(error) ? error : new Hopeless(`read node ${nodeId}`, { cause: error });
      });
    const stream = await waitFor(`the audit stream of node ${nodeId}`, once, PATIENCE_MS);
    this.gathered.take(nodeId, stream.rows);
    return { ...stream, baseIndex: this.timelineOf(nodeId).historyBaseIndex };
  }

  /** Keeps what a running node tells, whose disk is about to be wiped. */
  async readLast(nodeId: number): Promise<void> {
    const { revision } = await waitFor(`node ${nodeId}`, () => this.cluster.status(nodeId));
    this.wipedStreams.push({ ...(await this.read(nodeId)), wipedRevision: revision });
  }

  /** Wipes the disk of a dead node and brings it back as the runbook says. */
  async replace(nodeId: number): Promise<void> {
    const { cluster } = this;
    this.wipedTimelines.push(this.timelineOf(nodeId));
    this.outputOffsets.set(nodeId, cluster.output(nodeId).length);
    rmSync(cluster.dataDirectory(nodeId), { recursive: true });
    // The node names its disk only when a member answers, and another fault may have killed all.
    const joining = joiningWords(await cluster.join(nodeId, REPLACE_ATTEMPTS_MAX * PATIENCE_MS));
    const more = ['--reason', 'chaos', '--catch-up', `${PATIENCE_MS}ms`];
    const words = ['member', 'replace', String(nodeId), ...joining, ...more];
    // Run again it goes on where it was, or changes nothing.
    await this.tryCommand(words, PATIENCE_MS);
    for (let attempt = 2; !(await this.tryCommand(words, PATIENCE_MS)); attempt += 1) {
      const isLast = attempt === REPLACE_ATTEMPTS_MAX || this.isGivenUp;
      if (isLast) throw new Error(`node ${nodeId} cannot be replaced`);
      await pause(TRANSFER_MS);
    }
    this.replacedIds.push(nodeId);
  }

  /** The run has broken off, so a replacement that fails is not tried again. */
  giveUp(): void {
    this.isGivenUp = true;
  }

  /** Asks that another node leads. One that the last fault has left behind may not take over. */
  async transfer(nodeId: number): Promise<void> {
    const { cluster, transfers } = this;
    const isLeader = (await cluster.leader(PATIENCE_MS)) === nodeId;
    const target = isLeader ? 1 + (nodeId % cluster.nodeIds.length) : nodeId;
    transfers.asked += 1;
    if (await this.tryCommand(['transfer', String(target)], TRANSFER_MS)) transfers.done += 1;
  }

  /** Says what happened, and judges it. */
  judge(): Verdict[] {
    const { runMs, replacedIds, transfers, gathered, say } = this;
    const { nodeIds } = this.cluster;
    const timelines = [...this.wipedTimelines, ...nodeIds.map((nodeId) => this.timelineOf(nodeId))];
    const sum = (name: 'made' | 'installed' | 'returns' | 'discarded'): number =>
      timelines.reduce((total, timeline) => total + timeline[name], 0);
    const installed = `${sum('installed')} installed (${sum('returns')} by nodes that fell behind)`;
    say(`snapshots: ${sum('made')} made, ${installed}, ${sum('discarded')} discarded`);
    say(`nodes replaced: ${replacedIds.length} of ${nodeIds.length} (${replacedIds.join(', ')})`);
    say(`leadership transfers: ${transfers.done} of ${transfers.asked}`);
    if (runMs < COMPLETE_MS_MIN) say('SKIPPED: a run so short need not install or replace');
    const lived = { runMs, nodeIds, replacedIds, timelines, rows: gathered.rows };
    return [gathered.verdict, checkLived(lived)];
  }

  private timelineOf(nodeId: number): DiskTimeline {
    const offset = this.outputOffsets.get(nodeId);
    return new DiskTimeline(this.cluster.output(nodeId).slice(offset), offset !== undefined);
  }

  /** Runs `holdfast`. False, and says why, when it ends with another status than 0. */
  private async tryCommand(words: readonly string[], timeoutMs: number): Promise<boolean> {
    const where = ['--timeout', `${timeoutMs}ms`, '--endpoints', this.cluster.endpointList];
    const failure = await failureOf([...words, ...where]);
    if (failure !== null) this.say(`    ${failure}`);
    return failure === null;
  }
}

/** No snapshot went wrong, members changed as they were asked to, and a long run showed it all. */
export function checkLived({ runMs, nodeIds, replacedIds, timelines, rows }: Lived): Verdict {
  const verdict = new Verdict('log life');
  for (const { problems } of timelines) {
    verdict.demand(problems.length === 0, () => problems.join('\n'));
  }
  const changes = rows.filter(({ type }) => type === 'members');
  const told = changes.map(({ cause, place }) => `${cause} ${place}`).join(', ');
  const asked = replacedIds.map((id) => `removed ${id}, added ${id}, promoted ${id}`).join(', ');
  verdict.demand(told === asked, () => `members were ${told}; asked for: ${asked}`);
  if (runMs < COMPLETE_MS_MIN) return verdict;
  const hasReturned = timelines.some(({ returns }) => returns > 0);
  verdict.demand(hasReturned, () => 'no node that fell behind installed a snapshot');
  for (const nodeId of nodeIds) {
    verdict.demand(replacedIds.includes(nodeId), () => `node ${nodeId} was not replaced`);
  }
  return verdict;
}
