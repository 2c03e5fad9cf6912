/** The graph of who waits for whom: its cycles, chains, order and bounds. */
import t from 'tap';
import type { Lock } from '../../../src/dashboard/locks/requests.js';
import { type Group, groupsOf, PARTIES_DRAWN_MAX } from '../../../src/dashboard/waits/graph.js';
import { matchExactly } from '../../repo/match-exactly.js';

function lock(name: string, holding: string[], waiting: string[], options = {}): Lock {
  const party = (session_id: string) => ({
    session_id,
    since: 0,
    principal: 1,
    metadata: null,
    mode: 'exclusive' as const,
  });
  const lease = {
    fencing_token: 1,
    expires_at: 1,
    expires_in_ms: 1,
    last_renewed: 0,
    in_session: true,
  };
  const holders = holding.map((id) => ({ ...party(id), ...lease }));
  const queue = waiting.map((id) => ({
    ...party(id),
    place: 1,
    position: 1,
    until: 1,
    ...options,
  }));
  const counts = { holder_count: holders.length, waiters: queue.length };
  const read = { cluster_time: 0, shard: undefined };
  return { name, mode: 'shared', holder: holders[0] ?? null, holders, queue, ...counts, ...read };
}

function columnOf({ nodes }: Group): string {
  const names = nodes.map((node) => {
    if (node.kind === 'more') return `+${node.count}`;
    return node.kind === 'lock' ? node.lock.name : node.party.session_id;
  });
  return names.join(' ');
}

t.test('cycles come first, then the longest chains, each in its order', async (t) => {
  const groups = groupsOf([
    lock('Q', ['q1'], ['q2']),
    lock('B', ['c'], ['b']),
    lock('A', ['b'], ['a']),
    lock('X', ['x'], ['y', 'z']),
    lock('Y', ['y'], ['x']),
  ]);
  matchExactly(t, groups, [{ cycleLocks: 2 }, { cycleLocks: 0, chainLocks: 2 }, { chainLocks: 1 }]);
  t.strictSame(groups.slice(1).map(columnOf), ['a A b B c', 'q2 Q q1']);
  t.equal(groups[0]?.edges.filter(({ isOnCycle }) => !isOnCycle).length, 1, 'z only waits');
});

t.test('a session whose tasks wait for each other is neither a loop nor a chain', async (t) => {
  const groups = groupsOf([lock('A', ['s'], ['s', 't']), lock('B', ['t'], ['t', 'u'])]);
  t.strictSame(groups.map(columnOf), ['s t A s', 't u B t']);
  t.strictSame(
    groups.map(({ chainLocks }) => chainLocks),
    [1, 1],
  );
});

t.test('such a session still shows on a cycle with another', async (t) => {
  const groups = groupsOf([lock('A', ['s'], ['s', 't']), lock('B', ['t'], ['s'])]);
  matchExactly(t, groups, [{ cycleLocks: 2 }]);
});

t.test('a chain goes on through a free lock that is kept for a set', async (t) => {
  const set = { set_size: 2 };
  const groups = groupsOf([lock('A', [], ['s', 'w'], set), lock('B', ['h'], ['s'], set)]);
  t.strictSame(groups.map(columnOf), ['w A s B h']);
});

t.test('of a long queue a few are drawn, and among them the one on a cycle', async (t) => {
  const crowd = Array.from({ length: 99 }, (_, at) => `w${at}`);
  const long = { ...lock('A', ['a'], [...crowd, 'b']), waiters: 100_000 };
  const [group] = groupsOf([long, lock('B', ['b'], ['a'])]);
  t.equal(group?.cycleLocks, 2);
  t.equal(group?.nodes.length, PARTIES_DRAWN_MAX + 4);
  t.match(group && columnOf(group), `+${100_000 - PARTIES_DRAWN_MAX}`);
});
