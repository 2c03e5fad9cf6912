/** A watch that is refused by one node goes on: it never ends in silence. */

import t from 'tap';
import { ClientContext } from '../../../../src/client/context.js';
import { ErrorCode } from '../../../../src/client/errors.js';
import { ClusterAddresses } from '../../../../src/client/failover/cluster-addresses.js';
import { WatchStream } from '../../../../src/client/streams/watch.js';
import { beginFrame, endFrame } from '../../../../src/wire/client/frame.js';
import { encodeFields, encodeRefusal } from '../../../../src/wire/client/reply.js';
import type { Dial, TransportEvents } from '../../../../src/wire/client/transport.js';
import { encodeCompacted, encodeEvents, putEvent } from '../../../../src/wire/client/watch.js';
import { OutBuffer } from '../../../../src/wire/msgpack/out-buffer.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import { FakeClock } from '../fake-clock.js';

/** Correlation number of the watch on its connection. */
const WATCH = 2;

/** Streams in memory, the newest last. */
class Streams {
  readonly clock = new FakeClock();
  readonly events: TransportEvents[] = [];
  readonly dial: Dial = (_endpoint, events) => {
    this.events.push(events);
    return { write: () => true, close: () => undefined };
  };

  /** The newest stream opens, its node accepts Hello, and the watch is sent. */
  async shakeHands(): Promise<void> {
    this.events.at(-1)?.onOpen();
    const handshake = [1, 1, 1, 1, 1, new Uint8Array(16), 1 << 20, [], null, null, 1];
    this.deliver((out) => encodeFields(out, 1, ErrorCode.Ok, 100, handshake));
    await new Promise(setImmediate);
  }

  /** The newest stream receives one reply, in one piece. */
  deliver(encode: (out: OutBuffer) => void): void {
    const out = new OutBuffer();
    const position = beginFrame(out);
    encode(out);
    endFrame(out, position, 1);
    this.events.at(-1)?.onBytes(out.take());
  }
}

function open(streams: Streams, recovers = true): WatchStream {
  const endpoints = [{ host: '127.0.0.1', port: 7_401 }];
  const nodes = {
    dial: streams.dial,
    addresses: new ClusterAddresses(streams.clock, { endpoints }),
  };
  const options = { fromRevision: 5, recovers };
  return new WatchStream(new ClientContext(streams.clock), nodes, [null, 'jobs/'], options);
}

t.test('a watch that gets COMPACTED asks again, for a snapshot', async (t) => {
  const streams = new Streams();
  const stream = open(streams);
  t.teardown(() => stream.close());
  await streams.shakeHands();
  streams.deliver((out) => encodeCompacted(out, WATCH, null, 9, 12));
  await streams.clock.until(() => streams.events.length === 2, 5_000);
  t.equal(streams.events.length, 2, 'another stream is opened');
});

t.test('a watch whose node shuts down resumes on another', async (t) => {
  const streams = new Streams();
  const stream = open(streams);
  t.teardown(() => stream.close());
  await streams.shakeHands();
  streams.deliver((out) => encodeRefusal(out, 0, ErrorCode.ShuttingDown, 'ending', -1, []));
  await streams.clock.until(() => streams.events.length === 2, 5_000);
  t.equal(streams.events.length, 2, 'another stream is opened');
});

t.test('I9: events before COMPACTED are delivered before the error', async (t) => {
  const streams = new Streams();
  const stream = open(streams, false);
  t.teardown(() => stream.close());
  await streams.shakeHands();
  const rows = new OutBuffer();
  putEvent(rows, 5, 1, Buffer.from('jobs/a'), 5, 0, 0, 1, 100);
  streams.deliver((out) => encodeEvents(out, WATCH, 100, rows, 1, 5));
  streams.deliver((out) => encodeCompacted(out, WATCH, null, 9, 12));
  matchExactly(t, await stream.next(), { type: 'granted', revision: 5 });
  await t.rejects(stream.next(), { code: 'COMPACTED' });
});

t.test('I9: no progress notification skips compacted events', async (t) => {
  const streams = new Streams();
  const stream = open(streams);
  t.teardown(() => stream.close());
  await streams.shakeHands();
  streams.deliver((out) => encodeCompacted(out, WATCH, null, 9, 12));
  await streams.clock.until(() => streams.events.length === 2, 5_000);
  t.equal(streams.events.length, 2, 'another stream is opened');
  await streams.shakeHands();
  streams.deliver((out) => encodeEvents(out, WATCH, 100, new OutBuffer(), 0, 12));
  streams.deliver((out) => encodeFields(out, WATCH, ErrorCode.Watching, 100, [[], 12, []]));
  matchExactly(t, await stream.next(), { type: 'snapshot', isFirst: true });
});

t.test('a watch that no node has room for fails, unless it had begun', async (t) => {
  const full = (out: OutBuffer) =>
    encodeRefusal(out, WATCH, ErrorCode.Limit, null, 1_000, ['watches']);
  const [first, second] = [new Streams(), new Streams()];
  const [refused, begun] = [open(first), open(second)];
  t.teardown(() => void [refused.close(), begun.close()]);
  await first.shakeHands();
  first.deliver(full);
  await second.shakeHands();
  second.deliver((out) => encodeEvents(out, WATCH, 100, new OutBuffer(), 0, 7));
  second.deliver(full);
  await second.clock.until(() => second.events.length === 2, 5_000);
  const pending = new Promise((resolve) => setImmediate(resolve));
  await t.rejects(Promise.race([refused.next(), pending]), {
    code: 'LIMIT',
    details: { field: 'watches' },
  });
});
