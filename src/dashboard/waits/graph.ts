/**
 * Builds the graph of who waits for whom from the locks that have waiters. A party is an owner,
 * else a session, else one lease or wait. An edge leads from a waiting party to its lock, and from
 * a lock to each party that holds it.
 */
import type { Holder, Lock, Waiter } from '../locks/requests.js';
import { ANONYMOUS_PRINCIPAL } from '../node.js';

/** The most holders, and the most waiters, drawn for a lock. One more node counts the rest. */
export const PARTIES_DRAWN_MAX = 4;

export type GraphNode =
  | { readonly kind: 'lock'; readonly lock: Lock }
  | { readonly kind: 'party'; readonly party: Holder | Waiter }
  | { readonly kind: 'more'; readonly count: number; readonly noun: 'waiter' | 'holder' };

/** `from` and `to` are positions among the nodes of a group. */
export interface Edge {
  readonly from: number;
  readonly to: number;
  readonly isWait: boolean;
  readonly isOnCycle: boolean;
}

/** Connected nodes, in an order in which only the edges that close a loop lead backwards. */
export interface Group {
  readonly nodes: readonly GraphNode[];
  readonly edges: readonly Edge[];
  /** The number of locks on a cycle, and on the longest chain. */
  readonly cycleLocks: number;
  readonly chainLocks: number;
}

interface Party {
  readonly node: GraphNode & { readonly kind: 'party' };
  readonly holds: Set<Lock>;
  readonly awaits: Set<Lock>;
  /** The locks of `holds` and `awaits` through which this party lies on a cycle. */
  readonly cyclic: { readonly holds: Set<Lock>; readonly awaits: Set<Lock> };
}

interface Link extends Omit<Edge, 'from' | 'to'> {
  readonly from: GraphNode;
  readonly to: GraphNode;
}

/** Each shard counts its own tokens and places, and has its own numbers for the principals. */
function keyOf(party: Holder | Waiter, { shard }: Lock): string {
  const { owner, principal, principal_name: name } = party;
  const isLocal = shard !== undefined && principal !== ANONYMOUS_PRINCIPAL;
  const who = isLocal ? (name ?? `${shard}/${principal}`) : principal;
  if (owner !== undefined) return `owner ${isLocal} ${who} ${owner}`;
  return party.session_id ?? `${shard} ${'place' in party ? party.place : party.fencing_token}`;
}

/** The first waiter, if the lock is free and stays so until the rest of that waiter's set is. */
export function keptFor({ holder, delay, queue: [first] }: Lock): Waiter | undefined {
  return holder === null && delay === undefined && first?.set_size ? first : undefined;
}

function noLocks(): Party['cyclic'] {
  return { holds: new Set(), awaits: new Set() };
}

function partiesOf(locks: readonly Lock[]): Party[] {
  const parties = new Map<string, Party>();
  const of = (party: Holder | Waiter, lock: Lock): Party => {
    const node = { kind: 'party', party } as const;
    const key = keyOf(party, lock);
    const known = parties.get(key) ?? { node, ...noLocks(), cyclic: noLocks() };
    parties.set(key, known);
    return known;
  };
  for (const lock of locks) {
    for (const holder of lock.holders) of(holder, lock).holds.add(lock);
    for (const waiter of lock.queue)
      of(waiter, lock)[waiter === keptFor(lock) ? 'holds' : 'awaits'].add(lock);
  }
  return [...parties.values()];
}

/** A cycle needs two parties, because the tasks of one session often wait for each other. */
function markCycles(parties: readonly Party[]): void {
  /** For a lock, the locks that its holders wait for, each with those holders. */
  const steps = new Map<Lock, Map<Lock, Party[]>>();
  const linking = parties.filter(({ holds, awaits }) => holds.size > 0 && awaits.size > 0);
  for (const party of linking) {
    for (const held of party.holds) {
      const next = steps.get(held) ?? new Map<Lock, Party[]>();
      steps.set(held, next);
      for (const awaited of party.awaits)
        next.set(awaited, [party, ...(next.get(awaited) ?? [])].slice(0, 2));
    }
  }
  for (const party of linking) {
    for (const awaited of party.awaits) {
      const reached = new Set([awaited]);
      for (const lock of reached) {
        for (const [next, by] of steps.get(lock) ?? []) {
          if (by.some((other) => other !== party)) reached.add(next);
        }
      }
      for (const held of party.holds) {
        if (held === awaited || !reached.has(held)) continue;
        party.cyclic.holds.add(held);
        party.cyclic.awaits.add(awaited);
      }
    }
  }
}

