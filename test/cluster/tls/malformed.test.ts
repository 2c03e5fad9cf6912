/** A short, seeded run of `npm run malformed`, without the measurement of memory. */
import t from 'tap';
import { WebSocket } from 'ws';
import { MalformedTraffic } from '../../long/malformed-traffic.js';
import { Cluster } from '../harness/cluster.js';
import { ask } from '../harness/tls.js';
import { waitFor } from '../harness/wait-for.js';

const cluster = await Cluster.start({ test: t, nodes: 1, tls: 'optional' });

t.test('bad input on every port is counted, and service continues', async (t) => {
  const traffic = await MalformedTraffic.start(cluster, 1, 40);
  t.teardown(() => traffic.close());
  for (let round = 0; round < 10; round += 1) {
    await Promise.all(Array.from({ length: 40 }, () => traffic.send()));
    await traffic.checkService();
  }
  await traffic.checkNewClient();
  const { body } = await ask(`${cluster.httpUrl(1)}/metrics`, cluster.credentials.tls);
  for (const port of ['client', 'http', 'peer']) {
    t.match(body, `holdfast_connections_refused_total{port="${port}",reason="malformed"}`);
  }
  t.ok(cluster.output(1).split('\n').length < 100, 'the log is not flooded');
});

t.test('a crowd of WebSockets without a hello is thinned out', async (t) => {
  const url = `${cluster.httpUrl(1).replace('https', 'ws')}/v1/ws`;
  const sockets = Array.from({ length: 300 }, () =>
    new WebSocket(url).on('error', () => undefined),
  );
  t.teardown(() => {
    for (const socket of sockets) socket.terminate();
  });
  const codes: number[] = [];
  for (const socket of sockets) socket.on('close', (code) => codes.push(code));
  await waitFor('the oldest to be closed', () => codes.length >= 44);
  t.strictSame(new Set(codes), new Set([1_000]));
});
