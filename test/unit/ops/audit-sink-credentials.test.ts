/** How an HTTP sink gets its credentials. No message shows them. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import t from 'tap';
import { type Sink, sinkOf } from '../../../src/ops/audit-export/sinks.js';

const seen: unknown[] = [];
const server = createServer((request, response) => {
  seen.push(request.headers.authorization);
  response.setHeader('connection', 'close').end();
});
await once(server.listen(0, '127.0.0.1').unref(), 'listening');
const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
const deliver = (sink: Sink) => sink.deliver([{ id: 'a' }], new AbortController().signal);

t.test('a password in the URL is sent as Basic authentication', async (t) => {
  t.equal(await deliver(sinkOf(`HTTP://audit:s%2Fé@100%@${host}/in`)), 'taken');
  t.equal(seen.pop(), `Basic ${Buffer.from('audit:s/é@100%').toString('base64')}`);
  t.throws(() => sinkOf(`http://audit:open/sesame@${host}`), {
    message: /^--to: is not a valid URL(?!.*sesame)/,
  });
});

t.test('a header file is read for each request', async (t) => {
  const file = `${t.testdir({ headers: '\ufeff# a note\r\nAuthorization: one\r\n' })}/headers`;
  const sink = sinkOf(`http://${host}`, false, file);
  await deliver(sink);
  writeFileSync(file, 'a secret without a name');
  t.strictSame(await deliver(sink), { unreachable: '--header-file: line 1 is not "Name: value"' });
  t.throws(() => sinkOf(`http://${host}`, false, file), /line 1 is not/);
  writeFileSync(file, 'authorization:two');
  await deliver(sink);
  t.strictSame(seen, ['one', 'two']);
  t.throws(() => sinkOf(`${file}.jsonl`, false, file), /needs an http or https URL/);
});
