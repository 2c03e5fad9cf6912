/** Transport security and authentication each need exactly one place in the product. */

import { readdirSync, readFileSync } from 'node:fs';
import t from 'tap';
import { projectFile } from './paths.js';

const sources = readdirSync(projectFile('src'), { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.ts'))
  .sort()
  .map((file) => ({ file, text: readFileSync(projectFile(`src/${file}`), 'utf8') }));

function filesWith(pattern: RegExp): string[] {
  return sources.filter(({ text }) => pattern.test(text)).map(({ file }) => file);
}

t.test('only net/dial.ts opens a socket for the client and peer protocols', async (t) => {
  const dials =
    /\b(net|tls)\s*\.connect\(|\bcreateConnection\b|\bconnect\b[^;]*from '(node:)?(net|tls)'/;
  t.strictSame(filesWith(dials), [
    'gateway/shards/remote-hops.ts', // gives an HTTP agent the sockets of net/dial.ts
    'net/dial.ts',
    'net/tls/node-certificate.ts', // a handshake in memory
    'ops/cluster/http-request.ts', // hands a socket of net/dial.ts to node:http
  ]);
});

t.test(
  'only the handshake builds Hello, and only a new or relayed connection sends it',
  async (t) => {
    t.strictSame(filesWith(/[[(]\s*CommandKind\.Hello\b/), ['wire/client/handshake.ts']);
    t.strictSame(filesWith(/\bhelloOperation\b/), [
      'client/connection/greeting.ts',
      'wire/client/handshake.ts',
      'wire/client/protocol-connection.ts',
    ]);
  },
);
