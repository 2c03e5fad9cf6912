/** Which engine `--http-engine` gives, and what the probe finds in a parser. */
import { execFileSync } from 'node:child_process';
import net from 'node:net';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { chooseEngine } from '../../../src/gateway/http/engines/choose-engine.js';
import type { HttpServer } from '../../../src/gateway/http/engines/engine.js';
import { NodeServer } from '../../../src/gateway/http/engines/node-server.js';
import { findParserFault } from '../../../src/gateway/http/engines/parser-probe.js';
import { loadUws, type UwsLibrary } from '../../../src/gateway/http/engines/uws-library.js';
import { uwsSkip } from '../../cluster/http/engines.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { compiledFile } from '../../repo/paths.js';

/** A server whose parser is `keyOf`: the key that it finds in a request, or null to hang up. */
function serverWith(keyOf: (request: string) => string | null): HttpServer {
  const server = net.createServer((socket) => {
    socket.once('data', (bytes) => {
      const key = keyOf(bytes.toString('latin1'));
      socket.end(key === null ? '' : `HTTP/1.1 200 OK\r\nkey-length: ${key.length}\r\n\r\n`);
    });
  });
  const portOf = (): number => (server.address() as net.AddressInfo).port;
  return {
    socketCount: 0,
    listen: (host, port) => new Promise((done) => server.listen(port, host, () => done(portOf()))),
    close: () => void server.close(),
  };
}

const wholeKey = (request: string): string => /idempotency-key: (.*)\r/.exec(request)?.[1] ?? '';

/** A stand-in for a build of uWebSockets.js with a correct parser. */
function correctLibrary(): UwsLibrary {
  const server = serverWith(wholeKey);
  const app = {
    any: () => undefined,
    ws: () => undefined,
    listen: (host: string, port: number, _options: number, done: (socket: object) => void) =>
      void server.listen(host, port).then((found) => done({ port: found })),
    close: () => server.close(),
  };
  return { App: () => app, us_socket_local_port: (socket) => (socket as { port: number }).port };
}

t.test('the probe finds each fault, and none in Node’s parser', async (t) => {
  const faultOf = (keyOf: (request: string) => string | null) =>
    findParserFault(() => serverWith(keyOf));
  t.match(await faultOf((text) => wholeKey(text).replace(/[\x80-\xff]/g, '')), /cuts non-ASCII/);
  t.match(await faultOf((text) => (text.includes('1.0') ? null : wholeKey(text))), /HTTP\/1\.0/);
  t.match(await faultOf((text) => (text.includes('_') ? null : wholeKey(text))), /underscore/);
  t.equal(await findParserFault((handlers) => new NodeServer(handlers)), '');
});

t.test('auto takes a build that loads and parses correctly', async (t) => {
  const choice = await chooseEngine('auto', correctLibrary);
  t.strictSame([choice.engine.name, choice.uwsProblem], ['uws', '']);
  t.equal((await chooseEngine('node', correctLibrary)).engine.name, 'node');
});

t.test('without a native build auto takes Node’s server, and uws is refused', async (t) => {
  const missing = (): string => 'uWebSockets.js is not installed';
  t.equal((await chooseEngine('auto', missing)).engine.name, 'node');
  const refusal = { name: 'EngineUnavailable', message: /not installed.*--http-engine node/ };
  await t.rejects(chooseEngine('uws', missing), refusal);
});

t.test('auto does not take the pinned build; uws does', { skip: uwsSkip() }, async (t) => {
  matchExactly(t, await chooseEngine('auto'), {
    engine: { name: 'node' },
    uwsProblem: /cuts non-ASCII/,
  });
  matchExactly(t, await chooseEngine('uws'), { engine: { name: 'uws', cutsHeaderValues: true } });
});

t.test('the JavaScript fallback is never loaded', async (t) => {
  const library = pathToFileURL(compiledFile('src/gateway/http/engines/uws-library.ts'));
  const program = `import { loadUws } from '${library}'; console.log(typeof loadUws());`;
  const env = { ...process.env, UWS_USE_FALLBACK: '1' };
  const out = execFileSync(process.execPath, ['--input-type=module', '-e', program], { env });
  t.equal(out.toString(), `${typeof loadUws()}\n`, 'the fallback would announce itself');
});

for (const name of ['node', 'uws'] as const) {
  const skip = name === 'uws' && uwsSkip();
  t.test(`${name}: a failed listen has the system’s code`, { skip }, async (t) => {
    const { engine } = await chooseEngine(name);
    const open = (): HttpServer => {
      const server = engine.createServer({ onCall: () => undefined, onUpgrade: () => null });
      t.teardown(() => server.close());
      return server;
    };
    const port = await open().listen('127.0.0.1', 0);
    await t.rejects(open().listen('127.0.0.1', port), { code: 'EADDRINUSE' });
    // RFC 5737 reserves this address, so no interface has it. Binding sends nothing.
    await t.rejects(open().listen('192.0.2.1', port), { code: 'EADDRNOTAVAIL' });
  });
}
