/** An idle node wakes once a heartbeat, and keeps Raft's timing. Its timers are moved by hand. */
import t, { type Test } from 'tap';
import { Entry, EntryKind, Message, MessageKind } from '../../../src/core/raft/message.js';
import { ELECTION_TICKS_MAX, ELECTION_TICKS_MIN, TICK_MS } from '../../../src/limits.js';
import { FEATURE_LEVEL_FLOOR } from '../../../src/schema/commands.js';
import { Ticker } from '../../../src/server/ticker.js';
import { entries, Follower } from '../replica/follower.js';

/** A replica under a Ticker, connected as a node connects them. */
function tickedNode(t: Test) {
  const follower = new Follower();
  const { replica } = follower;
  const node = { follower, wakes: 0, ticks: 0, lateMs: 0, receive, pass };
  let timer = { atMs: Number.POSITIVE_INFINITY, fire: (): void => undefined };
  const nowMs = () => follower.nowUs / 1_000;
  const startTimer = (fire: () => void, ms: number) => {
    timer = { atMs: nowMs() + ms, fire };
    return {} as NodeJS.Timeout;
  };
  const onTicks = (ticks: number, lateMs: number) => {
    node.ticks += ticks;
    node.lateMs = Math.max(node.lateMs, lateMs);
    replica.runTimers();
  };
  const owner = { onTicks, turn, idleMs: () => replica.idleMs() };
  const ticker = new Ticker(owner, nowMs, startTimer);
  function turn() {
    ticker.catchUp();
    follower.settle();
    ticker.review();
  }
  function receive(kind: MessageKind, from: number, term: number, fields = {}) {
    ticker.catchUp();
    replica.onMessage(Object.assign(new Message(kind, from, 2), { term, ...fields }));
    turn();
  }
  /** Returns early when `isDone`. */
  function pass(ms: number, isDone = () => false) {
    for (const untilMs = nowMs() + ms; nowMs() < untilMs && !isDone(); ) {
      follower.nowUs += 500;
      if (nowMs() < timer.atMs) continue;
      node.wakes += 1;
      timer.fire();
    }
  }
  ticker.start();
  t.teardown(() => ticker.stop());
  return node;
}

function following(t: Test) {
  const node = tickedNode(t);
  for (let beat = 0; beat < 40; beat += 1) {
    node.pass(50);
    node.receive(MessageKind.Heartbeat, 1, 1);
  }
  return node;
}

const sentOf = (node: { follower: Follower }, kind: MessageKind) =>
  node.follower.sent.filter((sent) => sent.kind === kind);

t.test('a follower that gets its heartbeats needs no timer, and counts every tick', async (t) => {
  const node = following(t);
  t.ok(node.wakes <= 8, `${node.wakes} wakes in two seconds`);
  t.ok(node.ticks >= 195 && node.ticks <= 205, `${node.ticks} ticks`);
  t.ok(node.lateMs < 1);
});

t.test('a follower campaigns within the election timeout after the last heartbeat', async (t) => {
  const node = following(t);
  const lastUs = node.follower.nowUs;
  node.pass(1_000, () => sentOf(node, MessageKind.PreVote).length > 0);
  const afterMs = (node.follower.nowUs - lastUs) / 1_000;
  t.ok(afterMs >= (ELECTION_TICKS_MIN - 1) * TICK_MS, `${afterMs} ms`);
  t.ok(afterMs <= (ELECTION_TICKS_MAX + 2) * TICK_MS, `${afterMs} ms`);
});

t.test('a stall is measured while the node sleeps', async (t) => {
  const node = following(t);
  node.follower.nowUs += 400_000;
  node.receive(MessageKind.Heartbeat, 1, 1);
  t.ok(node.lateMs > 330, `${node.lateMs} ms`);
});

t.test('a node ticks again while an acknowledgement waits for the disk', async (t) => {
  const node = following(t);
  node.follower.isDiskBusy = true;
  const noOp = new Entry(1, 1, EntryKind.NoOp, entries[0]!.data);
  node.receive(MessageKind.Append, 1, 1, { index: 0, logTerm: 0, entries: [noOp] });
  node.wakes = 0;
  node.pass(45);
  t.equal(node.wakes, 4);
});

t.test('an idle leader wakes only for its heartbeats, every 50 ms', async (t) => {
  const node = tickedNode(t);
  node.follower.peerLevel = FEATURE_LEVEL_FLOOR;
  node.pass(1_000, () => sentOf(node, MessageKind.PreVote).length > 0);
  node.receive(MessageKind.PreVoteReply, 1, 2);
  node.receive(MessageKind.VoteReply, 1, 2);
  node.receive(MessageKind.AppendReply, 1, 2, { index: 1 });
  t.ok(node.follower.replica.isServing);
  const beatsMs: number[] = [];
  node.wakes = 0;
  for (let beat = 0; beat < 40; beat += 1) {
    node.follower.sent.length = 0;
    node.pass(200, () => sentOf(node, MessageKind.Heartbeat).length > 0);
    beatsMs.push(node.follower.nowUs / 1_000);
    node.receive(MessageKind.HeartbeatReply, 1, 2);
  }
  const gapsMs = beatsMs.slice(2).map((atMs, at) => atMs - beatsMs[at + 1]!);
  t.ok(Math.min(...gapsMs) > 47 && Math.max(...gapsMs) < 53, `gaps of ${gapsMs} ms`);
  t.ok(node.wakes <= 45, `${node.wakes} wakes`);
});
