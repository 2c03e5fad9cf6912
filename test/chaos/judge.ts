/**
 * Holdfast's own judgement of a chaos run: the nodes' digests and audit streams must agree, and
 * the simulator's checkers must accept the history, the streams and the watcher's events.
 */
import type { Json } from '../../src/views/event-json.js';
import type { Cluster } from '../cluster/harness/cluster.js';
import { checkTokens } from '../sim/checkers/exclusion.js';
import { checkPlaces } from '../sim/checkers/fifo.js';
import { checkIdempotency } from '../sim/checkers/idempotency.js';
import { checkBeliefs } from '../sim/checkers/lease-bounds.js';
import { checkLinearizability } from '../sim/checkers/linearizability.js';
import { forcedEnds } from '../sim/checkers/operators.js';
import type { Verdict } from '../sim/checkers/verdict.js';
import { finalAnswer, History, type Operation } from '../sim/history.js';
import { type ChaosWatcher, checkWatched } from './chaos-watcher.js';
import {
  checkEvents,
  checkNodes,
  readStream,
  seenEvent,
  type ToldStream,
  wholeOf,
} from './delivered-stream.js';
import { GatheredStream } from './gathered-stream.js';
import { mayBeShared } from './lock-names.js';
import type { LogLife } from './log-life.js';
import { RETENTION_MS, type Site } from './site.js';

const SETTLE_MS = 60_000;

export interface Remains {
  readonly site: Site;
  readonly history: History;
  /** Null with shards. */
  readonly watcher: ChaosWatcher | null;
  readonly logLife: LogLife | null;
  readonly say: (line: string) => void;
}

function partOf(history: History, isWanted: (operation: Operation) => boolean): History {
  const part = new History();
  for (const each of history.operations) if (isWanted(each)) part.operations.push(each);
  for (const each of history.beliefs) if (!mayBeShared(each.lock)) part.beliefs.push(each);
  return part;
}

/** Waits until all nodes have the same digest. Resolves with their revision. */
async function settle(cluster: Cluster): Promise<number> {
  const statuses = await cluster.settled(SETTLE_MS);
  if (statuses.length < cluster.nodeIds.length) throw new Error('a node has not shown its digest');
  return statuses[0]?.revision ?? 0;
}

function describeStream({ nodeId, rows, wipedRevision }: ToldStream): string {
  const [first, last] = [rows[0]?.['revision'], rows.at(-1)?.['revision']];
  const when = wipedRevision === undefined ? '' : ' before it was wiped';
  const range = rows.length === 0 ? 'empty' : `revisions ${first} to ${last}`;
  return `audit stream of node ${nodeId}${when}: ${range}`;
}

/** These checkers know only exclusive locks. `holdfast verify` and Porcupine judge shared ones. */
function judgeExclusive(rows: readonly Json[], history: History): Verdict[] {
  const exclusive = partOf(history, ({ lock }) => !mayBeShared(lock));
  return [
    ...checkEvents(rows, history, exclusive),
    checkBeliefs(exclusive, forcedEnds(rows.map(seenEvent))),
    checkLinearizability(exclusive),
  ];
}

async function judgeCluster(remains: Remains, watcher: ChaosWatcher): Promise<Verdict[]> {
  const { site, history, logLife, say } = remains;
  const cluster = site.clusters[0]!;
  const revision = await settle(cluster);
  await watcher.end(revision);
  const streams: ToldStream[] = [...(logLife?.wipedStreams ?? [])];
  for (const nodeId of cluster.nodeIds) {
    streams.push(await (logLife?.read(nodeId) ?? readStream(nodeId, cluster.endpoint(nodeId))));
  }
  for (const stream of streams) say(describeStream(stream));
  const cuts = watcher.told.filter((item) => item === 'cut').length;
  say(`watcher: ${watcher.told.length} items, ${watcher.resumed} resumptions, ${cuts} cuts`);
  const rows = logLife?.gathered.rows ?? wholeOf(streams);
  const mayBeginLate = site.devices[0]?.smallDisk?.nodeId ?? null;
  return [
    ...(logLife?.judge() ?? []),
    checkNodes(streams, { revision, mayBeginLate }, rows),
    checkWatched(watcher.told, rows, revision),
    checkTokens(history),
    ...judgeExclusive(rows, history),
  ];
}

/** Names move, so a shard's streams are only compared, and judged by `holdfast verify`. */
async function judgeShard({ site, history, say }: Remains, shard: number): Promise<Verdict[]> {
  const cluster = site.clusters[shard]!;
  await settle(cluster);
  const gathered = new GatheredStream();
  for (const nodeId of cluster.nodeIds) {
    const stream = await readStream(nodeId, cluster.endpoint(nodeId), cluster.credentials);
    say(`shard ${shard}: ${describeStream(stream)}`);
    gathered.take(nodeId, stream.rows);
    const { findings } = stream;
    gathered.verdict.demand(findings.length === 0, () => `node ${nodeId}: ${findings.join('; ')}`);
  }
  const own = partOf(history, (operation) => finalAnswer(operation)?.shard === shard);
  return [gathered.verdict, checkTokens(own)];
}

/** Resolves with what was violated. Call it when all faults are reverted and all calls answered. */
export async function judge(remains: Remains): Promise<string[]> {
  const { site, history, watcher, say } = remains;
  const verdicts = [checkPlaces(history, RETENTION_MS), checkIdempotency(history, RETENTION_MS)];
  for (const shard of site.clusters.keys()) {
    verdicts.push(
      ...(await (watcher ? judgeCluster(remains, watcher) : judgeShard(remains, shard))),
    );
  }
  say(`looked at: ${verdicts.map(({ checker, seen }) => `${checker} ${seen}`).join(', ')}`);
  return verdicts.flatMap(({ checker, seen, problems }) => {
    return seen === 0 ? [`${checker} had nothing to look at`] : problems;
  });
}
