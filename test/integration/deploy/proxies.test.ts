/** Puts both proxies of docs/deploy in front of the cluster of docs/operations/deploying.md. */
import fs from 'node:fs';
import t, { type Test } from 'tap';
import { type Job, Site } from './site.js';
import { deploy, follow, NODES } from './systemd.js';

const site = await Site.open(t, NODES);
const { operator, servers } = site;
await deploy(site);
for (const step of ['5. ', 'A proxy']) await follow(site, 'deploying.md', step);
await follow(site, 'deploying.md', 'Rolling restart');

/** A lock, a wait, a caller that hangs up, an event stream and a WebSocket. */
async function useProxy(t: Test, proxy: Job, name: string): Promise<void> {
  const curl = `curl -sS --fail-with-body --cacert certs/ca.crt \
    --oauth2-bearer $(cat worker.token) --resolve locks.example.com:443:127.0.0.1 \
    -H 'origin: https://locks.example.com'`;
  const base = 'https://locks.example.com/v1';
  const lock = `${base}/locks/jobs%2F%2F${name}`;
  const waiters = (count: number) =>
    proxy.until(`${count} waiters`, async () => {
      return JSON.parse(await site.shell(`${curl} ${lock}`)).waiters === count;
    });
  await waiters(0);
  const events = site.type(`${curl} -N -H 'accept: text/event-stream' ${lock}/watch`);
  await events.until('the stream', () => events.output.includes('data:'));
  const acquire = `${curl} ${lock}/acquire --json '{"ttl_ms":600000,"wait_ms":3600000}'`;
  const held = JSON.parse(await site.shell(acquire));
  t.equal(held.name, `jobs//${name}`);
  const [waiting, leaving] = [site.type(acquire), site.type(acquire)];
  await waiters(2);
  await site.kill(leaving);
  await waiters(1);
  await site.shell(`${curl} -X DELETE ${base}/leases/${held.lease_id}`);
  const { fencing_token: token } = JSON.parse(await waiting.succeeded());
  t.ok(token > held.fencing_token);
  await events.until('the grant', () => events.output.includes(`"fencing_token":${token}`));
  const upgrade = `-H 'connection: upgrade' -H 'upgrade: websocket' -H 'sec-websocket-version: 13' \
    -H 'sec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA=='`;
  const socket = site.type(`${curl} -iN --http1.1 ${upgrade} ${lock}/watch`);
  await socket.until('a WebSocket message', () =>
    /^HTTP\/1.1 101.*"revision"/s.test(socket.output),
  );
  for (const job of [events, socket, proxy]) await site.kill(job);
}

t.test('nginx passes locks, waits, events and WebSockets', async (t) => {
  await site.shell(`holdfast certs node 9 --host locks.example.com; mkdir -p /etc/holdfast/certs
    cp certs/ca.crt /etc/holdfast/certs; cat certs/node-9.{crt,key} > /etc/holdfast/proxy.pem
    for part in crt key; do cp certs/node-9.$part /etc/holdfast/proxy.$part; done
    mkdir /var/lib/nginx /var/log/nginx`);
  const main = `daemon off; events {} http { include ${site.workDirectory}/nginx.conf; }`;
  fs.writeFileSync(operator.file('/etc/nginx/nginx.conf'), main);
  t.match(await operator.run('nginx -t'), /test is successful/);
  await useProxy(t, operator.start(['nginx']), 'nginx');
});

t.test('HAProxy does too, and avoids a node that is down', async (t) => {
  t.notMatch(await site.shell('haproxy -c -f haproxy.cfg'), /WARNING|ALERT/);
  const roles = servers.map(({ name }) => operator.run(`curl -s ${name}:7501/readyz`));
  const at = (await Promise.all(roles)).findIndex((text) => text.includes('"follower"'));
  await servers[at]!.run('systemctl stop holdfast');
  const proxy = site.type('haproxy -db -f haproxy.cfg');
  await proxy.until('the health check', () => proxy.output.includes(`node${at + 1} is DOWN`));
  await useProxy(t, proxy, 'haproxy');
});
