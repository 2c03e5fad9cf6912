/** The rings of I/O threads, and which thread gets a connection. */
import { once } from 'node:events';
import net from 'node:net';
import t, { type Test } from 'tap';
import type { ByteSocket } from '../../../src/net/byte-socket.js';
import { IO_RING_BYTES, RECORD_BYTES_MAX } from '../../../src/net/limits.js';
import type { IoThreadsOptions } from '../../../src/net/threads/io-threads.js';
import { RecordRing } from '../../../src/net/threads/record-ring.js';
import { autoThreadCount } from '../../../src/server/io-threads.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { NEEDS_THREADS, startThreads } from './both-ways.js';
import { RawClient } from './raw-client.js';

async function echoServer(t: Test, options: Partial<IoThreadsOptions> = {}) {
  const threads = await startThreads(t, options);
  const sockets: ByteSocket[] = [];
  const server = net.createServer((accepted) => {
    const socket: ByteSocket = threads.take(accepted, 'client') ?? accepted;
    sockets.push(socket.on('data', (chunk) => socket.write(chunk)).on('error', String));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close());
  const connect = async (): Promise<RawClient> => {
    const client = new RawClient(t, (server.address() as net.AddressInfo).port);
    client.send(Buffer.from('.'));
    await client.bytes(1);
    return client;
  };
  return { threads, sockets, connect };
}

t.test('records stay whole and in order while the ring and its counters wrap', async (t) => {
  const ring = new RecordRing();
  const cells = new Int32Array(ring.memory);
  [cells[0], cells[16]] = [2 ** 31 - 1_024, 2 ** 31 - 1_024];
  const lengths = [0, 1, 7, 8, 96, 97, 5_001, RECORD_BYTES_MAX, RECORD_BYTES_MAX - 9];
  const bytesOf = (at: number) => Buffer.alloc(lengths[at % lengths.length]!, `${at},`);
  let [written, read, wrong] = [0, 0, 0];
  for (let round = 0; round < 100; round += 1) {
    while (ring.put(3, written, bytesOf(written), bytesOf(written).length)) written += 1;
    ring.drain((kind, slot, start, end) => {
      if (kind !== 3 || slot !== read || !ring.copy(start, end).equals(bytesOf(read))) wrong += 1;
      read += 1;
    });
  }
  t.strictSame([wrong, read, written > 1_000], [0, written, true]);
});

t.test('a reader sleeps only on an empty ring, and is woken once', async (t) => {
  const ring = new RecordRing();
  t.ok(ring.trySleep());
  ring.put(1, 0, Buffer.alloc(0), 0);
  t.strictSame([ring.takeSleeper(), ring.takeSleeper(), ring.trySleep()], [true, false, false]);
});

t.test('auto leaves two cores to the rest of the node', async (t) => {
  t.strictSame([1, 2, 3, 4, 5, 6, 64].map(autoThreadCount), [0, 0, 0, 2, 3, 4, 4]);
});

t.test('the first connections stay put, and the rest spread evenly', NEEDS_THREADS, async (t) => {
  const { threads, connect } = await echoServer(t, { count: 2, keptMax: 3 });
  for (let count = 0; count < 9; count += 1) await connect();
  t.strictSame(threads.connectionCounts, [3, 3]);
});

t.test('without a free descriptor a connection is served in place', NEEDS_THREADS, async (t) => {
  const { threads, connect } = await echoServer(t, { duplicate: () => -1 });
  await connect();
  t.strictSame(threads.connectionCounts, [0]);
});

t.test('a closed socket cannot reach the next one in its slot', NEEDS_THREADS, async (t) => {
  const { threads, sockets, connect } = await echoServer(t);
  (await connect()).socket.destroy();
  await waitFor('the slot', () => threads.connectionCounts[0] === 0);
  const next = await connect();
  sockets[0]!.write('secret');
  for (const method of ['pause', 'end', 'destroy'] as const) sockets[0]![method]();
  next.send(Buffer.from('own'));
  t.equal(String(await next.bytes(4)), '.own');
});

t.test('floods far larger than the rings arrive whole', NEEDS_THREADS, async (t) => {
  const { connect } = await echoServer(t);
  const flood = async (pattern: string): Promise<boolean> => {
    const [client, bytes] = [await connect(), Buffer.alloc(8 * IO_RING_BYTES, pattern)];
    client.send(bytes);
    return (await client.bytes(1 + bytes.length)).subarray(1).equals(bytes);
  };
  // So many also exceed the thread's queue, and both threads then wait for room.
  const floods = Array.from({ length: 24 }, (_, at) => flood(`flood ${at}, `));
  t.strictSame(await Promise.all(floods), Array(24).fill(true));
});

t.test('a failed thread closes its sockets and is reported once', NEEDS_THREADS, async (t) => {
  const reasons: string[] = [];
  const onFailure = (reason: string): void => void reasons.push(reason);
  const threads = await startThreads(t, { duplicate: () => 2 ** 30, onFailure });
  await once(threads.take(new net.Socket(), 'client')!, 'close');
  await threads.close();
  t.equal(reasons.length, 1);
  t.match(reasons[0], /fd type/);
});
