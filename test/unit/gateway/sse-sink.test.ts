/** Server-sent events on a real socket, when more was written than the socket takes. */
import t from 'tap';
import { chooseEngine } from '../../../src/gateway/http/engines/choose-engine.js';
import type { HttpCall } from '../../../src/gateway/http/requests/http-call.js';
import { SseSink } from '../../../src/gateway/http/streams/sinks.js';
import { SseClient } from '../../cluster/harness/http-client.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { uwsSkip } from '../../cluster/http/engines.js';

/** 24 MB: several times what the kernel takes. */
const MESSAGES = 2_400;
const DATA = { text: 'x'.repeat(10_000) };

for (const name of ['node', 'uws'] as const) {
  const skip = name === 'uws' && uwsSkip();
  t.test(
    `${name}: the backlog leaves as the reader reads, then more is taken`,
    { skip },
    async (t) => {
      const freedAt: number[] = [];
      const onCall = (call: HttpCall): void => {
        const sink = new SseSink(call);
        call.beginStream([], () => freedAt.push(reader.messages.length));
        for (let revision = 1; revision <= MESSAGES; revision += 1)
          sink.send('big', revision, DATA);
        t.ok(sink.isBlocked);
      };
      const server = chooseEngine(name).createServer({
        onCall,
        onUpgrade: () => null,
      });
      const port = await server.listen('127.0.0.1', 0);
      t.teardown(() => server.close());
      const reader = new SseClient(`http://127.0.0.1:${port}/`);
      t.teardown(() => reader.close());
      await waitFor(
        'every message',
        () => reader.messages.length === MESSAGES && freedAt.length > 0,
      );
      t.ok((freedAt[0] ?? 0) > MESSAGES / 3, `free again when ${freedAt} had been read`);
    },
  );
}
