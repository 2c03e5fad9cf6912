/** A running cluster moves from plain text to TLS and back, as in docs/operations/security.md. */
import { once } from 'node:events';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { tlsArguments } from '../../../src/ops/certificates/certificate-directory.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { ask, open } from '../harness/tls.js';
import { waitFor } from '../harness/wait-for.js';

const secured = new Set<number>();
const cluster: Cluster = await Cluster.start({
  test: t,
  nodes: 3,
  nodeArguments: (nodeId) =>
    secured.has(nodeId) ? tlsArguments(cluster.certsDirectory, nodeId) : [],
});
const tls = await cluster.issueCertificates();
const { endpoints } = cluster;

async function setTls(value: string, scheme: string): Promise<number> {
  const url = `${cluster.httpUrl(await cluster.follower()).replace('http', scheme)}/v1/settings`;
  const { status } = await ask(url, tls, {
    changes: `tls=${value}`,
    actor: 'test',
    reason: 'test',
  });
  return status;
}

async function restart(nodeId: number): Promise<void> {
  await cluster.terminate(nodeId);
  await cluster.restart(nodeId);
  await cluster.settled();
}

t.test('nodes get certificates one at a time, and then TLS is required', async (t) => {
  await using plain = await connect({ endpoints });
  const lease = await plain.acquire('held', { ttlMs: 600_000 });
  for (const nodeId of cluster.nodeIds) {
    secured.add(nodeId);
    await restart(nodeId);
    await lease.renew({ deadlineMs: 60_000 });
    if (nodeId > 1) continue;
    const { out } = await runInProcess(['status'], cluster.endpointList);
    t.match(out, /optional .*\n.* off .*\n.* off /);
  }
  await using secure = await connect({ endpoints, tls });
  const stream = await open(`${cluster.httpUrl(1)}/v1/locks/held/watch`);
  const closed = once(stream.resume(), 'error');
  await waitFor('the setting', async () => (await setTls('required', 'http')) === 200);
  cluster.credentials = { tls };
  await closed;
  await cluster.settled();
  const refused = await waitFor('the plain client to be refused', () =>
    plain.get('held').then(
      () => null,
      (error: Error) => error,
    ),
  );
  matchExactly(t, refused, { code: 'UNAUTHENTICATED', message: /only TLS/ });
  t.equal((await secure.get('held')).holder?.token, lease.token);
});

t.test('a node remembers that TLS is required, until the setting is taken back', async (t) => {
  const nodeId = await cluster.follower();
  await cluster.terminate(nodeId);
  secured.delete(nodeId);
  cluster.launchOnly(nodeId);
  t.equal(await cluster.ended(nodeId), 'status 78');
  t.match(cluster.output(nodeId), 'the cluster requires TLS, and this node has no certificates');
  secured.add(nodeId);
  await cluster.restart(nodeId);
  const url = `${cluster.httpUrl(nodeId)}/v1/locks`;
  matchExactly(t, await waitFor('the HTTP port', () => ask(url)), { status: 403 });
  await waitFor('the setting', async () => (await setTls('optional', 'https')) === 200);
  await waitFor('plain text', async () => (await ask(url)).status === 200);
  // The replay passes the entry that required TLS, which must not cut the node off.
  cluster.credentials = {};
  secured.delete(nodeId);
  await restart(nodeId);
  matchExactly(t, await ask(url), { status: 200 });
});
