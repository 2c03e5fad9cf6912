/** A restored cluster admits nobody of its backup, and grants nothing beside its predecessor. */
import t from 'tap';
import { hexOf, wordsOf } from '../../../../src/collections/bytes.js';
import {
  isReplacedBy,
  restorePrincipalOf,
  successorId,
} from '../../../../src/core/locks/access/restore-mark.js';
import type { LockMachine } from '../../../../src/core/locks/lock-machine.js';
import { electionFloor } from '../../../../src/core/locks/revision-floors.js';
import { Message, MessageKind } from '../../../../src/core/raft/message.js';
import { OLD_NODE_SILENT_MS, OLD_SHARD_SILENT_MS } from '../../../../src/limits.js';
import { newToken } from '../../../../src/net/bearer-token.js';
import { Condition } from '../../../../src/replica/base/conditions.js';
import { encodeMessage } from '../../../../src/replica/sync/sync-messages.js';
import { Commands } from '../../../../src/schema/commands.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { PeerVerdict } from '../../../../src/wire/peer/messages.js';
import { grantIn } from '../../../cluster/acceptance/operations.js';
import { type Caller, LoneLeader, outcomeOf } from './lone-leader.js';

const [OLD_ID, NEW_ID] = ['07'.repeat(16), '01'.repeat(16)];
const OWN = { subject: restorePrincipalOf(NEW_ID) };
const GRACE_MS = 60_000;
const ESTIMATE_MS = 10_000;

const machineOf = (node: LoneLeader): LockMachine => Reflect.get(node.replica, 'state').machine;

function restore(old: LoneLeader, replaces = [OLD_ID], idByte = 1): LoneLeader {
  const { token, hash } = newToken();
  const mark = { replaces, savedAt: 1, estimateMs: ESTIMATE_MS, tokenHash: hexOf(hash) };
  const inputs = { unixSeconds: 2, ageSeconds: 1, revisionFloor: 0, graceMs: GRACE_MS, mark };
  const id = new Uint32Array(new Uint8Array(16).fill(idByte).buffer);
  const node = new LoneLeader({}, undefined, null, idByte);
  node.rootToken = token;
  node.hasWallClock = true;
  node.startFrom(machineOf(old).restored(inputs, id));
  return node;
}

const oldCluster = () => new LoneLeader({}, undefined, null, 7);
const login = (node: LoneLeader, token: string | null, origin = {}) =>
  outcomeOf(node.connect(token, origin).hello);
const shorten = (node: LoneLeader) => outcomeOf(node.ask(Commands.ShortenGrace, { graceMs: 0 }));
const acquire = (node: LoneLeader, caller: Caller = node.root) =>
  outcomeOf(caller.call(node.acquire(node.id())));
const counters = (node: LoneLeader) => node.replica.predecessor.counters();

t.test('no kind of credential works until the operator has opened the cluster', async (t) => {
  const old = oldCluster().enable({ roles: 'app' });
  const worker = old.principal('worker');
  old.change(Commands.PrincipalSet, { subject: 'machine', roles: 'app', login: 'certificate' });
  const node = restore(old);
  const logins = () => [
    login(node, old.rootToken),
    login(node, worker),
    login(node, null, { certificateName: 'machine', isTls: true }),
    login(node, null),
  ];
  t.strictSame(logins(), Array(4).fill('UNAUTHENTICATED'));
  t.match(node.connect(worker).hello.message, /was restored.*holdfast admin open/);
  t.equal(login(node, node.principal('worker')), 'UNAUTHENTICATED', 'nor a new token of theirs');
  t.equal(login(node, node.principal('recovery', 'admin')), 'OK', 'a new principal passes');

  node.pass(GRACE_MS + 1_000);
  t.equal(acquire(node), 'OVERLOADED', 'the end of the wait does not open it');
  t.strictSame(logins(), Array(4).fill('UNAUTHENTICATED'));
  node.change(Commands.PrincipalRemove, OWN);
  t.strictSame(logins(), Array(4).fill('OK'));
  t.equal(acquire(node, node.connect(worker)), 'OK');
  t.equal(login(node, node.rootToken), 'UNAUTHENTICATED', 'the token of the restore has ended');
});

