/**
 * The final checks of a drill. They compare node states, audit streams, locks and the guard's marks
 * with each other and with what clients observed. Anything unreadable fails its check.
 */

import { ClusterPin } from '../../client/connection/cluster-pin.js';
import type { Client } from '../../client/index.js';
import { messageOf } from '../../collections/error-message.js';
import { AUDIT_ROWS_MAX } from '../../limits.js';
import type { Json } from '../../views/event-json.js';
import type { Endpoint } from '../../wire/client/transport.js';
import { openPages } from '../audit-export/source.js';
import type { ClusterOptions } from '../cluster/cluster-options.js';
import type { CommandCredentials } from '../cluster/credentials.js';
import { withLeader } from '../cluster/leader-call.js';
import { findDisagreement, type NodeStatus, readStatus } from '../cluster/node-status.js';
import type { StreamModel } from '../verify/stream-model.js';
import { type Check, checkOf } from './check.js';
import type { Ledger } from './ledger.js';
import type { Resource } from './resource.js';
import { checkStream } from './stream-rules.js';
import { until } from './until.js';

/** The inputs of the final checks. */
export interface Evidence {
  /** Client address of every node. */
  readonly endpoints: readonly Endpoint[];
  readonly credentials?: CommandCredentials | undefined;
  readonly client: Client;
  readonly ledger: Ledger;
  readonly resource: Resource;
  /** The drill's main lock, and the prefix of all its locks. */
  readonly lock: string;
  readonly prefix: string;
  /** The first revision that can belong to the drill. */
  readonly from: number;
  /** True if nothing else uses the cluster. Then the whole stream and every node are checked. */
  readonly isOwn: boolean;
  /** The timeout for the nodes to agree, and for reading a stream. */
  readonly patienceMs: number;
  /** For tests: removes one event from the stream before it is checked. */
  readonly hidesEvent: boolean;
}

/** The state that all nodes agree on. */
export interface Agreed {
  readonly index: number;
  readonly revision: number;
  readonly digest: string;
}

export interface Findings {
  readonly checks: readonly Check[];
  /** Null if the nodes disagree, or those of a shared cluster were never at the same index. */
  readonly agreed: Agreed | null;
  /** How far the audit stream was read; null when it could not be. */
  readonly checkpoint: { readonly clusterId: string; readonly next: number } | null;
  /** Events of the drill's lock, as the audit stream shows them. */
  readonly events: readonly Json[];
}

interface Stream {
  readonly rows: readonly Json[];
  readonly next: number;
  readonly last: number;
  readonly clusterId: string;
}

const STATUS_MS = 2_000;
/** The nodes of a shared cluster are seldom all at the same index, so wait only this long. */
const AGREE_BUSY_MS_MAX = 2_000;
const LIST_ATTEMPTS = 20;

/** The status of every node. In a shared cluster, nodes that do not answer are skipped. */
async function statusesOf({ endpoints, isOwn, credentials }: Evidence): Promise<NodeStatus[]> {
  const asked = endpoints.map((endpoint) =>
    readStatus(endpoint, STATUS_MS, undefined, credentials),
  );
  if (isOwn) return Promise.all(asked);
  const answers = await Promise.allSettled(asked);
  return answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
}

/** Waits until all nodes have the same index and digest. */
async function agreedOf(evidence: Evidence, checks: Check[]): Promise<Agreed | null> {
  const what = 'nodes that applied the same entries have the same state';
  let seen: readonly NodeStatus[] = [];
  const look = async (): Promise<NodeStatus | null> => {
    seen = await statusesOf(evidence);
    const [first] = seen;
    const isOne = seen.every(
      ({ appliedIndex, digest }) => appliedIndex === first?.appliedIndex && digest === first.digest,
    );
    return isOne ? (first ?? null) : null;
  };
  try {
    const limitMs = evidence.isOwn ? evidence.patienceMs : AGREE_BUSY_MS_MAX;
    const { appliedIndex: index, revision, digest } = await until('one state', look, limitMs);
    checks.push(checkOf(what, [], `${seen.length} nodes at index ${index}`));
    return { index, revision, digest };
  } catch (error) {
    const differ = findDisagreement(seen).map((status) => status.nodeId);
    const isFault = evidence.isOwn || differ.length > 0;
    const text = differ.length > 0 ? `nodes ${differ.join(' and ')} differ` : messageOf(error);
    const looked = 'not compared: they were never seen at one index, others use the cluster';
    checks.push(checkOf(what, isFault ? [text] : [], looked));
    return null;
  }
}

function optionsFor(endpoints: readonly Endpoint[], evidence: Evidence): ClusterOptions {
  const { patienceMs: timeoutMs, credentials } = evidence;
  return { endpoints, timeoutMs, isTimeoutGiven: true, cluster: new ClusterPin(), credentials };
}

/** A node that is cut off or behind lacks acknowledged events, which would look like a loss. */
async function currentNodes(evidence: Evidence): Promise<readonly Endpoint[]> {
  if (evidence.isOwn) return evidence.endpoints;
  return withLeader(optionsFor(evidence.endpoints, evidence), async (call) => [call.endpoint]);
}

/** Reads the stream from `from` to its current end. */
async function readStream(
  endpoints: readonly Endpoint[],
  prefix: string,
  from: number,
  evidence: Evidence,
): Promise<Stream> {
  const pages = openPages(optionsFor(endpoints, evidence), new AbortController().signal);
  const rows: Json[] = [];
  try {
    for (let next = from; ; ) {
      const page = await pages.page({ prefix, from: next, limit: AUDIT_ROWS_MAX, waitMs: 0 });
      if (page === undefined) throw new Error('the audit stream was not read to its end');
      rows.push(...page.events);
      next = page.next;
      const { revision: last, clusterId } = page;
      if (next > last) return { rows, next, last, clusterId };
    }
  } finally {
    pages.close();
  }
}

