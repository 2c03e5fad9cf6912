/** explain by request, by lease and by session, over the client, the command line and HTTP. */

import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { acquireOperation, grantIn, releaseOperation } from '../acceptance/operations.js';
import { RawConnection } from '../acceptance/raw-connection.js';
import { sized } from '../acceptance/size.js';
import { runCli } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';

const TTL_MS = 600_000;

t.test('a request and a lease are explained without the lock’s name', async (t) => {
  const cluster = await Cluster.start({ test: t, nodes: sized(2, 3) });
  const client = await connect({ endpoints: cluster.endpoints });
  t.teardown(() => client.close());
  const leader = await cluster.leader();
  const raw = await RawConnection.open(cluster.endpoint(leader));
  t.teardown(() => raw.close());
  const { leaseId } = grantIn(await raw.call(acquireOperation('first', 'jobs/é', TTL_MS)));
  await raw.call(acquireOperation('busy', 'jobs/é', TTL_MS));
  const environment = { HOLDFAST_ENDPOINTS: cluster.endpointList };
  const run = (words: readonly string[]) => runInProcess(words, cluster.endpointList);

  /** The same by every way in. */
  const explained = async (kind: 'request' | 'lease' | 'session', id: string) => {
    const mine = await client.explain({ [kind]: id });
    const shell = await run(['explain', `--${kind}`, id, '--json']);
    t.equal(shell.status, 0, shell.err);
    const told = JSON.parse(shell.out);
    for (const nodeId of cluster.nodeIds) {
      const answer = await fetch(`${cluster.httpUrl(nodeId)}/v1/${kind}s/${id}/explain`);
      t.equal(answer.status, 200);
      const body = (await answer.json()) as Record<string, unknown>;
      t.equal(body['cause'], told.cause);
      t.equal(body['name'], told.name);
    }
    t.equal(told.cause, mine.cause);
    t.equal(told.name, mine.name);
    return mine;
  };

  matchExactly(t, await explained('request', 'first'), { name: 'jobs/é', cause: 'yours' });
  matchExactly(t, await explained('lease', leaseId), { name: 'jobs/é', cause: 'yours' });
  matchExactly(t, await explained('request', 'busy'), { name: 'jobs/é', cause: 'refused_busy' });
  matchExactly(t, await explained('request', 'never'), { name: null, cause: 'request_unknown' });
  matchExactly(t, await explained('lease', 'ab'.repeat(16)), {
    name: null,
    cause: 'lease_unknown',
  });
  await raw.call(releaseOperation('over', leaseId));
  matchExactly(t, await explained('lease', leaseId), { name: 'jobs/é', cause: 'lost_released' });
  matchExactly(t, await explained('request', 'first'), { name: 'jobs/é', cause: 'lost_released' });
  matchExactly(t, await client.explain({ name: 'jobs/é' }), { cause: 'free_released' });

  const opened = await run(['session', 'open', '--ttl', '1h', '--json']);
  const { session } = JSON.parse(opened.out);
  matchExactly(t, await explained('session', session), { name: null, cause: 'session_quiet' });
  const expire = ['admin', 'expire-session', session, '--reason', 'its host is gone'];
  t.equal((await run(expire)).status, 0);
  const { cause, says } = await explained('session', session);
  t.equal(cause, 'session_expelled');
  t.match(says.join(' '), /by \S+@\S+: its host is gone/);
  matchExactly(t, await explained('session', 'ab'.repeat(16)), { cause: 'session_unknown' });

  const shell = await runCli(t, ['explain', '--request', 'never'], environment);
  t.match(shell.out, /^a lock whose name is no longer known: request_unknown\n/);
  const none = await run(['explain']);
  t.match(none.err, /give a lock, --request, --lease or --session/);
  const bad = await fetch(`${cluster.httpUrl(leader)}/v1/leases/xyz/explain`);
  t.equal(bad.status, 400);
  const long = await fetch(`${cluster.httpUrl(leader)}/v1/requests/${'x'.repeat(65)}/explain`);
  t.equal(long.status, 400);
  const beside = { name: 'jobs/é', session };
  const named = { request: { session: 'ab', sequence: 1 } };
  for (const question of [{}, { lease: 'ab' }, { session: 'ab' }, beside, named]) {
    await t.rejects(client.explain(question), { code: 'BAD_REQUEST' });
  }
});
