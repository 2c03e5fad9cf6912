/**
 * Checks every node's audit stream after a run: the nodes agree, the rules of `holdfast verify` and
 * the simulator's checkers hold (I1, I2, I4, I7, I8, I9, I10), and no request took effect twice.
 */

import type { CommandCredentials } from '../../src/ops/cluster/credentials.js';
import { Findings } from '../../src/ops/verify/finding.js';
import {
  checkStream,
  type LockPage,
  RemoteStreamNode,
  type StreamNode,
  type StreamPage,
} from '../../src/ops/verify/stream-check.js';
import { codeName, OutcomeCode } from '../../src/schema/errors.js';
import { EventKind, LeaseEnd, leaseEndName, MembersAction } from '../../src/schema/events.js';
import type { Json } from '../../src/views/event-json.js';
import { endpointOf } from '../cluster/acceptance/raw-connection.js';
import { checkDurability } from '../sim/checkers/durability.js';
import { checkEventStream } from '../sim/checkers/event-stream.js';
import { checkExclusion } from '../sim/checkers/exclusion.js';
import { checkQueues } from '../sim/checkers/fifo.js';
import { checkDeadlines } from '../sim/checkers/lease-bounds.js';
import { Verdict } from '../sim/checkers/verdict.js';
import type { History } from '../sim/history.js';
import type { SeenEvent } from '../sim/ledger.js';
import { mayBeShared } from './lock-names.js';

const TIMEOUT_MS = 20_000;

/** What one node tells. */
export interface ToldStream {
  readonly nodeId: number;
  /** Consecutive in what is kept; the first may be of a late revision. */
  readonly rows: readonly Json[];
  /** What `holdfast verify` finds in it. */
  readonly findings: readonly string[];
  /** Events of entries up to this one may be missing: the node went on from a snapshot there. */
  readonly baseIndex?: number;
  /** Of a disk that was wiped before the end: the revision that it had when it was read. */
  readonly wipedRevision?: number;
}

/** Asks a node, and keeps every event that it tells. */
class KeepingNode implements StreamNode {
  readonly rows: Json[] = [];

  constructor(private readonly node: RemoteStreamNode) {}

  async page(from: number | null, waitMs: number): Promise<StreamPage> {
    const page = await this.node.page(from, waitMs);
    if (from !== null) this.rows.push(...page.events);
    return page;
  }

  list(cursor: string | null): Promise<LockPage> {
    return this.node.list(cursor);
  }

  get(name: string): ReturnType<StreamNode['get']> {
    return this.node.get(name);
  }
}

/** Reads the stream of the node at `endpoint`, and lets `holdfast verify` judge it. */
export async function readStream(
  nodeId: number,
  endpoint: string,
  credentials?: CommandCredentials,
): Promise<ToldStream> {
  const remote = new RemoteStreamNode(endpointOf(endpoint), TIMEOUT_MS, undefined, credentials);
  try {
    const node = new KeepingNode(remote);
    const findings = new Findings();
    await checkStream(node, findings);
    const words = findings.items.map(({ check, where, found }) => `${check}: ${where}: ${found}`);
    return { nodeId, rows: node.rows, findings: words };
  } finally {
    remote.close();
  }
}

function revisionOf(row: Json | undefined): number {
  return Number(row?.['revision'] ?? 0);
}

/** The lowest revision from which a read begins with this row; 0 for no row. */
export function startOf(row: Json | undefined): number {
  const previous = row?.['previous_revision'];
  return typeof previous === 'number' ? previous + 1 : revisionOf(row);
}

/** The rows of a node that has them from revision 1 on; none when no node has. */
export function wholeOf(streams: readonly ToldStream[]): readonly Json[] {
  return streams.find(({ rows }) => startOf(rows[0]) === 1)?.rows ?? [];
}

/**
 * One stream, told by all: the parts that two nodes both have are the same, byte by byte.
 * `revision` is the one that all had at the end; `mayBeginLate` the node whose history gives way to
 * a full disk, or null. `whole`: the stream from revision 1 on, where no one node keeps it.
 */
