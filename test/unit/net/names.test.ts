/** Host names while DNS is slow or down, and names of which one address hangs. */
import dns from 'node:dns';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import timers from 'node:timers';
import t, { type Test } from 'tap';
import { lookUp } from '../../../src/net/name-lookup.js';
import { askNameServers } from '../../../src/net/name-servers.js';
import { NO_CREDENTIALS, openNodeSocket } from '../../../src/net/peers/node-socket.js';
import { requestJson } from '../../../src/ops/cluster/http-request.js';
import { NodeCall } from '../../../src/ops/cluster/node-call.js';
import { NameServer } from './name-server.js';

const NEVER = new AbortController().signal;
const [ONE, TWO, THREE] = ['127.0.0.1', '127.0.0.2', '127.0.0.3'] as const;
delete process.env['LOCALDOMAIN'];
delete process.env['RES_OPTIONS'];

function useFiles(t: Test, resolvConf: string, hosts = ''): void {
  const { readFileSync } = fs;
  const texts = new Map<unknown, string>([
    ['/etc/resolv.conf', resolvConf],
    ['/etc/hosts', hosts],
  ]);
  t.capture(
    fs,
    'readFileSync',
    (file: string, how: 'utf8') => texts.get(file) ?? readFileSync(file, how),
  );
}

/** The C library's resolver and the lookups' timers, both moved by hand. */
function useResolver(t: Test, resolvConf = '') {
  useFiles(t, resolvConf);
  const running: ((error: Error | null, found?: dns.LookupAddress[]) => void)[] = [];
  const due = new Set<() => void>();
  const resolver = {
    running,
    /** If set, every lookup ends at once with this. A string is an error code. */
    result: undefined as string | readonly string[] | undefined,
    end(result: string | readonly string[]): void {
      const then = running.shift()!;
      if (typeof result === 'string') then(Object.assign(new Error(result), { code: result }));
      else
        then(
          null,
          result.map((address) => ({ address, family: 4 })),
        );
    },
    passTime(): void {
      for (const onTime of due) onTime();
      due.clear();
    },
  };
  t.capture(dns, 'lookup', (host: string, options: object, then: (typeof running)[0]) => {
    // A server of Node 20 looks its address up without options.
    if (typeof options === 'function') return process.nextTick(options, null, host, 4);
    if (net.isIP(host) !== 0) return process.nextTick(then, null, [{ address: host, family: 4 }]);
    const { result } = resolver;
    running.push(then);
    if (result !== undefined) process.nextTick(() => resolver.end(result));
  });
  t.capture(timers, 'setTimeout', (onTime: () => void) => due.add(onTime) && onTime);
  t.capture(timers, 'clearTimeout', (onTime: () => void) => due.delete(onTime));
  return resolver;
}

function look(host: string): Promise<string[]> {
  return new Promise((resolve, reject) =>
    lookUp(host, 1, (error, found) => (error === null ? resolve(found) : reject(error))),
  );
}

async function listen(t: Test, server: net.Server, host: string, port = 0): Promise<number> {
  server.on('connection', (socket) =>
    t.teardown(() => socket.on('error', () => undefined).destroy()),
  );
  t.teardown(() => void server.close());
  await once(server.listen(port, host), 'listening');
  return (server.address() as net.AddressInfo).port;
}

t.test('a second attempt joins the lookup of the first; a slow result is kept', async (t) => {
  let nowMs = 0;
  t.capture(performance, 'now', () => nowMs);
  const resolver = useResolver(t);
  const both = Promise.all([look('slow.test'), look('slow.test')]);
  resolver.passTime();
  resolver.end([ONE]);
  t.strictSame([...(await both), await look('slow.test')], [[ONE], [ONE], [ONE]]);
  t.equal(resolver.running.length, 0);
  nowMs = 15_000;
  for (const address of [TWO, THREE]) {
    resolver.result = [address];
    t.strictSame(await look('slow.test'), [address], 'an old or a fast result is not reused');
  }
});

t.test('the last good answer stands in for a lookup that fails or hangs', async (t) => {
  const resolver = useResolver(t);
  resolver.result = 'EAI_AGAIN';
  await t.rejects(look('outage.test'), { code: 'EAI_AGAIN' });
  for (const result of [[ONE], 'EAI_AGAIN', 'ENOTFOUND']) {
    resolver.result = result;
    t.strictSame(await look('outage.test'), [ONE]);
  }
  resolver.result = undefined;
  const hanging = look('outage.test');
  resolver.passTime();
  t.strictSame(await hanging, [ONE]);
  t.strictSame(await look('outage.test'), [ONE], 'the next attempt does not wait again');
  resolver.end([TWO]);
  t.strictSame(await look('outage.test'), [TWO], 'a late answer replaces it');
});

