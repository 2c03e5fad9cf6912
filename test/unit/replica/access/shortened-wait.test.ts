/** A shortened wait does not settle a call of an old node that came after it. */
import t, { type Test } from 'tap';
import { allowedHoldOf } from '../../../../src/core/locks/grace-length.js';
import type { LockMachine } from '../../../../src/core/locks/lock-machine.js';
import { followRestore } from '../../../../src/replica/write/after-restore.js';
import { Commands } from '../../../../src/schema/commands.js';
import { Caller } from '../../../../src/views/restore-status.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { LoneLeader, outcomeOf } from './lone-leader.js';

const OLD_ID = '07'.repeat(16);
const TTL_MS = 60_000;
const SETTINGS = {
  sessionTtlMsDefault: 5_000,
  sessionTtlMsGreatest: 5_000,
  leaseTtlMsGreatest: TTL_MS,
};

const machineOf = (node: LoneLeader): LockMachine => Reflect.get(node.replica, 'state').machine;
const acquire = (node: LoneLeader) =>
  outcomeOf(node.root.call(node.acquire('a', { ttlMs: TTL_MS })));

function clusters(): { old: LoneLeader; node: LoneLeader; restart: () => void } {
  const old = new LoneLeader(SETTINGS, undefined, null, 7);
  const backup = machineOf(old);
  const mark = { replaces: [OLD_ID], savedAt: 1, estimateMs: 0, tokenHash: '' };
  const graceMs = allowedHoldOf(backup);
  const inputs = { unixSeconds: 2, ageSeconds: 1, revisionFloor: 0, graceMs, mark };
  const restored = () => backup.restored(inputs, new Uint32Array(4).fill(0x01010101));
  const [first, second] = [restored(), restored()];
  const node = new LoneLeader();
  const term = Reflect.get(node, 'term');
  node.hasWallClock = true;
  node.startFrom(first);
  node.pass(1_000);
  const restart = () =>
    node.start(false, { index: second.appliedIndex, term, bytes: 1, machine: second });
  return { old, node, restart };
}

function checkOneHolder(t: Test, old: LoneLeader, node: LoneLeader): void {
  old.pass(15_000);
  node.pass(15_000);
  t.equal(acquire(old), 'LOCK_BUSY', 'the old lease lasts');
  t.not(acquire(node), 'OK', 'so the new cluster grants nothing');
}

for (const laterMs of [200, 0]) {
  t.test(`an old node calls ${laterMs} ms after the wait was shortened`, async (t) => {
    const { old, node } = clusters();
    node.change(Commands.ShortenGrace, { graceMs: 8_000 });
    node.pass(laterMs);
    t.equal(acquire(old), 'OK');
    node.replica.predecessor.judge(OLD_ID);
    checkOneHolder(t, old, node);
  });
}

t.test('an old node calls a member that has not applied the shortened wait yet', async (t) => {
  const { old, node, restart } = clusters();
  node.change(Commands.ShortenGrace, { graceMs: 8_000 });
  node.pass(2_000);
  restart();
  node.replica.runTimers();
  t.ok(machineOf(node).grantsFrom - machineOf(node).now > TTL_MS, 'the log is not applied');
  t.equal(acquire(old), 'OK');
  node.replica.predecessor.judge(OLD_ID);
  node.lead();
  checkOneHolder(t, old, node);
});

t.test('a retry of the request that shortened the wait settles no later call', async (t) => {
  const { old, node } = clusters();
  const fields = { actor: 'test', reason: 'a test', graceMs: 0 };
  const shorten = operationOf(Commands.ShortenGrace, fields, { request: 'shorten' });
  t.equal(outcomeOf(node.root.call(shorten)), 'OK');
  node.pass(1_000);
  t.equal(acquire(old), 'OK');
  // A follower that is cut off hears the old node now, and reports that four seconds later.
  old.pass(4_000);
  node.pass(4_000);
  node.replica.predecessor.onUnloggedCall(4_000);
  t.equal(outcomeOf(node.root.call(shorten)), 'OK');
  node.pass(100);
  node.replica.predecessor.onUnloggedCall(4_100);
  checkOneHolder(t, old, node);
});

