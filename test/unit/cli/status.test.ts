/** `holdfast status` against scripted nodes: its verdict, its JSON and its exit codes. */
import t from 'tap';
import { ErrorCode, HoldfastError } from '../../../src/client/errors.js';
import { NodeCall } from '../../../src/ops/cluster/node-call.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';
import { matchExactly } from '../../repo/match-exactly.js';

type Fields = Record<string, unknown>;

/** Node n has port n. No connection is made. */
const addressOf = (nodeId: number): string => `127.0.0.1:${nodeId}`;

function membersOf(voters: readonly number[], learners: readonly number[] = []): unknown[] {
  return [...voters, ...learners].map((nodeId) => {
    return [nodeId, addressOf(nodeId), voters.includes(nodeId) ? 'voter' : 'learner'];
  });
}

/** The nodes `up` answer, node 1 as the leader. `own` replaces fields of single nodes. */
function script(up: readonly number[], members: unknown[], own: Record<number, Fields> = {}): void {
  NodeCall.search = async (_wanted, [first]) => {
    const nodeId = first?.port ?? 0;
    if (!up.includes(nodeId)) {
      const error = new HoldfastError(ErrorCode.NoQuorum);
      const finding = { kind: 'silent', reason: 'refused', error } as const;
      return { call: undefined, findings: new Map([[addressOf(nodeId), finding]]) };
    }
    const status = {
      ...{ node_id: nodeId, role: nodeId === 1 ? 'leader' : 'follower', term: 2, leader_id: 1 },
      ...{ commit_index: 9, applied_index: 9, revision: 4, cluster_time: 0, feature_level: 5 },
      ...{ digest: 'ab'.repeat(16), members, counters: { serving: Number(nodeId === 1) } },
      ...own[nodeId],
    };
    const call = {
      endpoint: { host: '127.0.0.1', port: nodeId },
      handshake: { nodeId, members: [] },
      request: async () => ({ fields: [status] }),
      close: () => undefined,
    } as unknown as NodeCall;
    return { call, findings: new Map() };
  };
}

async function status(given: readonly number[], ...flags: string[]) {
  const endpoints = given.map(addressOf).join();
  const { status: exit, out } = await runInProcess(['status', ...flags], endpoints);
  const json = JSON.parse((await runInProcess(['status', '--json'], endpoints)).out);
  return { exit, out, json, verdict: out.split('\n')[0] };
}

t.test('the verdict counts voters, and the failures that a majority survives', async (t) => {
  const cases: readonly (readonly [number[], number[], string])[] = [
    [[1], [1], '1 of 1 up; serving; tolerates no further failure'],
    [[1, 2, 3], [1, 2, 3], '3 of 3 up; serving; tolerates 1 more failure'],
    [[1, 2], [1, 2, 3], '2 of 3 up; serving; tolerates no further failure'],
    [[1, 2, 3], [1, 2, 3, 4], '3 of 4 up; serving; tolerates no further failure'],
    [[1, 2, 3, 4, 5], [1, 2, 3, 4, 5], '5 of 5 up; serving; tolerates 2 more failures'],
    [[1], [1, 2, 3], '1 of 3 up; serving; some voters cannot be seen from here'],
  ];
  for (const [up, voters, verdict] of cases) {
    script(up, membersOf(voters));
    matchExactly(t, await status([1]), { verdict, exit: 0 });
    const { exit, json } = await status([1], '--require-healthy');
    t.strictSame([exit, json.healthy], up.length === voters.length ? [0, true] : [1, false]);
  }
});

t.test('a missing member is shown with its id, unlike a non-member endpoint', async (t) => {
  script([1, 2, 7], membersOf([1, 2, 3], [4]));
  const { verdict, out, json } = await status([3, 8, 7, 2]);
  t.equal(verdict, '2 of 3 up, and 0 of 1 learner; serving; tolerates no further failure');
  t.match(out, /^3 +127\.0\.0\.1:3 +unreachable \(refused\)$/m);
  t.match(out, /^- +127\.0\.0\.1:8 +unreachable \(refused\)$/m);
  t.strictSame(out.trimEnd().split('\n').slice(-4), [
    'node 3 at 127.0.0.1:3 is missing',
    'node 4, a learner, at 127.0.0.1:4 is missing',
    '127.0.0.1:8 is not the advertised address of any member',
    '127.0.0.1:7 answers as node 7, which is not a member',
  ]);
  matchExactly(t, json, {
    voters: 3,
    voters_up: 2,
    learners: 1,
    learners_up: 0,
    failures_tolerated: 0,
  });
  t.strictSame(json.missing, [
    { node_id: 3, address: addressOf(3), role: 'voter' },
    { node_id: 4, address: addressOf(4), role: 'learner' },
  ]);
  t.strictSame(json.not_members, [addressOf(8), addressOf(7)]);
});

t.test('the leader’s membership counts, though the only endpoint has an older one', async (t) => {
  script([1, 2, 4], membersOf([1, 2, 4]), { 2: { members: membersOf([1, 2, 3]) } });
  const { verdict, json } = await status([2]);
  t.equal(verdict, '3 of 3 up; serving; tolerates 1 more failure');
  t.strictSame([json.healthy, json.not_members], [true, [addressOf(3)]]);
});