export function checkNodes(
  streams: readonly ToldStream[],
  { revision, mayBeginLate }: { readonly revision: number; readonly mayBeginLate: number | null },
  whole = wholeOf(streams),
): Verdict {
  const verdict = new Verdict('streams of the nodes');
  verdict.demand(startOf(whole[0]) === 1, () => 'no node has the stream from revision 1 on');
  const byRevision = new Map(whole.map((row) => [revisionOf(row), row]));
  const known = revisionOf(whole.at(-1));
  verdict.demand(known >= revision, () => `the stream ends with ${known}, of ${revision}`);
  for (const { nodeId, rows, findings, baseIndex = 0, wipedRevision } of streams) {
    const from = 1 + revisionOf(whole.findLast((row) => Number(row['log_index']) <= baseIndex));
    const until = wipedRevision ?? revision;
    const [first, last] = [startOf(rows[0]), revisionOf(rows.at(-1))];
    for (const found of findings) verdict.demand(false, () => `node ${nodeId}: ${found}`);
    const isLate = nodeId === mayBeginLate;
    if ((isLate || from > until) && rows.length === 0) continue;
    const isFull = (first >= 1 && first <= from) || isLate;
    verdict.demand(isFull, () => `node ${nodeId} begins with revision ${first}, not ${from}`);
    verdict.demand(last >= until, () => `node ${nodeId} ends with ${last}, of ${until}`);
    for (const row of rows) {
      const other = byRevision.get(revisionOf(row));
      if (other === undefined) continue; // read after the other node
      const isSame = JSON.stringify(row) === JSON.stringify(other);
      verdict.demand(isSame, () => {
        return `node ${nodeId} tells ${JSON.stringify(row)}, another ${JSON.stringify(other)}`;
      });
    }
  }
  return verdict;
}

const KINDS = new Map(
  Object.entries(EventKind).map(([name, kind]) => [name.toLowerCase(), kind as number]),
);
const ENDS = new Map(Object.values(LeaseEnd).map((end) => [leaseEndName(end), end as number]));
const CODES = new Map(Object.values(OutcomeCode).map((code) => [codeName(code), code as number]));
const ACTIONS = new Map(
  Object.entries(MembersAction).map(([name, action]) => [name.toLowerCase(), action as number]),
);
const CAUSES = new Map<number, ReadonlyMap<string, number>>([
  [EventKind.Ended, ENDS],
  [EventKind.ShareEnded, ENDS],
  [EventKind.Expelled, ENDS],
  [EventKind.Members, ACTIONS],
]);

/** An event as the simulator's checkers take it. */
export function seenEvent(row: Json): SeenEvent {
  const kind = KINDS.get(String(row['type']).replaceAll('_', '')) ?? -1;
  const words = CAUSES.get(kind) ?? CODES;
  const cause = row['cause'] === null ? 0 : (words.get(String(row['cause'])) ?? -1);
  return {
    kind,
    revision: revisionOf(row),
    token: Number(row['fencing_token']),
    place: Number(row['place']),
    cause,
    lock: String(row['name']),
    stampMs: Number(row['cluster_time']),
  };
}

/** The name of the request that caused it, as histories have it; '' where time did. */
function requestOf(row: Json): string {
  const { sequence, session_id: session, request_id: request } = row;
  if (typeof sequence === 'number') return `${session}/${sequence}`;
  return typeof request === 'string' ? request : '';
}

/** What a request brings about once, whoever else is granted by it. */
const OWN: ReadonlySet<unknown> = new Set(['granted', 'queued', 'refused']);

/** I6: every event was asked for by somebody, and nobody got two for one request id. */
function checkOnce(rows: readonly Json[], history: History): Verdict {
  const verdict = new Verdict('once');
  const asked = new Map(history.operations.map((operation) => [operation.id, operation]));
  const seen = new Set<string>();
  for (const row of rows) {
    const id = requestOf(row);
    const { type, name, place, command, revision, cause } = row;
    if (cause === 'forced') {
      const isMeant = command === 'force_release' && asked.get(id)?.lock === name;
      verdict.demand(isMeant, () => `${name} was forced at ${revision} by ${command} ${id}`);
    }
    if (id === '') continue;
    const operation = asked.get(id);
    verdict.demand(operation !== undefined, () => `nobody asked ${id}, at ${revision}`);
    const isOwn = OWN.has(type) && (type !== 'granted' || place === 0);
    const isEnd = type === 'ended' && (cause === 'released' || cause === 'forced');
    if (!isOwn && !isEnd) continue;
    const key = `${type} ${id}`;
    verdict.demand(!seen.has(key), () => `${id} has ${type} twice, again at ${revision}`);
    verdict.demand(operation?.lock === name, () => `${id} has ${type} ${name} at ${revision}`);
    seen.add(key);
  }
  return verdict;
}

/**
 * The committed events against each other, and against what clients were told. `exclusive` is the
 * part of the history on names that nobody takes in shared mode.
 */
export function checkEvents(
  rows: readonly Json[],
  history: History,
  exclusive = history,
): Verdict[] {
  const events = rows.map(seenEvent);
  const exclusiveEvents = events.filter(({ lock }) => !mayBeShared(lock));
  return [
    checkEventStream(events),
    checkExclusion(exclusiveEvents),
    checkQueues(exclusiveEvents),
    checkDurability(events, exclusive),
    checkDeadlines(events, history),
    checkOnce(rows, history),
  ];
}
