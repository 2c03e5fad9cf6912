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
/**
 * HTTP may hang up on a reader that takes nothing for long, and on a busy machine the load lasts
 * that long. uWebSockets.js also drops what is still unread after the node has ended a WebSocket.
 */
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
  socket!: Pausable;
  isClosed = false;

  /** @param open starts a watch, from a revision if one is given. */
  constructor(
    readonly kind: string,
    private readonly open: (revision?: number) => Pausable,
  ) {
    this.follow(open());
  }

  /** Goes on after the last event that came, as a reader does whose stream was closed. */
  reopen(firstRevision: number): void {
    this.isClosed = false;
    this.follow(this.open(firstRevision + this.events));
  }

  private follow(socket: Pausable): void {
    this.socket = socket;
    let tail = '';
    socket.on('error', () => undefined); // the node is killed at the end
    socket.on('close', () => {
      this.isClosed = true;
    });
    socket.on(socket instanceof WebSocket ? 'message' : 'data', (bytes) => {
      this.bytes += bytes.length;
      const text = tail + bytes.toString('latin1');
      for (const [, key] of text.matchAll(/<(\d+)>/g))
        if (Number(key) === this.events) this.events += 1;
      tail = text.slice(-NAME_BYTES_MAX);
    });
  }
}

async function watchersOf(cluster: Cluster): Promise<Watcher[]> {
  const base = cluster.httpUrl(1);
  const { host } = new URL(base);
  const frames = await new FrameClient(base).open();
  const hello = frames.frame(1, [CommandKind.Hello, 1, 'stalled', null]);
  const asked = Buffer.concat([hello, frames.frame(2, [CommandKind.Watch, null, ''])]);
  frames.socket.send(asked);
  const send = (endpoint: string, bytes: string | Buffer) => {
    const socket = connect(endpointOf(endpoint));
    socket.write(bytes);
    return socket;
  };
  const target = (revision?: number) => `/v1/watch${revision ? `?revision=${revision}` : ''}`;
  const head = `HTTP/1.1\r\nhost: ${host}\r\naccept: text/event-stream\r\n\r\n`;
  return [
    new Watcher('TCP', () => send(cluster.endpoint(1), asked)),
    new Watcher('frames in a WebSocket', () => frames.socket),
    new Watcher(JSON_SOCKET, (revision) => new WebSocket(`ws://${host}${target(revision)}`)),
    new Watcher(SSE, (revision) => send(host, `GET ${target(revision)} ${head}`)),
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
  const firstRevision = (await cluster.status(1)).revision + 1;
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
    const isOver = () => watcher.events === EVENTS || watcher.isClosed;
    await waitFor(`${watcher.kind} to catch up`, isOver, CATCH_UP_MS_MAX);
    if (watcher.events < EVENTS && MAY_BE_CLOSED.includes(watcher.kind)) {
      watcher.reopen(firstRevision);
      await waitFor(`${watcher.kind} to catch up on a new stream`, isOver, CATCH_UP_MS_MAX);
    }
    t.equal(watcher.events, EVENTS, watcher.kind);
  }
});
