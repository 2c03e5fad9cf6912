import t from 'tap';
import { lockLines, lockViewJson } from '../../../src/cli/commands/get.js';
import { explainDisks, explainLevel } from '../../../src/cli/commands/status.js';
import { findTarget } from '../../../src/cli/commands/transfer.js';
import { explainLeaderless } from '../../../src/cli/status/health.js';
import { unaskedMembers, withoutTwins } from '../../../src/cli/status/survey.js';
import type { LockView } from '../../../src/client/lock-view.js';
import { readClusterOptions } from '../../../src/ops/cluster/cluster-options.js';
import type { NodeStatus } from '../../../src/ops/cluster/node-status.js';
import type { CommandInput } from '../../../src/ops/terminal/command.js';
import { matchExactly } from '../../repo/match-exactly.js';

const FREE: LockView = {
  name: 'a',
  revision: 0,
  holder: null,
  holders: [],
  holderCount: 0,
  mode: null,
  waiters: 0,
  fencing: 'required',
  clusterTimeMs: 100_000,
  queue: [],
  stateRevision: 24,
  ageMs: null,
  disabled: null,
};

t.test('a lease in a session counts as renewed now, and expires a TTL later', async (t) => {
  const holder = {
    token: 24,
    sinceMs: 86_000,
    deadlineMs: 105_000,
    lastRenewedMs: 86_000,
    principal: 1,
    inSession: true,
    metadata: new TextEncoder().encode('vm pid 7: make'),
  };
  t.same(lockLines({ ...FREE, revision: 24, holder }), [
    'a  held',
    'token     24',
    'held for  14s',
    'ends in   5s unless its session is renewed',
    'holder    vm pid 7: make',
    'waiters   0',
    'revision  24',
  ]);
  const alone = { ...holder, inSession: false };
  t.equal(lockLines({ ...FREE, holder: alone })[3], 'ends in   5s unless renewed');
  const renewed = { ...alone, lastRenewedMs: 97_000 };
  const words = 'ends in   5s unless renewed; last renewed 3s ago';
  t.equal(lockLines({ ...FREE, holder: renewed })[3], words);
});

t.test('a name that nobody uses is free, and has no revision', async (t) => {
  t.same(lockLines(FREE), ['a  free (not in use)']);
  t.match(lockLines({ ...FREE, waiters: 2 })[0], 'a  free, and waited for');
});

t.test('waiters are shown by queue position, not by their revision', async (t) => {
  const waiter = { sinceMs: 90_000, untilMs: 120_000, principal: 1 };
  const queue = [
    { ...waiter, place: 25, metadata: new TextEncoder().encode('worker-7') },
    { ...waiter, place: 40, metadata: null },
  ];
  t.same(lockLines({ ...FREE, waiters: 2, queue }).slice(2), [
    '  1. queued with revision 25  worker-7',
    '  2. queued with revision 40',
  ]);
});

t.test('a disabled lock says since when, by which rule, by whom and why', async (t) => {
  const said = { revision: 7, sinceMs: 90_000, principal: 1, actor: 'ops@b', reason: 'restore' };
  const disabled = { ...said, name: 'a', isPrefix: false };
  t.same(lockLines({ ...FREE, disabled }), [
    'a  free (not in use)',
    'disabled  since revision 7 by ops@b: restore',
  ]);
  const byPrefix = { ...said, name: '', isPrefix: true };
  t.match(lockLines({ ...FREE, disabled: byPrefix })[1], 'revision 7 (all names) by ops@b');
});

t.test('a stale reading says how old it is', async (t) => {
  t.same(lockLines({ ...FREE, ageMs: 1_500 }).at(-1), 'age       1.5s, by this node alone');
  t.match(lockLines({ ...FREE, ageMs: 2 ** 31 - 1 }).at(-1), /^age +unknown/);
});

function status(nodeId: number, leaderId: number, isServing = false): NodeStatus {
  const members = [1, 2, 3].map((id) => ({
    nodeId: id,
    endpoint: { host: '127.0.0.1', port: 7_400 + id },
  }));
  return { nodeId, leaderId, isServing, members, counters: {} } as unknown as NodeStatus;
}

function ids(nodes: readonly { readonly nodeId: number | null }[]): (number | null)[] {
  return nodes.map((node) => node.nodeId);
}

t.test('status asks every member that is named and was not asked', async (t) => {
  const asked = [
    { host: 'localhost', port: 7_401 },
    { host: '127.0.0.1', port: 7_402 },
  ];
  t.same(ids(unaskedMembers(status(1, 3), asked)), [3], 'node 1 has answered, by another name');
  t.same(ids(unaskedMembers(null, asked)), []);
});