t.test('an old node calls while the entry that shortens the wait is not applied', async (t) => {
  const { old, node } = clusters();
  const { predecessor } = node.replica;
  predecessor.judge(OLD_ID);
  while (predecessor.caller !== Caller.None) node.pass(10);
  // The clock has stood still, so the applied state has nearly the whole wait. The disk is slow.
  const fields = { actor: 'test', reason: 'a test', graceMs: 1_000 };
  node.root.send([operationOf(Commands.ShortenGrace, fields, { request: 'shorten' })]);
  t.equal(acquire(old), 'OK');
  predecessor.judge(OLD_ID);
  for (let tick = 0; tick < 40; tick += 1) {
    node.nowUs += 10_000;
    node.replica.runTimers();
    node.replica.turn();
  }
  checkOneHolder(t, old, node);
});

t.test('an old node calls a follower that has the shortened wait uncommitted', async (t) => {
  const { old, node, restart } = clusters();
  node.change(Commands.ShortenGrace, { graceMs: 8_000 });
  restart();
  const state = Reflect.get(node.replica, 'state');
  t.equal(acquire(old), 'OK');
  node.replica.predecessor.judge(OLD_ID);
  // The last heartbeat of the leader, which fails before it replicates anything more.
  node.nowUs += 50_000;
  state.freshness.onCommitted(state.raft.term, state.appliedIndex, state.appliedIndex, node.nowUs);
  followRestore(state);
  node.lead();
  checkOneHolder(t, old, node);
});

/** Lets time pass while no write becomes durable. */
function stall(node: LoneLeader, ms: number): void {
  for (let left = ms; left > 0; left -= 10) {
    node.nowUs += 10_000;
    node.replica.runTimers();
    node.replica.turn();
  }
}

t.test('a retry of a shortening that is not applied yet settles no later call', async (t) => {
  const { old, node } = clusters();
  const { predecessor } = node.replica;
  const fields = { actor: 'test', reason: 'a test', graceMs: 0 };
  const shorten = operationOf(Commands.ShortenGrace, fields, { request: 'shorten' });
  predecessor.judge(OLD_ID);
  stall(node, 3_100);
  node.root.send([shorten]);
  stall(node, 100);
  t.equal(acquire(old), 'OK');
  predecessor.judge(OLD_ID);
  stall(node, 3_100);
  old.pass(3_100);
  t.equal(outcomeOf(node.root.call(shorten)), 'OVERLOADED');
  t.equal(outcomeOf(node.root.call(shorten)), 'OK');
  checkOneHolder(t, old, node);
});

t.test('a call behind an unapplied restart and a shortening holds a waiter back', async (t) => {
  const { old, node } = clusters();
  const { predecessor } = node.replica;
  const waiter = node.root.send([node.acquire('a', { ttlMs: TTL_MS, waitMs: 50_000 })]);
  node.pass(100);
  t.equal(outcomeOf(node.root.replies.get(waiter)!), 'QUEUED');
  predecessor.judge(OLD_ID);
  stall(node, 3_100);
  const fields = { actor: 'test', reason: 'a test', graceMs: 500 };
  node.root.send([operationOf(Commands.ShortenGrace, fields, { request: 'shorten' })]);
  stall(node, 10);
  t.equal(acquire(old), 'OK');
  predecessor.judge(OLD_ID);
  stall(node, 4_000);
  node.root.send([operationOf(Commands.SessionOpen, {}, { request: 'any write' })]);
  stall(node, 10);
  node.pass(1_000);
  old.pass(5_010);
  t.equal(acquire(old), 'LOCK_BUSY', 'the old lease lasts');
  const reply = node.root.replies.get(waiter);
  t.not(reply && outcomeOf(reply), 'OK', 'so the waiter is not granted');
});

t.test('a new leader that does not serve yet holds a waiter back for its own call', async (t) => {
  const { old, node, restart } = clusters();
  const waiter = node.root.send([node.acquire('a', { ttlMs: TTL_MS, waitMs: 50_000 })]);
  node.pass(100);
  t.equal(outcomeOf(node.root.replies.get(waiter)!), 'QUEUED');
  node.change(Commands.ShortenGrace, { graceMs: 500 });
  restart();
  t.equal(acquire(old), 'OK');
  node.replica.predecessor.judge(OLD_ID);
  stall(node, 3_100);
  const { raft } = Reflect.get(node.replica, 'state');
  while (!raft.isProposing) {
    node.step();
    stall(node, 10);
  }
  // The first entry of the term is slow to commit, so the applied state has the whole period.
  stall(node, 1_500);
  t.notOk(node.replica.isServing);
  t.notOk(machineOf(node).hasGrantedSinceRestore);
  node.pass(1_000);
  old.pass(7_000);
  t.equal(acquire(old), 'LOCK_BUSY', 'the old lease lasts');
  t.notOk(machineOf(node).hasGrantedSinceRestore, 'so the waiter is not granted');
});
