/** Each step in the life of a connection lets the node send the heartbeats that are overdue. */
import { once } from 'node:events';
import net from 'node:net';
import t from 'tap';
import { Acceptor } from '../../../src/net/acceptor.js';
import type { ByteSocket } from '../../../src/net/byte-socket.js';
import { RECORD_BYTES_MAX } from '../../../src/net/limits.js';
import { OPEN_POLICY } from '../../../src/net/port-policy.js';
import { type Duplicate, loadDuplicate } from '../../../src/net/threads/descriptors.js';
import { RecordRing } from '../../../src/net/threads/record-ring.js';
import { Order, Report } from '../../../src/net/threads/records.js';
import { Reporter } from '../../../src/net/threads/reporter.js';
import { SocketPump } from '../../../src/net/threads/socket-pump.js';
import { NEEDS_THREADS, testBothWays, threadsFor } from './both-ways.js';

testBothWays('a port reports its work when a connection opens, ends and closes', async (t) => {
  const calls: true[] = [];
  const policy = { ...OPEN_POLICY, onSocketWork: () => void calls.push(true) };
  const reported: string[] = [];
  const step = (name: string): void => {
    if (calls.splice(0).length > 0) reported.push(name);
  };
  const server = net.createServer().listen(0, '127.0.0.1');
  t.teardown(() => void server.close());
  const threads = await threadsFor(t, policy);
  const closed = new Promise<void>((resolve) => {
    const serve = (socket: ByteSocket): void => {
      step('open');
      for (const name of ['end', 'close']) socket.on(name, () => step(name));
      socket.on('close', resolve).resume();
    };
    const port = { port: 'client', connectionsMax: 1, farewell: String } as const;
    const acceptor = new Acceptor({ ...port, policy, threads, serve });
    server.on('connection', (socket) => acceptor.accept(socket));
  });
  if (!server.listening) await once(server, 'listening');
  net.connect((server.address() as net.AddressInfo).port, '127.0.0.1').end();
  await closed;
  t.strictSame(reported, ['open', 'end', 'close']);
});

t.test('an I/O thread can take orders after each step of a socket', NEEDS_THREADS, async (t) => {
  const duplicate = (await loadDuplicate()) as Duplicate;
  const server = net.createServer({ pauseOnConnect: true }).listen(0, '127.0.0.1');
  t.teardown(() => void server.close());
  await once(server, 'listening');
  net.connect((server.address() as net.AddressInfo).port, '127.0.0.1').end('.');
  const [accepted] = await once(server, 'connection');
  const reports = new RecordRing();
  const reporter = new Reporter(reports, () => undefined);
  /** The reports between one chance to take orders and the next. */
  const steps: number[][] = [];
  const onWork = (): void => {
    steps.push([]);
    reports.drain((report) => steps.at(-1)!.push(report));
  };
  const onClose = (slot: number): void => void reporter.send(Report.Closed, slot);
  const host = {
    reporter,
    backlogs: new Int32Array(1),
    onQueued: () => undefined,
    onWork,
    onClose,
  };
  const pump = new SocketPump(host, 0, duplicate(accepted), false, true);
  accepted.destroy();
  await once(pump.socket, 'end');
  pump.end();
  await once(pump.socket, 'close');
  t.strictSame(steps, [[Report.Data], [Report.Ended], [Report.Finished], [Report.Closed]]);
});

t.test('a ring that makes the main thread wait counts as crowded', async (t) => {
  const [ring, bytes] = [new RecordRing(), Buffer.alloc(RECORD_BYTES_MAX)];
  const states = new Set<string>();
  for (let length = RECORD_BYTES_MAX; length > 0; length -= 1_001) {
    while (ring.put(Order.Write, 0, bytes, length));
    states.add(`full ${ring.isCrowded}`);
    ring.drain(() => undefined);
    states.add(`empty ${ring.isCrowded}`);
  }
  t.strictSame([...states], ['full true', 'empty false']);
});
