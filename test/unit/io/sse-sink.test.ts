/** Server-sent events on a real socket, when more was written than the socket takes. */
import t from 'tap';
import { freePorts } from '../../../src/cli/free-ports.js';
import { SseSink } from '../../../src/io/http/sinks.js';
import { type HttpCall, UwsServer } from '../../../src/io/http/uws-server.js';
import { SseClient } from '../../cluster/http-client.js';
import { waitFor } from '../../cluster/wait-for.js';

/** 24 MB: several times what the kernel takes. */
const MESSAGES = 2_400;
const DATA = { text: 'x'.repeat(10_000) };

t.test('what was held back leaves when the reader reads; only then is more taken', async (t) => {
  const freedAt: number[] = [];
  const onCall = (call: HttpCall): void => {
    const sink = new SseSink(call);
    call.beginStream([], () => freedAt.push(reader.messages.length));
    for (let revision = 1; revision <= MESSAGES; revision += 1) sink.send('big', revision, DATA);
    t.ok(sink.isBlocked);
  };
  const server = new UwsServer({ onCall, onUpgrade: () => null });
  const [port = 0] = await freePorts(1);
  await server.listen('127.0.0.1', port);
  t.teardown(() => server.close());
  const reader = new SseClient(`http://127.0.0.1:${port}/`);
  t.teardown(() => reader.close());
  await waitFor('every message', () => reader.messages.length === MESSAGES, 5_000);
  t.ok((freedAt[0] ?? 0) > MESSAGES / 3, `free again when ${freedAt} had been read`);
});