t.test('status shows a node once, though it was asked by two names', async (t) => {
  const row = (nodeId: number | null, host: string, isThere: boolean) => ({
    endpoint: { host, port: 7_401 },
    nodeId,
    status: isThere ? status(nodeId ?? 0, 3) : null,
    reason: '',
    error: '',
  });
  const [one, two] = [row(1, 'localhost', true), row(2, 'b', false)];
  const rows = [one, row(null, 'a', false), two, row(1, '127.0.0.1', false)];
  t.same(ids(withoutTwins(rows)), [1, null, 2]);
});

t.test('without a leader, status reports what the other nodes know', async (t) => {
  t.match(explainLeaderless([]), /no node answers/);
  t.match(explainLeaderless([status(1, 0)]), /no leader with a majority/);
  t.match(explainLeaderless([status(1, 3)]), /node 3 leads, according to node 1.* not answer/);
  t.match(explainLeaderless([status(3, 3)]), /node 3 leads, according to node 3.* no majority/);
});

t.test('status names the disks that fill up, and what is refused for them', async (t) => {
  const node = (nodeId: number, disk_low: number, disks_short = 0): NodeStatus => {
    return { ...status(nodeId, 1), counters: { disk_low, disks_short } };
  };
  t.same(explainDisks([node(1, 0), node(2, 0)]), []);
  t.same(explainDisks([node(1, 0), node(2, 1)]), ['low on disk space: node 2']);
  matchExactly(t, explainDisks([node(1, 1, 1), node(2, 1)]), [
    /low on disk space: node 1, 2/,
    /new locks and sessions are refused/,
  ]);
});

t.test('transfer lists the voters when the target is not one', async (t) => {
  const members = [1, 2].map((nodeId) => ({
    nodeId,
    address: `127.0.0.1:740${nodeId}`,
    role: 'voter',
  }));
  t.same(findTarget(members, 2), { host: '127.0.0.1', port: 7_402 });
  t.throws(() => findTarget(members, 9), { message: 'node 9 is not a voter; voters: 1, 2' });
});

function endpointsOf(option: string | undefined, variable: string | undefined): unknown {
  const input = {
    flag: () => false,
    text: (name: string) => (name === 'endpoints' ? option : undefined),
  };
  const environment = variable === undefined ? {} : { HOLDFAST_ENDPOINTS: variable };
  return readClusterOptions(input as unknown as CommandInput, environment).endpoints.length;
}

t.test('empty endpoints are refused, never taken for the local cluster', async (t) => {
  t.equal(endpointsOf(undefined, undefined), 5);
  t.equal(endpointsOf('a:1,b:2', ''), 2, 'the option wins');
  t.throws(() => endpointsOf('', undefined), { option: '--endpoints', code: 'USAGE' });
  t.throws(() => endpointsOf('', 'a:1'), { option: '--endpoints', code: 'USAGE' });
  t.throws(() => endpointsOf(undefined, ''), { option: 'HOLDFAST_ENDPOINTS', code: 'USAGE' });
});

t.test('status names the members that hold the feature level back, if any', async (t) => {
  const at = (featureLevel: number, ...levels: number[]): string => {
    const counters = Object.fromEntries(
      levels.map((level, i) => [`feature_level_${i + 1}`, level]),
    );
    return explainLevel({ ...status(1, 1, true), featureLevel, counters });
  };
  t.equal(at(1, 2, 1, 0), 'feature level 1: 2 waits for node 2, 3');
  t.equal(at(1, 1, 2, 2), 'feature level 1: 2 waits for node 1', 'the leader itself');
  t.equal(at(1, 2, 2, 2), '', 'it is being raised');
  t.equal(at(2, 2, 2, 0), '', 'one is away');
  t.equal(at(1), '', 'a leader of an older build does not tell');
});

t.test('metadata that is not UTF-8 is base64 in JSON, as over HTTP', async (t) => {
  const claim = { sinceMs: 1, principal: 1, metadata: Uint8Array.of(0xff, 0xfe, 1) };
  const holder = { ...claim, token: 1, deadlineMs: 2, lastRenewedMs: 1, inSession: false };
  const queue = [{ ...claim, place: 2, untilMs: 3 }];
  const shown = { metadata: null, metadata_base64: '//4B' };
  const json = lockViewJson({ ...FREE, holder, holders: [holder], queue });
  matchExactly(t, json, { holder: shown, holders: [shown], queue: [shown] });
  const empty = lockViewJson({ ...FREE, holder: { ...holder, metadata: new Uint8Array(0) } });
  t.hasStrict(empty, { holder: { metadata: null } }, 'empty metadata is none');
});
