/** A follower bounds its relays, and ends them with the term. */
import t from 'tap';
import { Message, MessageKind } from '../../../src/core/raft/message.js';
import { Connection } from '../../../src/replica/connections/connection.js';
import { RELAY_DIALS_MAX, RELAYS_MAX } from '../../../src/replica/limits.js';
import type { RelayEvents } from '../../../src/replica/ports.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { beginFrame, endFrame } from '../../../src/wire/client/frame.js';
import { decodeReplies } from '../../../src/wire/client/reply-decoder.js';
import { encodeRequest } from '../../../src/wire/client/request.js';
import { OutBuffer } from '../../../src/wire/msgpack/out-buffer.js';
import { Follower } from './follower.js';

function follow({ replica }: Follower, leaderId: number, term: number): void {
  replica.onMessage(Object.assign(new Message(MessageKind.Heartbeat, leaderId, 2), { term }));
  replica.turn();
}

function following(): Follower {
  const node = new Follower();
  follow(node, 1, 1);
  return node;
}

/** A client that has asked for a relay. */
class Caller {
  readonly connection: Connection = new Connection(1, 1, this, 'test');
  readonly backlogBytes = 0;
  codes: number[] = [];
  events: RelayEvents | undefined;
  isEnded = false;
  pauseReading = () => undefined;
  resumeReading = () => undefined;

  constructor(
    private readonly node: Follower,
    deadlineMs = 60_000,
  ) {
    node.replica.connectionOpened(this.connection);
    this.send([CommandKind.Hello, 1]);
    this.codes = [];
    this.send([CommandKind.Relay], deadlineMs);
  }

  send(operation: (number | string)[], deadlineMs = 60_000): void {
    const out = new OutBuffer(64);
    const position = beginFrame(out);
    encodeRequest(out, 1, deadlineMs, operation);
    endFrame(out, position, 1);
    this.node.replica.receive(this.connection, out.bytes, 4, out.length);
    this.node.replica.turn();
  }

  flush(): void {
    const { out } = this.connection;
    this.connection.sealFrame();
    this.codes.push(...decodeReplies(out.bytes, 4, out.length)!.map(({ code }) => code));
    out.clear();
  }

  close(): void {
    this.connection.closed = true;
    this.node.replica.connectionClosed(this.connection);
  }

  relay(_leaderId: number, events: RelayEvents) {
    this.events = events;
    const start = (): void => {
      this.flush();
      this.close();
    };
    const end = (): void => {
      this.isEnded = true;
    };
    return { start, end };
  }
}

t.test('relays and their dials are bounded, and a caller that leaves makes room', async (t) => {
  const node = following();
  const callers = Array.from({ length: RELAYS_MAX }, () => new Caller(node));
  const dials = () => callers.filter(({ events }) => events).length;
  t.equal(dials(), RELAY_DIALS_MAX);
  callers[0]!.events!.onAccepted();
  t.strictSame(new Caller(node).codes, [ErrorCode.Overloaded]);
  callers[1]!.close();
  t.strictSame(new Caller(node).codes, []);
  t.strictSame([dials(), callers[1]!.isEnded], [RELAY_DIALS_MAX + 2, true]);
  t.ok(callers.at(-1)!.events, 'the newest comes first, because it has the most time left');
  t.equal(node.replica.relays.openCount, 1);
});

t.test('a new term ends the open relays, and redirects those that wait', async (t) => {
  for (const leaderId of [1, 3]) {
    const node = following();
    const [open, dialling] = [new Caller(node), new Caller(node)];
    open.events!.onAccepted();
    follow(node, leaderId, 2);
    t.strictSame([open.codes, dialling.codes], [[ErrorCode.Ok], [ErrorCode.NotLeader]]);
    t.strictSame([open.isEnded, dialling.isEnded, node.replica.relays.openCount], [true, true, 0]);
  }
});

t.test('a follower that misses its leader for a while keeps its relays', async (t) => {
  const node = following();
  const open = new Caller(node);
  open.events!.onAccepted();
  for (let tick = 0; tick < 100; tick += 1) {
    node.nowUs += 20_000;
    node.replica.runTimers();
    node.replica.turn();
  }
  t.equal(node.replica.health().leaderId, 0);
  follow(node, 1, 1);
  t.equal(open.isEnded, false);
});

t.test(
  'a caller is redirected if the leader refuses, or is silent until the deadline',
  async (t) => {
    const node = following();
    const [refused, late] = [new Caller(node), new Caller(node, 20)];
    refused.events!.onEnd();
    node.nowUs += 20_000;
    node.replica.runTimers();
    node.replica.turn();
    t.strictSame([refused.codes, late.codes], [[ErrorCode.NotLeader], [ErrorCode.NotLeader]]);
    t.strictSame(new Caller(new Follower()).codes, [ErrorCode.NoQuorum]);
  },
);

t.test('a request that is sent during the dial prevents the relay', async (t) => {
  const node = following();
  const caller = new Caller(node);
  caller.send([CommandKind.Get, 'a']);
  caller.events!.onAccepted();
  node.replica.turn();
  t.strictSame([caller.codes, caller.isEnded], [[ErrorCode.BadRequest], true]);
});