/**
 * A session that waits for a lock that it holds has several tasks, and nothing says that its locks
 * wait for each other. So it gets a node for each side of a lock, unless it lies on a cycle.
 */
function tasksOf(party: Party): Party[] {
  const { node, holds, awaits, cyclic } = party;
  const hasTasks = node.party.owner === undefined && [...awaits].some((lock) => holds.has(lock));
  if (!hasTasks || cyclic.holds.size > 0) return [party];
  return (['holds', 'awaits'] as const).flatMap((side) =>
    [...party[side]].map((lock) => {
      return { node: { ...node }, ...noLocks(), [side]: new Set([lock]), cyclic };
    }),
  );
}

/** The edges of one side of a lock: parties on a cycle first, then those that continue a chain. */
function sideOf(node: GraphNode, lock: Lock, parties: readonly Party[], isWait: boolean): Link[] {
  const side = isWait ? 'awaits' : 'holds';
  const rank = (party: Party): number =>
    party.cyclic[side].has(lock) ? 2 : Math.min(1, party.holds.size, party.awaits.size);
  const all = parties.filter((party) => party[side].has(lock));
  const drawn = all.sort((left, right) => rank(right) - rank(left)).slice(0, PARTIES_DRAWN_MAX);
  const link = (other: GraphNode, isOnCycle: boolean): Link =>
    isWait
      ? { from: other, to: node, isWait, isOnCycle }
      : { from: node, to: other, isWait, isOnCycle };
  const links = drawn.map((party) => link(party.node, party.cyclic[side].has(lock)));
  const unread = isWait
    ? lock.waiters - lock.queue.length
    : lock.holder_count - lock.holders.length;
  const count = all.length - drawn.length + unread;
  const noun = isWait ? 'waiter' : 'holder';
  return count > 0 ? [...links, link({ kind: 'more', count, noun }, false)] : links;
}

/** Puts each node after those that wait for it, so that a chain reads in one direction. */
function groupOf(members: ReadonlySet<GraphNode>, links: readonly Link[]): Group {
  const nodes: GraphNode[] = [];
  const seen = new Set<GraphNode>();
  const place = (node: GraphNode): void => {
    if (seen.has(node)) return;
    seen.add(node);
    for (const { from, to } of links) if (to === node) place(from);
    nodes.push(node);
  };
  const ends = [...members].filter((node) => !links.some(({ from }) => from === node));
  for (const node of [...ends, ...members]) place(node);
  const edges = links
    .map((link) => ({ ...link, from: nodes.indexOf(link.from), to: nodes.indexOf(link.to) }))
    .sort((left, right) => left.from - right.from);
  const depths = nodes.map(({ kind }) => Number(kind === 'lock'));
  for (const { from, to, isWait } of edges) {
    if (to > from) depths[to] = Math.max(depths[to] ?? 0, (depths[from] ?? 0) + Number(isWait));
  }
  const onCycle = edges.flatMap(({ to, isWait, isOnCycle }) => (isWait && isOnCycle ? to : []));
  return { nodes, edges, cycleLocks: new Set(onCycle).size, chainLocks: Math.max(...depths) };
}

/** Cycles come first, then the longest chains. */
export function groupsOf(locks: readonly Lock[]): Group[] {
  const whole = partiesOf(locks);
  markCycles(whole);
  const parties = whole.flatMap(tasksOf);
  const nodes = locks.map((lock) => ({ kind: 'lock', lock }) as const);
  const links = nodes.flatMap((node) =>
    [true, false].flatMap((isWait) => sideOf(node, node.lock, parties, isWait)),
  );
  const groups: Group[] = [];
  const left = new Set<GraphNode>(nodes);
  for (const start of left) {
    const members = new Set([start]);
    for (const node of members) {
      left.delete(node);
      for (const { from, to } of links) if (from === node || to === node) members.add(from).add(to);
    }
    groups.push(
      groupOf(
        members,
        links.filter(({ from }) => members.has(from)),
      ),
    );
  }
  return groups.sort((a, b) => b.cycleLocks - a.cycleLocks || b.chainLocks - a.chainLocks);
}
