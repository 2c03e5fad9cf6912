/** Which proxy a node uses for an issuer's keys, and what it reports when that fails. */
import { once } from 'node:events';
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import t from 'tap';
import { download } from '../../../src/server/security/workloads/download.js';
import { proxyFor } from '../../../src/server/security/workloads/proxy.js';

const hostFor = (url: string, environment: NodeJS.ProcessEnv) =>
  proxyFor(new URL(url), environment)?.url.origin;

t.test('the first variable that is set names the proxy', async (t) => {
  const url = 'https://ci.test/keys';
  t.equal(hostFor(url, {}), undefined);
  t.equal(hostFor(url, { https_proxy: 'https://a:1', HTTPS_PROXY: 'b:1' }), 'https://a:1');
  t.equal(hostFor(url, { https_proxy: '', HTTPS_PROXY: '"b:1"\r', HTTP_PROXY: 'c' }), 'http://b:1');
  t.equal(hostFor(url, { HTTP_PROXY: 'http://c:1/' }), 'http://c:1');
  for (const HTTPS_PROXY of ['socks5://u:secret@a:1', 'http://u:secret@a:port']) {
    const message = 'HTTPS_PROXY must be an http:// or https:// URL';
    t.throws(() => hostFor(url, { HTTPS_PROXY }), { message });
  }
});

t.test('loopback and the hosts of NO_PROXY are reached directly', async (t) => {
  const isDirect = ([host, NO_PROXY]: string[]) =>
    hostFor(`https://${host}/`, { HTTPS_PROXY: 'p:1', NO_PROXY }) === undefined;
  const direct = [
    ...['localhost', '127.0.0.1:8443', '[::1]'].map((host) => [host, '']),
    ...['*', 'ci.test', '.test', '*.test', 'a, TEST', 'ci.test:443'].map((no) => ['ci.test', no]),
    ...['10.1.2.3', '10.0.0.0/8', 'a,10.1.2.3:443'].map((no) => ['10.1.2.3', no]),
    ...['fd00::1', '[fd00::1]:443', 'fd00::/8'].map((no) => ['[fd00::1]', no]),
  ];
  const proxied = [
    ...['', 'i.test', 'ci', 'ci.test:80', 'a.ci.test', '.'].map((no) => ['ci.test', no]),
    ...['2.3', '11.0.0.0/8', '10.0.0.0/99', '10.0.0.0/', '::/0'].map((no) => ['10.1.2.3', no]),
  ];
  t.strictSame(direct.filter(isDirect), direct);
  t.strictSame(proxied.filter(isDirect), []);
});

t.test('a proxy that refuses, hangs up or hangs is named, and its password is not', async (t) => {
  const proxy = http.createServer().listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  t.teardown(() => proxy.close());
  const HTTPS_PROXY = `http://ann:p%40ss@127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const answers: [(socket: Duplex, stop: AbortController) => void, RegExp][] = [
    [(socket) => socket.end('HTTP/1.1 407 No\r\n\r\n'), /^the proxy answers with the status 407, /],
    [(socket) => socket.end(), /, through HTTPS_PROXY$/],
    [(_, stop) => stop.abort(new Error('late')), /^late, through HTTPS_PROXY$/],
  ];
  for (const [answer, message] of answers) {
    const stop = new AbortController();
    const fetching = download('https://ci.test/keys', stop.signal, { HTTPS_PROXY });
    const [{ url, headers }, socket] = await once(proxy, 'connect');
    t.strictSame(
      [url, headers['proxy-authorization']],
      ['ci.test:443', `Basic ${btoa('ann:p@ss')}`],
    );
    const closed = once(socket.resume(), 'end');
    answer(socket, stop);
    await t.rejects(fetching, { message });
    stop.abort();
    await closed;
    socket.destroy();
  }
});
