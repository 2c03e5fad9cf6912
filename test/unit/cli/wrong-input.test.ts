/** A flag names a dump by mistake, or an address leads to a download. Neither is read whole. */
import fs from 'node:fs';
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import t from 'tap';
import { MIB } from '../../../src/collections/units.js';
import { HttpSink } from '../../../src/ops/audit-export/sinks.js';
import { requestJson } from '../../../src/ops/cluster/http-request.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';

const directory = t.testdir();
const at = (name: string): string => path.join(directory, name);
const [DUMP, DUMP_BYTES] = [at('BACKUP.json'), 65 * MIB];
fs.writeFileSync(DUMP, '');
fs.truncateSync(DUMP, DUMP_BYTES);

const NOBODY = '127.0.0.1:1';
const SEND = ['audit', 'send', '--once', '--to'];
const ISSUER = ['auth', 'issuer', 'add', 'ci', '--issuer', 'https://ci.example', '--audience', 'a'];

for (const [name, words] of Object.entries({
  token: ['get', 'a', '--auth-token-file', DUMP],
  'endless token': ['get', 'a', '--auth-token-file', '/dev/zero'],
  CA: ['get', 'a', '--tls-ca', DUMP],
  'node certificate': [
    ...['serve', '--check', '--data', at('data'), '--node-id', '1'],
    ...['--peers', `1=${NOBODY}`, '--clients', '1=127.0.0.1:2'],
    ...['--tls-ca', DUMP, '--tls-cert', DUMP, '--tls-key', DUMP],
  ],
  'key set': [...ISSUER, '--jwks-file', DUMP],
  checkpoint: [...SEND, at('events'), '--checkpoint', DUMP],
  headers: [...SEND, `http://${NOBODY}/`, '--checkpoint', at('new'), '--header-file', DUMP],
  backup: ['verify', '--backup', directory],
})) {
  t.test(`a dump as the ${name} is refused for its size`, async (t) => {
    const { status, out, err } = await runInProcess(
      words,
      words[0] === 'serve' ? undefined : NOBODY,
    );
    t.not(status, 0);
    t.match(out + err, /larger than 64 MiB/);
  });
}

t.test('a dump as the dead letters is refused, and stays', async (t) => {
  const words = ['audit', 'retry', '--to', at('events'), '--dead-letters', DUMP];
  t.match((await runInProcess(words, NOBODY)).err, /line 1 is not a dead letter/);
  t.equal(fs.statSync(DUMP).size, DUMP_BYTES);
});

t.test('an answer is read only as far as it is needed', async (t) => {
  const piece = Buffer.alloc(MIB, ' ');
  let ends = 0;
  const server = http.createServer(async (_, response) => {
    response.on('finish', () => (ends += 1)).writeHead(400);
    for (let count = 0; count < 100 && !response.destroyed; count += 1) {
      await new Promise((resolve) => response.write(piece, resolve));
    }
    if (!response.destroyed) response.end();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close());
  const endpoint = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  const sink = new HttpSink(`http://127.0.0.1:${endpoint.port}/`);
  t.strictSame(await sink.deliver([{ id: 'a-1' }], new AbortController().signal), {
    refused: '400',
  });
  await t.rejects(requestJson(endpoint, '/', null, { timeoutMs: 600_000 }), /it answers 400/);
  t.equal(ends, 0, 'neither has read the download to its end');
});
