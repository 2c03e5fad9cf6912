/**
 * Which voters could commit and grant right now. `status`, `/readyz`, the dashboard, the checks of
 * a membership change and `holdfast decide` all go by this. Its input is the counters of each node.
 *
 * Invariant: whichever voters fail within that number, a majority remains whose nodes can all
 * acknowledge entries and reach each other in both directions. For example, of five voters, 2 and 3
 * cannot reach each other. If 4 and 5 fail, only node 1 could lead, and it is not elected if its
 * log is the shortest. So that cluster tolerates one failure, and not two.
 */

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
    'has lost entries that it had acknowledged, or has committed some that the leader has lost, ' +
    'as if a disk was reverted; replace it (docs/operations/runbooks.md)',
  disk_slow: 'has a disk that is too slow or hangs',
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

export function majoritySize(voterCount: number): number {
  return Math.floor(voterCount / 2) + 1;
}

/**
 * The majorities whose nodes have no impairment and reach each other.
 *
 * @param running those of the `voterCount` voters that answer and follow the leader
 */
export function soundMajorities(
  running: readonly NodeCounters[],
  voterCount: number,
): NodeCounters[][] {
  const able = running.filter((node) => impairmentOf(node) === undefined);
  return subsets(able, majoritySize(voterCount)).filter((nodes) => brokenLinks(nodes).length === 0);
}

/**
 * The ids of each majority that could carry on alone. Nodes may stop if one lacks them all.
 *
 * @param isShort the leader already refuses every grant for lack of disk space. Space then does not
 *   count, because leases are still renewed, and a restart with a remedy must remain possible.
 */
export function quorumsOf(
  running: readonly NodeCounters[],
  voterCount: number,
  isShort = false,
): number[][] {
  const ignoringSpace = (node: NodeCounters): NodeCounters => {
    return { ...node, counters: { ...node.counters, disk_low: 0 } };
  };
  const nodes = isShort ? running.map(ignoringSpace) : running;
  return soundMajorities(nodes, voterCount).map((each) => each.map(({ nodeId }) => nodeId));
}

/** Whether a majority can store entries at all, however slowly. */
export function canCommit(running: readonly NodeCounters[], voterCount: number): boolean {
  const storing = running.filter(({ counters }) => counters['lost_entries'] !== 1);
  return storing.length >= majoritySize(voterCount);
}

export function failuresTolerated(running: readonly NodeCounters[], voterCount: number): number {
  const majorities = soundMajorities(running, voterCount);
  const survives = (failed: readonly NodeCounters[]): boolean =>
    majorities.some((nodes) => !nodes.some((node) => failed.includes(node)));
  let count = 0;
  while (count < running.length && subsets(running, count + 1).every(survives)) count += 1;
  return count;
}

export interface NodeAnswer extends NodeCounters {
  /** The leader that this node follows; 0 for none. */
  readonly leaderId: number;
}

export interface Tolerance {
  /** Null without a leader, or if the cluster serves through voters that have not answered. */
  readonly failuresTolerated: number | null;
  /** The majorities that could carry on alone. Empty without a leader. */
  readonly quorums: readonly (readonly number[])[];
}

/**
 * Computes the tolerance from each node's answer. To agree with the leader's own verdict, it leaves
 * out a voter that cannot reach the leader, because the leader never hears that this one is sound.
 *
 * @param leader the serving leader; 0 for none
 */
export function toleranceOf(
  answers: readonly NodeAnswer[],
  voterIds: readonly number[],
  leader: number,
): Tolerance {
  if (leader === 0) return { failuresTolerated: null, quorums: [] };
  const following = answers.filter(
    ({ nodeId, leaderId }) => voterIds.includes(nodeId) && leaderId === leader,
  );
  const heard = following.filter(({ counters }) => counters[`link_${leader}`] !== 0);
  const isShort = heard.some((each) => each.nodeId === leader && each.counters['disks_short']);
  const isSeen = following.length >= majoritySize(voterIds.length);
  return {
    failuresTolerated: isSeen ? failuresTolerated(heard, voterIds.length) : null,
    quorums: quorumsOf(heard, voterIds.length, isShort),
  };
}