t.test('a restore of a cluster that was never opened distrusts its token too', async (t) => {
  const old = oldCluster().enable();
  const first = restore(old);
  const second = restore(first, [NEW_ID], 2);
  second.change(Commands.PrincipalRemove, { subject: restorePrincipalOf('02'.repeat(16)) });
  t.equal(login(second, old.rootToken), 'OK');
  t.equal(login(second, first.rootToken), 'UNAUTHENTICATED');
});

t.test('an old node is told to stop serving only by a cluster that can grant', async (t) => {
  const node = restore(oldCluster());
  const call = (id = OLD_ID) => node.replica.predecessor.judge(id);
  t.equal(call('09'.repeat(16)), null, 'a stranger is none');
  const waiter = node.root.send([node.acquire('a', { waitMs: 3 * GRACE_MS })], 3 * GRACE_MS);
  node.pass(100);
  for (let ms = 0; ms < GRACE_MS + 2_000; ms += 1_000) {
    if (call() !== PeerVerdict.BeingReplaced) t.fail(`production is stopped after ${ms} ms`);
    node.pass(1_000);
  }
  t.equal(acquire(node), 'OVERLOADED');
  t.notOk(node.root.replies.get(waiter)?.code === 0, 'the wait does not run out meanwhile');
  t.equal(shorten(node), 'CONFLICT');
  t.ok(counters(node)['restore_estimate_ms_left']! >= ESTIMATE_MS - 1_000, 'nor does the estimate');
  node.pass(OLD_NODE_SILENT_MS);
  t.equal(shorten(node), 'OK');
  t.equal(acquire(node), 'OK');
  t.equal(call(), PeerVerdict.Replaced);
  t.equal(acquire(node), 'OK', 'a node that comes back does not stop the new cluster');
});

t.test('the first token is above those of any election of the old nodes meanwhile', async (t) => {
  const endings: Record<string, (node: LoneLeader) => unknown> = {
    'the wait is shortened': shorten,
    'the wait runs out': (node) => node.pass(GRACE_MS),
  };
  for (const [name, end] of Object.entries(endings)) {
    const node = restore(oldCluster());
    const waiter = node.root.send([node.acquire('a', { waitMs: 3 * GRACE_MS })], 3 * GRACE_MS);
    node.pass(5_000);
    const oldToken = electionFloor(node.unixMs);
    end(node);
    node.pass(100);
    t.ok(grantIn(node.root.replies.get(waiter)!).token > oldToken, name);
  }
  const node = restore(oldCluster().enable());
  node.pass(GRACE_MS + 5_000);
  const oldToken = electionFloor(node.unixMs);
  const worker = node.connect(node.principal('late'));
  node.change(Commands.PrincipalRemove, OWN);
  t.equal(acquire(node, worker), 'OK');
  t.ok(machineOf(node).revision > oldToken, 'it is opened after the wait');
});

t.test('a cluster that was never opened stops no serving node, even after its wait', async (t) => {
  const node = restore(oldCluster().enable());
  node.pass(GRACE_MS + 1_000);
  t.equal(node.replica.predecessor.judge(OLD_ID), PeerVerdict.BeingReplaced);
});

t.test('old nodes that call late begin the wait again', async (t) => {
  const node = restore(oldCluster());
  const waiter = node.root.send([node.acquire('a', { waitMs: 3 * GRACE_MS })], 3 * GRACE_MS);
  node.pass(GRACE_MS - 1_000);
  node.replica.predecessor.judge(OLD_ID);
  node.pass(2 * ESTIMATE_MS);
  t.notOk(node.root.replies.get(waiter)?.code === 0, 'a lease of the old nodes may still last');
  t.equal(acquire(node), 'LOCK_BUSY');
  t.equal(shorten(node), 'OK');
  node.pass(100);
  t.equal(node.root.replies.get(waiter)?.code, 0);
});

