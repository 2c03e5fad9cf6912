/**
 * How many more voters may fail, from the counters in the nodes' status replies.
 *
 * Invariant: whichever voters fail within that number, a majority remains whose nodes can all
 * acknowledge entries and reach each other in both directions. For example, of five voters, 2 and 3
 * cannot reach each other. If 4 and 5 fail, only node 1 could lead, and it is not elected if its
 * log is the shortest. So that cluster tolerates one failure, and not two.
 */

/** An older node lacks some counters. Its links then count as up. */
export interface NodeCounters {
  readonly nodeId: number;
  readonly counters: Readonly<Record<string, number>>;
}

export interface BrokenLink {
  readonly from: number;
  readonly to: number;
}

/** Each is the name of a counter. The first that is set is reported. */
export const IMPAIRMENTS = {
  lost_entries:
    'has lost entries that it had acknowledged, as if its disk was reverted; replace it ' +
    '(docs/operations/runbooks.md)',
  stalled: 'is catching up or cannot keep up',
  disk_low: 'is low on disk space, so it cannot help to grant new locks',
} as const;
export type Impairment = keyof typeof IMPAIRMENTS;

export function impairmentOf({ counters }: NodeCounters): Impairment | undefined {
  return (Object.keys(IMPAIRMENTS) as Impairment[]).find((name) => counters[name] === 1);
}

function reaches(from: NodeCounters, to: NodeCounters): boolean {
  return from.counters[`link_${to.nodeId}`] !== 0;
}

export function brokenLinks(nodes: readonly NodeCounters[]): BrokenLink[] {
  return nodes.flatMap((from) =>
    nodes.filter((to) => !reaches(from, to)).map((to) => ({ from: from.nodeId, to: to.nodeId })),
  );
}

export function describeLink({ from, to }: BrokenLink): string {
  return `node ${from} cannot reach the peer port of node ${to}`;
}

function subsets<Item>(items: readonly Item[], size: number): Item[][] {
  if (size === 0) return [[]];
  return items.flatMap((item, at) =>
    subsets(items.slice(at + 1), size - 1).map((rest) => [item, ...rest]),
  );
}

/** `running` are those of the `voterCount` voters that answer and follow the leader. */
export function failuresTolerated(running: readonly NodeCounters[], voterCount: number): number {
  const able = running.filter((node) => impairmentOf(node) === undefined);
  const majorities = subsets(able, Math.floor(voterCount / 2) + 1).filter(
    (nodes) => brokenLinks(nodes).length === 0,
  );
  const survives = (failed: readonly NodeCounters[]): boolean =>
    majorities.some((nodes) => !nodes.some((node) => failed.includes(node)));
  let count = 0;
  while (count < able.length && subsets(able, count + 1).every(survives)) count += 1;
  return count;
}
