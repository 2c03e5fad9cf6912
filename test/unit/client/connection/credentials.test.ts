/** How the client sends its token and checks nodes, against servers that only answer Hello. */

import { once } from 'node:events';
import net from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import tls from 'node:tls';
import { inspect } from 'node:util';
import t, { type Test } from 'tap';
import { CREDENTIAL_PATIENCE_MS } from '../../../../src/client/bounds.js';
import { connectWith } from '../../../../src/client/connect.js';
import { checkCredentials } from '../../../../src/client/connection/credentials.js';
import { dialWith } from '../../../../src/client/connection/tcp.js';
import { connect } from '../../../../src/client/index.js';
import { SystemClock } from '../../../../src/client/time/clock.js';
import { readCredentials } from '../../../../src/ops/cluster/credentials.js';
import { ErrorCode } from '../../../../src/schema/errors.js';
import { beginFrame, endFrame } from '../../../../src/wire/client/frame.js';
import { encodeRefusal } from '../../../../src/wire/client/reply.js';
import { splitAddress } from '../../../../src/wire/client/transport.js';
import { OutBuffer } from '../../../../src/wire/msgpack/out-buffer.js';
import { reservePorts } from '../../../cluster/harness/ports.js';
import { type Pem, TestCa } from '../../../cluster/harness/tls.js';
import { waitFor } from '../../../cluster/harness/wait-for.js';
import { inUtf16 } from '../../../repo/in-utf16.js';
import { matchExactly } from '../../../repo/match-exactly.js';

const TOKEN = 'the-secret-token';

/** Answers every Hello with UNAUTHENTICATED. */
async function refuser(t: Test, pem?: Pem) {
  const hellos: string[] = [];
  const serve = (socket: net.Socket): void => {
    socket
      .on('error', () => undefined)
      .once('data', (bytes) => {
        hellos.push(bytes.toString('latin1'));
        const out = new OutBuffer();
        const position = beginFrame(out);
        encodeRefusal(out, 1, ErrorCode.Unauthenticated);
        endFrame(out, position, 1);
        socket.end(out.take());
      });
  };
  const server = pem === undefined ? net.createServer(serve) : tls.createServer(pem, serve);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close());
  return { hellos, address: `127.0.0.1:${(server.address() as net.AddressInfo).port}` };
}

t.test('UNAUTHENTICATED is final after one round, although a node is down', async (t) => {
  const { hellos, address } = await refuser(t);
  const endpoints = [address, `127.0.0.1:${(await reservePorts(1))[0]}`];
  const error = await connect({ endpoints, authToken: `${TOKEN}\n`, deadlineMs: 60_000 }).catch(
    (e) => e,
  );
  matchExactly(t, error, { code: 'UNAUTHENTICATED', retryable: false });
  t.strictSame(
    hellos.map((hello) => hello.endsWith(TOKEN)),
    [true],
  );
  t.notMatch(inspect(error, { depth: null, showHidden: true }), TOKEN);
});

t.test('a token comes from a function, or else from the environment', async (t) => {
  const { hellos, address: endpoints } = await refuser(t);
  process.env['HOLDFAST_AUTH_TOKEN'] = 'from-environment';
  t.teardown(() => void delete process.env['HOLDFAST_AUTH_TOKEN']);
  await t.rejects(connect({ endpoints }), { code: 'UNAUTHENTICATED' });
  await t.rejects(connect({ endpoints, authToken: async () => 'from-function' }), {
    code: 'UNAUTHENTICATED',
  });
  matchExactly(t, hellos, [/from-environment$/, /from-function$/]);
});

t.test('a token is not sent in plain text beyond loopback', async (t) => {
  // The wildcard address is not loopback by name, and leads to this test's server.
  const { hellos, address } = await refuser(t);
  const endpoints = address.replace('127.0.0.1', '0.0.0.0');
  await t.rejects(connect({ endpoints, authToken: TOKEN }), /plain text.*allowPlainTextToken/);
  t.equal(hellos.length, 0);
  await t.rejects(connect({ endpoints, authToken: TOKEN, allowPlainTextToken: true }), {
    code: 'UNAUTHENTICATED',
  });
  t.equal(hellos.length, 1);
});

t.test('a server without TLS, or with a client certificate, gets no token', async (t) => {
  const ca = await TestCa.create();
  const options = { tls: { ca: ca.pair.cert, servername: 'db' }, authToken: TOKEN };
  const [plain, client] = [await refuser(t), await refuser(t, await ca.client('db'))];
  await t.rejects(connect({ ...options, endpoints: plain.address }), /does not speak TLS/);
  await t.rejects(connect({ ...options, endpoints: client.address }), {
    message: /not a server certificate|other host names/,
  });
  t.notMatch([...plain.hellos, ...client.hellos].join(), TOKEN);
});