t.test('a voter that answers but follows nobody adds no tolerance', async (t) => {
  script([1, 2, 3], membersOf([1, 2, 3]), { 3: { role: 'pre-candidate', leader_id: 0 } });
  const { verdict, out, exit } = await status([1], '--require-healthy');
  t.strictSame([verdict, exit], ['3 of 3 up; serving; tolerates no further failure', 1]);
  t.match(out, 'node 3 at 127.0.0.1:3 answers, but does not follow the leader');
});

t.test('without a leader the verdict says so, and the exit code is 69', async (t) => {
  script([2], membersOf([1, 2, 3]), { 2: { leader_id: 0 } });
  const { verdict, exit, json } = await status([2], '--require-healthy');
  t.strictSame([verdict, exit], ['1 of 3 up; not serving: a majority needs 2', 69]);
  t.equal(json.failures_tolerated, null);
  const nobody = await status([1]);
  t.strictSame([nobody.verdict, nobody.exit], ['no node answers: is the cluster running?', 69]);
  t.strictSame(nobody.json.not_members, [], 'nobody knows who is a member');
});

t.test('nodes that are too old are not reported as silent', async (t) => {
  const error = new HoldfastError(ErrorCode.UnsupportedVersion, { message: 'upgrade the nodes' });
  const findings = new Map([[addressOf(1), { kind: 'refusal', error } as const]]);
  NodeCall.search = async () => ({ call: undefined, findings });
  const { out, err } = await runInProcess(['status'], addressOf(1));
  t.strictSame([out, err.includes('UNSUPPORTED_VERSION: upgrade the nodes')], ['', true]);
});

t.test('a grace period and a disagreement are part of the verdict', async (t) => {
  const counters = { serving: 1, grace_ms_left: 3_596_803 };
  script([1, 2], membersOf([1, 2]), { 1: { counters }, 2: { digest: 'cd'.repeat(16) } });
  const { verdict, exit, json } = await status([1]);
  t.match(verdict, /^2 of 2 up; serving, but grants nothing for 59m56s; .*; nodes disagree$/);
  t.strictSame([exit, json.healthy, json.grace_ms_left], [1, false, 3_596_803]);
});

t.test('no text of a node reaches the terminal as an escape or a line', async (t) => {
  const text = '\x1b]0;x\x07\x9b2J\n3 of 3 up';
  script([1], membersOf([1]), { 1: { role: text, digest: text, tls: text, warnings: [text] } });
  const { out } = await status([1]);
  t.equal(out.trimEnd().split('\n').length, 4);
  t.notMatch(out.replaceAll('\n', ''), /\p{Cc}/u);
});

t.test('differing timers and a nearly full memory get a warning', async (t) => {
  const counters = { heartbeat_ms: 50, election_timeout_ms: 300, state_bytes_max: 100 << 20 };
  const leader = { counters: { ...counters, serving: 1, state_bytes: 90 << 20 } };
  script([1, 2, 3], membersOf([1, 2, 3]), {
    1: { counters: { ...counters, serving: 1 } },
    2: { counters },
  });
  t.notMatch((await status([1, 2, 3])).out, /warning/);
  const slower = { counters: { ...counters, election_timeout_ms: 1_000 } };
  script([1, 2, 3], membersOf([1, 2, 3]), { 1: leader, 2: slower });
  const { out } = await status([1, 2, 3]);
  t.match(out, /--election-timeout-ms differs between the nodes: 300ms on node 1, 1s on node 2\n/);
  t.match(out, /the lock state takes 90MiB of 100MiB/);
});

t.test('a broken link between followers lowers the tolerance, and is named', async (t) => {
  for (const [voters, left] of [
    [[1, 2, 3], 0],
    [[1, 2, 3, 4, 5], 1],
  ] as const) {
    script(voters, membersOf(voters), { 2: { counters: { link_1: 1, link_3: 0 } } });
    const { out, exit, json } = await status([1], '--require-healthy');
    t.strictSame(
      [exit, json.failures_tolerated, json.broken_links],
      [1, left, [{ from: 2, to: 3 }]],
    );
    t.match(out, 'node 2 cannot reach the peer port of node 3');
  }
});

t.test('the link to a missing member is not named as well', async (t) => {
  script([1, 2], membersOf([1, 2, 3]), { 2: { counters: { link_1: 1, link_3: 0 } } });
  t.strictSame((await status([1])).json.broken_links, []);
});

t.test('a voter that cannot acknowledge adds no tolerance', async (t) => {
  const texts = {
    lost_entries: /lost entries.*replace it/,
    stalled: /cannot keep up/,
    disk_low: /low on disk/,
  };
  for (const [reason, text] of Object.entries(texts)) {
    script([1, 2, 3], membersOf([1, 2, 3]), { 3: { counters: { [reason]: 1 } } });
    const { out, exit, json } = await status([1], '--require-healthy');
    t.strictSame([exit, json.failures_tolerated, json.impaired], [1, 0, [{ node_id: 3, reason }]]);
    t.match(out, text);
  }
});