t.test('the wait that has begun again survives a restart', async (t) => {
  const moments = { 'in the wait': GRACE_MS - 1_000, 'after the wait': GRACE_MS + 1_000 };
  for (const [name, ms] of Object.entries(moments)) {
    const node = restore(oldCluster().enable());
    node.pass(ms);
    node.replica.predecessor.judge(OLD_ID);
    node.pass(OLD_NODE_SILENT_MS + 1_000);
    node.startFrom(machineOf(node));
    const worker = node.connect(node.principal('late', 'admin'));
    node.change(Commands.PrincipalRemove, OWN);
    t.ok(counters(node)['restore_estimate_ms_left']! > ESTIMATE_MS / 2, `${name}: the estimate`);
    node.pass(GRACE_MS);
    t.equal(acquire(node, worker), 'LOCK_BUSY', name);
    t.equal(outcomeOf(node.ask(Commands.ShortenGrace, { graceMs: 0 }, worker)), 'OK');
    t.equal(acquire(node, worker), 'OK');
  }
});

t.test('old nodes that go on calling do not fill the log with jumps', async (t) => {
  const node = restore(oldCluster());
  const callFor = (seconds: number) => {
    for (let second = 0; second < seconds; second += 1) {
      node.replica.predecessor.judge(OLD_ID);
      node.pass(1_000);
    }
    return machineOf(node).revision;
  };
  node.pass(5_000);
  t.equal(callFor(3), callFor(30));
});

t.test('a member that was behind does not hold back a cluster that has granted', async (t) => {
  const node = restore(oldCluster());
  node.pass(100);
  t.strictSame([shorten(node), acquire(node)], ['OK', 'OK']);
  node.replica.predecessor.onReport(2, Condition.OldNodeCalls);
  t.equal(acquire(node), 'OK');
});

t.test('calls that reach only a follower hold the leader back', async (t) => {
  const [leader, follower] = [restore(oldCluster()), restore(oldCluster())];
  const report = () => {
    follower.pass(20);
    const reply = new Message(MessageKind.HeartbeatReply, 2, 1);
    reply.hintTerm = Reflect.get(follower.replica, 'state').conditions.own;
    leader.replica.onMessage(reply);
  };
  follower.replica.predecessor.judge(OLD_ID);
  report();
  t.strictSame([shorten(leader), acquire(leader)], ['CONFLICT', 'OVERLOADED']);
  follower.pass(OLD_NODE_SILENT_MS);
  report();
  t.equal(shorten(leader), 'OK');
});

t.test('of two restores of one cluster, the later replaces the earlier', async (t) => {
  const old = machineOf(oldCluster());
  const [first, second] = ['f', '0'].map((digit, at) => {
    const id = successorId([OLD_ID], digit.repeat(32), 1_800_000_000 + at);
    const mark = { replaces: [OLD_ID], savedAt: 1, estimateMs: 1, tokenHash: '' };
    const inputs = { unixSeconds: 2, ageSeconds: 1, revisionFloor: 0, graceMs: 1, mark };
    return old.restored(inputs, wordsOf(Buffer.from(id, 'hex')));
  }) as [LockMachine, LockMachine];
  t.ok(isReplacedBy(first.clusterId, second));
  t.notOk(isReplacedBy(second.clusterId, first));
  const afterFastClock = successorId([second.clusterId, OLD_ID], 'a'.repeat(32), 1_700_000_000);
  t.notOk(isReplacedBy(afterFastClock, second), 'no cluster replaces its own successor');
});

t.test('a copy tells nobody to stop', async (t) => {
  const node = restore(oldCluster(), []);
  t.equal(shorten(node), 'OK');
  t.equal(node.replica.predecessor.judge(OLD_ID), null);
});

t.test('nothing is granted while a shard of the old cluster calls', async (t) => {
  const node = restore(oldCluster().enable());
  const call = (to: string, origin: object) => {
    const syncText = encodeMessage({ to, from: '09'.repeat(16), token: '', seen: {} } as never);
    const caller = node.connect(node.rootToken, origin);
    caller.connection.hasHandshake = false;
    caller.call(operationOf(Commands.ShardExchange, { syncText }));
    return counters(node)['restore_caller'];
  };
  t.equal(call('08'.repeat(16), { isTls: true, nodeId: 1 }), 0, 'not for another cluster');
  t.equal(call(OLD_ID, { isTls: true, nodeId: 0 }), 0, 'not without a node’s certificate');
  t.equal(call(OLD_ID, { isTls: true, nodeId: 1 }), 2);
  t.match(node.ask(Commands.ShortenGrace, { graceMs: 0 }).message, /--layout-from/);
  node.pass(OLD_SHARD_SILENT_MS);
  t.equal(shorten(node), 'OK');
});