/** Removes the first grant of the drill's lock, a gap that the checks must detect. */
function withoutOne(rows: readonly Json[], lock: string): Json[] {
  const at = rows.findIndex((row) => row['name'] === lock && row['type'] === 'granted');
  return rows.filter((_, index) => index !== at);
}

/** Compares the nodes' streams up to the last revision that all of them have. */
function sameFaults(streams: readonly Stream[]): string[] {
  const end = Math.min(...streams.map((stream) => stream.last));
  const textsOf = ({ rows }: Stream): string[] =>
    rows.filter((row) => Number(row['revision']) <= end).map((row) => JSON.stringify(row));
  const [first, ...others] = streams.map(textsOf);
  return others.flatMap((texts, at) => {
    const size = Math.max(texts.length, first?.length ?? 0);
    for (let index = 0; index < size; index += 1) {
      if (texts[index] === first?.[index]) continue;
      return [`stream ${at + 2} has ${texts[index]}, stream 1 has ${first?.[index]}`];
    }
    return [];
  });
}

/** Compares the holders derived from the stream with the listed holders, at the same revision. */
async function checkHolders(evidence: Evidence, model: StreamModel, last: number): Promise<Check> {
  const { client, prefix, endpoints } = evidence;
  const what = 'the stream and the list show the same holders';
  let next = last + 1;
  for (let attempt = 1; attempt <= LIST_ATTEMPTS; attempt += 1) {
    const listed = new Map<string, number>();
    for await (const { name, holder } of client.list(prefix)) {
      if (holder !== null) listed.set(name, holder.token);
    }
    const news = await readStream(endpoints, prefix, next, evidence);
    next = news.next;
    for (const row of news.rows) model.take(row);
    // The list matches the model's revision only if no event arrived since the last read.
    if (news.rows.length > 0 && attempt < LIST_ATTEMPTS) continue;
    const byStream = new Map(model.holders());
    const names = [...new Set([...listed.keys(), ...byStream.keys()])];
    const differing = names.filter((name) => listed.get(name) !== byStream.get(name));
    const faults = differing.map((name) => {
      const [there, here] = [listed.get(name) ?? 'nobody', byStream.get(name) ?? 'nobody'];
      return `${name}: the list says ${there}, the stream ${here}`;
    });
    return checkOf(what, faults, `${listed.size} held`);
  }
  return checkOf(what, ['the locks never stopped changing'], '');
}

/** Checks the order of the resource's writes, and the guard's mark and refusal count. */
async function checkResource({ resource, lock, ledger }: Evidence): Promise<Check[]> {
  const rows = resource.rows(lock);
  if (rows.length === 0 && ledger.refusedWrites.length === 0) return [];
  const stale: string[] = [];
  let highest = { writer: '', token: 0 };
  for (const row of rows) {
    if (row.token >= highest.token) highest = row;
    else stale.push(`${row.writer} wrote with token ${row.token} after ${highest.token}`);
  }
  const { token, refused } = await resource.guard.mark(lock);
  const counts: string[] = [];
  if (token !== highest.token) counts.push(`the mark is ${token}, ${highest.token} has written`);
  if (refused !== ledger.refusedWrites.length) {
    counts.push(`it counts ${refused} refusals, ${ledger.refusedWrites.length} were observed`);
  }
  return [
    checkOf('no write is done under a token below an earlier one', stale, `${rows.length} writes`),
    checkOf('the guard counts every refused write', counts, `mark ${token}, ${refused} refused`),
  ];
}

/** Reads the streams and checks them; null when one cannot be read. */
async function readStreams(evidence: Evidence, checks: Check[]): Promise<Stream | null> {
  const { isOwn, prefix, from, ledger, lock } = evidence;
  try {
    const endpoints = await currentNodes(evidence);
    const groups = isOwn ? endpoints.map((endpoint) => [endpoint]) : [endpoints];
    const wanted = isOwn ? '' : prefix;
    const streams = await Promise.all(
      groups.map((group) => readStream(group, wanted, from, evidence)),
    );
    const [first] = streams;
    if (first === undefined) throw new Error('there is no node to read it from');
    if (isOwn) {
      const what = 'every node has the same audit stream';
      checks.push(checkOf(what, sameFaults(streams), `${streams.length} streams`));
    }
    const rows = evidence.hidesEvent ? withoutOne(first.rows, lock) : first.rows;
    const part = { rows, from, last: first.last, isWhole: isOwn };
    const { checks: kept, model } = checkStream(part, ledger);
    checks.push(...kept);
    checks.push(await checkHolders({ ...evidence, endpoints, prefix: wanted }, model, first.last));
    return { ...first, rows };
  } catch (error) {
    checks.push(checkOf('the audit stream can be read', [messageOf(error)], ''));
    return null;
  }
}

/** Runs all checks. Violations and read errors become failed checks, not rejections. */
export async function verify(evidence: Evidence): Promise<Findings> {
  const checks: Check[] = [];
  const agreed = await agreedOf(evidence, checks);
  const stream = await readStreams(evidence, checks);
  checks.push(...(await checkResource(evidence)));
  const { lock } = evidence;
  return {
    checks,
    agreed,
    checkpoint: stream === null ? null : { clusterId: stream.clusterId, next: stream.next },
    events: stream?.rows.filter((row) => row['name'] === lock) ?? [],
  };
}