t.test('bad options are refused without quoting them', async (t) => {
  const ca = await TestCa.create();
  const [one, other] = [await ca.client('a'), await ca.client('a')];
  const cases = [
    [{ authToken: `Bearer ${TOKEN}` }, /^authToken has spaces or characters that no token has$/],
    [{ tls: { ca: 'ca.crt' } }, /give the contents of the file/],
    [{ tls: { cert: one.cert } }, /must be given together/],
    [{ tls: { ...one, key: other.key } }, /the key does not match/],
  ] as const;
  const { address: endpoints } = await refuser(t);
  for (const [options, message] of cases) {
    await t.rejects(connect({ endpoints, ...options }), { code: 'BAD_REQUEST', message });
  }
});

t.test('tls.ca may be a list, or joined without a line end, or come from a function', async (t) => {
  const [other, ca] = [await TestCa.create(), await TestCa.create()];
  const { address: endpoints } = await refuser(t, await ca.node(1));
  const both = [other.pair.cert.trim(), Buffer.from(ca.pair.cert)];
  for (const tls of [{ ca: both }, { ca: both.join('') }, () => ({ ca: both })]) {
    await t.rejects(connect({ endpoints, tls }), { code: 'UNAUTHENTICATED' });
  }
  const damaged = { ca: ca.pair.cert.slice(0, 200) };
  await t.rejects(connect({ endpoints, tls: damaged }), /only damaged ones/);
});

t.test('a function tls that fails opens no connection, and its error is not quoted', async (t) => {
  const { hellos, address } = await refuser(t);
  const cases = [
    [() => Promise.reject(new Error(TOKEN)), /^the function tls threw an error$/],
    [() => undefined as never, /must return an object/],
    [() => ({ ca: 'ca.crt' }), /not its path/],
  ] as const;
  for (const [tls, message] of cases) {
    const error = await new Promise<Error | undefined>((onClose) => {
      const events = { onOpen: String, onBytes: String, onDrain: String, onClose };
      dialWith({ tls })(splitAddress(address), events);
    });
    t.match(error?.message, message);
  }
  t.strictSame(hellos, []);
});

t.test('a token file is UTF-8, and a wrong path is not shown', async (t) => {
  const text = `\ufeff${TOKEN}\r\n`;
  const directory = t.testdir({ utf8: text, utf16: Buffer.from(text, 'utf16le'), empty: '\n' });
  const read = (name: string) => {
    const flags = {
      text: (flag: string) => (flag === 'auth-token-file' ? `${directory}/${name}` : undefined),
      flag: () => false,
    };
    return readCredentials(flags, { HOLDFAST_AUTH_TOKEN: 'other' });
  };
  t.equal(read('utf8').authToken?.(), TOKEN);
  t.throws(() => read('utf16'), /utf16 is UTF-16/);
  for (const saved of inUtf16(text)) {
    t.throws(() => checkCredentials({ authToken: `${saved}` }), /authToken is UTF-16/);
    for (const ca of [saved, `${saved}`]) {
      t.throws(() => checkCredentials({ tls: { ca } }), /tls.ca .* is UTF-16/);
    }
  }
  t.notMatch(inspect(read('utf8')), TOKEN);
  t.throws(() => read('empty'), /the token is empty/);
  t.throws(() => read(TOKEN), { message: /^--auth-token-file: cannot read the file \(ENOENT\)$/ });
});

for (const [how, fail] of Object.entries({
  hang: () => new Promise<never>(() => undefined),
  throw: () => Promise.reject(new Error(TOKEN)),
})) {
  t.test(`while the functions ${how}, a connection has their last results`, async (t) => {
    const ca = await TestCa.create();
    const { address } = await refuser(t, await ca.node(1));
    let works = true;
    const dial = dialWith({
      tls: () => (works ? { ca: ca.pair.cert } : fail()),
      authToken: () => (works ? TOKEN : fail()),
    });
    for (works of [true, false, false]) {
      let got: unknown;
      const keep = (value: unknown): void => {
        got ??= value;
      };
      const events = { onOpen: keep, onBytes: String, onDrain: String, onClose: keep };
      const transport = dial(splitAddress(address), events);
      await waitFor('the connection', () => got).finally(() => transport.close());
      t.strictSame(got, new TextEncoder().encode(TOKEN));
    }
  });
}

for (const kind of ['authToken', 'tls'] as const) {
  t.test(`a refused last result of ${kind} is not final, and is not tried again`, async (t) => {
    const ca = await TestCa.create();
    const { hellos, address: endpoints } = await refuser(t, await ca.node(1));
    const values = { authToken: TOKEN, tls: { ca: ca.pair.cert } };
    let slowly = async (): Promise<unknown> => undefined;
    const dial = dialWith({ ...values, [kind]: () => slowly().then(() => values[kind]) });
    await new Promise<void>((onClose) => {
      const events = { onBytes: String, onDrain: String, onClose: () => onClose() };
      const first = dial(splitAddress(endpoints), { ...events, onOpen: () => first.close() });
    });
    slowly = () =>
      waitFor('a hello', () => hellos.length > 0).then(() => delay(CREDENTIAL_PATIENCE_MS + 50));
    for (const count of [2, 3]) {
      const connecting = connectWith(
        { endpoints, deadlineMs: 60_000 },
        { clock: new SystemClock(), dial },
      );
      await t.rejects(connecting, { code: 'UNAUTHENTICATED' });
      t.equal(hellos.length, count);
    }
  });
}