t.test('a dead first name server delays no name, however many there are', async (t) => {
  const hosts = [1, 2, 3, 4, 5].map((id) => `db-${id}.test`);
  const records = Object.fromEntries(hosts.map((host) => [host, [TWO]]));
  const servers = [await NameServer.start(records), await NameServer.start(records)];
  for (const server of servers) t.teardown(() => server.close());
  servers[0]!.isSilent = true;
  const resolver = useResolver(t, servers.map(({ address }) => `nameserver ${address}\n`).join(''));
  const found = Promise.all(hosts.map(look));
  resolver.passTime();
  t.strictSame(
    await found,
    hosts.map(() => [TWO]),
  );
  for (const _host of hosts) resolver.end([TWO]);
});

t.test('direct queries follow the hosts file and the search list', async (t) => {
  const server = await NameServer.start({
    'db.b.test': [ONE],
    'db.x': [TWO],
    'db.x.b.test': [THREE],
  });
  t.teardown(() => server.close());
  const ask = async (host: string, settings: string): Promise<string[]> => {
    let found: string[] = [];
    await t.test(`${host} with ${JSON.stringify(settings)}`, async (t) => {
      useFiles(t, `nameserver ${server.address}\n${settings}`, '10.0.0.9 other Listed # db\n');
      found = await askNameServers(host, NEVER).catch(() => []);
    });
    return found;
  };
  t.strictSame(await ask('listed', ''), ['10.0.0.9']);
  t.strictSame(server.asked, []);
  t.strictSame(await ask('db', 'search a.test b.test'), [ONE]);
  t.strictSame(await ask('db.x', 'search b.test'), [TWO]);
  t.strictSame(await ask('db.x', 'search b.test\noptions rotate ndots:5'), [THREE]);
  t.strictSame(await ask('db.x.', 'search b.test\noptions ndots:5'), [TWO]);
  t.strictSame(await ask('db', '# search b.test'), []);
});

t.test('the errors of the client, the command and a node name DNS', async (t) => {
  const resolver = useResolver(t);
  const closed = net.createServer();
  const endpoint = { host: 'moved.test', port: await listen(t, closed, ONE) };
  closed.close();
  resolver.result = [ONE];
  await look(endpoint.host);
  resolver.result = 'EAI_AGAIN';
  const stale = /; the DNS lookup failed with EAI_AGAIN, so its last known address was used/;
  await t.rejects(openNodeSocket(endpoint, NO_CREDENTIALS, NEVER), stale);
  await t.rejects(requestJson(endpoint, '/', null, { timeoutMs: 60_000 }), stale);
  await t.rejects(NodeCall.open(endpoint, 60_000), stale);
  resolver.result = undefined;
  const unknown = { host: 'unknown.test', port: 1 };
  void look(unknown.host);
  resolver.passTime();
  await t.rejects(NodeCall.open(unknown, 1), /unknown.test:1: no answer; DNS does not answer$/);
  await t.rejects(requestJson(unknown, '/', null, { timeoutMs: 1 }), /; DNS does not answer$/);
  const dialling = new AbortController();
  const opening = openNodeSocket(unknown, NO_CREDENTIALS, dialling.signal);
  dialling.abort(new Error('no handshake'));
  await t.rejects(opening, /^no handshake; DNS does not answer$/);
});

t.test('a node dials an address that stayed silent after the others', async (t) => {
  useResolver(t).result = [ONE, TWO, THREE];
  const port = await listen(t, net.createServer(), ONE);
  await listen(t, net.createServer(), TWO, port);
  await listen(
    t,
    net.createServer((socket) => socket.end('hello')),
    THREE,
    port,
  );
  const reached: unknown[] = [];
  for (let attempt = 0; attempt < 4; attempt += 1) {
    const socket = await openNodeSocket({ host: 'peers.test', port }, NO_CREDENTIALS, NEVER);
    reached.push(socket.remoteAddress);
    if (socket.remoteAddress === THREE) await once(socket, 'data');
    await once(socket.destroy(), 'close');
  }
  t.strictSame(reached, [ONE, TWO, THREE, THREE]);
});

t.test(
  'a command reads from the next address when one hangs, but writes to only one',
  async (t) => {
    useResolver(t).result = [ONE, TWO];
    const methods: unknown[] = [];
    const healthy = http.createServer((request, response) => {
      methods.push(request.method);
      response.end('{"ok":true}');
    });
    const port = await listen(t, net.createServer(), ONE);
    await listen(t, healthy, TWO, port);
    const read = requestJson({ host: 'read.test', port }, '/', null, { timeoutMs: 60_000 });
    t.strictSame(await read, { ok: true });
    const write = requestJson({ host: 'write.test', port }, '/', {}, { timeoutMs: 600 });
    await t.rejects(write, /no answer within 600 ms/);
    t.strictSame(methods, ['GET']);
  },
);
