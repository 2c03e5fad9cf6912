/** A load balancer spreads the requests of one session over all nodes. */
import t from 'tap';
import { Cluster } from '../harness/cluster.js';
import { HttpClient } from '../harness/http-client.js';
import { waitFor } from '../harness/wait-for.js';

const NODES = [1, 2, 3];

t.test('a session works through all nodes at once, but only with its secret', async (t) => {
  const cluster = await Cluster.start({ test: t, nodes: 3 });
  const http = new HttpClient();
  t.teardown(() => http.close());
  await http.learn(cluster.httpUrl(1));
  const { session_id, secret } = await waitFor('a session', async () => {
    const { json } = await http.post(`${cluster.httpUrl(1)}/v1/sessions`, { ttl_ms: 600_000 });
    return json.secret && json;
  });
  const renew = async (node: number, given: string) => {
    const url = `${cluster.httpUrl(node)}/v1/sessions/${session_id}/renew`;
    const headers = { 'holdfast-session-secret': given, 'holdfast-deadline-ms': '60000' };
    return (await http.post(url, {}, headers)).json.error?.code ?? 'OK';
  };
  for (const node of NODES) {
    await waitFor('a node that serves', async () => (await renew(node, secret)) === 'OK');
  }
  const codes = new Set<string>();
  const caller = async (node: number) => {
    for (let count = 0; count < 20; count += 1) codes.add(await renew(node, secret));
  };
  await Promise.all([...NODES, ...NODES].map(caller));
  t.strictSame([...codes], ['OK']);
  for (const node of NODES) t.equal(await renew(node, '0'.repeat(32)), 'SESSION_EXPIRED');
});
