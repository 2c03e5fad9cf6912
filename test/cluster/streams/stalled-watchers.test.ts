/** Watchers that stop reading, on real sockets of each kind: held back, and then caught up. */
import { connect } from 'node:net';
import t from 'tap';
import { WebSocket } from 'ws';
import { NAME_BYTES_MAX } from '../../../src/limits.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { acquireOperation } from '../acceptance/operations.js';
import { endpointOf } from '../acceptance/raw-connection.js';
import { Cluster } from '../harness/cluster.js';
import { FrameClient } from '../harness/frame-client.js';
import { LeaderCaller } from '../harness/leader-caller.js';
import { waitFor } from '../harness/wait-for.js';

/** The node's own bound and one part, and what the kernel takes at both ends of a socket. */
const UNREAD_BYTES_MAX = 12 << 20;
/** Twice as many bytes, and more than these and the node's memory of events together. */
const EVENTS = 50_000;
/** The history is read at a low priority, so a busy machine slows it most. */
const CATCH_UP_MS_MAX = 300_000;
const AT_ONCE = 500;
const SSE = 'server-sent events';
const JSON_SOCKET = 'JSON in a WebSocket';
/** uWebSockets.js drops what is still unread some seconds after the node has ended a WebSocket. */
const MAY_BE_CLOSED =
  process.env['HOLDFAST_TEST_HTTP_ENGINE'] === 'uws' ? [SSE, JSON_SOCKET] : [SSE];

interface Pausable {
  pause(): unknown;
  resume(): unknown;
  on(event: string, listener: (bytes: Buffer) => void): unknown;
}

class Watcher {
  bytes = 0;
  /** The events that came in order, without a gap. */
  events = 0;
  private tail = '';
  private isClosed = false;

  constructor(
    readonly kind: string,
    readonly socket: Pausable,
  ) {
    socket.on('error', () => undefined); // the node is killed at the end
    socket.on('close', () => {
      this.isClosed = true;
    });
    socket.on(socket instanceof WebSocket ? 'message' : 'data', (bytes) => {
      this.bytes += bytes.length;
      const text = this.tail + bytes.toString('latin1');
      for (const [, key] of text.matchAll(/<(\d+)>/g))
        if (Number(key) === this.events) this.events += 1;
      this.tail = text.slice(-NAME_BYTES_MAX);
    });
  }

  /** HTTP hangs up on who takes nothing for 10 s, which the load lasts on a busy machine. */
  get isDone(): boolean {
    return this.events === EVENTS || (MAY_BE_CLOSED.includes(this.kind) && this.isClosed);
  }
}

async function watchersOf(cluster: Cluster): Promise<Watcher[]> {
  const base = cluster.httpUrl(1);
  const { host } = new URL(base);
  const frames = await new FrameClient(base).open();
  const hello = frames.frame(1, [CommandKind.Hello, 1, 'stalled', null]);
  const asked = Buffer.concat([hello, frames.frame(2, [CommandKind.Watch, null, ''])]);
  frames.socket.send(asked);
  const tcp = connect(endpointOf(cluster.endpoint(1)));
  tcp.write(asked);
  const sse = connect(endpointOf(host));
  sse.write(`GET /v1/watch HTTP/1.1\r\nhost: ${host}\r\naccept: text/event-stream\r\n\r\n`);
  return [
    new Watcher('TCP', tcp),
    new Watcher('frames in a WebSocket', frames.socket),
    new Watcher(JSON_SOCKET, new WebSocket(`ws://${host}/v1/watch`)),
    new Watcher(SSE, sse),
  ];
}

t.test('I9: a watcher that stops reading stays within its bound, and misses nothing', async (t) => {
  const cluster = await Cluster.start({ test: t, nodes: 1 });
  const counter = async (name: string) => (await cluster.status(1)).counters[name];
  const caller = new LeaderCaller(cluster);
  t.teardown(() => caller.close());
  const watchers = await watchersOf(cluster);
  await waitFor('all to watch', () => watchers.every(({ bytes }) => bytes > 0));
  for (const { socket } of watchers) socket.pause();
  for (let done = 0; done < EVENTS; done += AT_ONCE) {
    const keys = Array.from({ length: AT_ONCE }, (_, at) => String(done + at));
    await caller.callAll(
      keys.map((key) => acquireOperation(key, `<${key}>`.padEnd(NAME_BYTES_MAX, 'n'), 600_000)),
    );
  }
  t.equal(await counter('leases'), EVENTS, 'nobody else was held up');
  const sentBytes = (Number(await counter('watch_events_told')) * NAME_BYTES_MAX) / watchers.length;
  t.ok(sentBytes < UNREAD_BYTES_MAX, `${sentBytes} bytes wait for each`);
  for (const { socket } of watchers) socket.resume();
  for (const watcher of watchers) {
    await waitFor(`${watcher.kind} to catch up`, () => watcher.isDone, CATCH_UP_MS_MAX);
    t.pass(`${watcher.kind}: ${watcher.events} events`);
  }
});
