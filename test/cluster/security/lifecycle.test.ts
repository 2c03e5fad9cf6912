/** Authentication across nodes, restarts, backups and a lost token, through the shipped client. */
import { once } from 'node:events';
import http from 'node:http';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { writeRecoveryToken } from '../../../src/server/security/recovery-token.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { Cli } from '../harness/cli.js';
import { Cluster } from '../harness/cluster.js';
import { waitFor } from '../harness/wait-for.js';
import { bearer, Operator } from './operator.js';

const cluster = await Cluster.start({ test: t, nodes: 3 });
const operator = await Operator.of(t, cluster);
await operator.grant('app', 'lock', 'app/');

t.test('a follower forwards a token before it has heard that authentication is on', async (t) => {
  const url = cluster.httpUrl(await cluster.follower());
  const headers = bearer(await operator.principal('early', 'app'));
  await operator.applied();
  await operator.http.post(`${url}/v1/locks/app%2Fearly/acquire`, { ttl_ms: 600_000 }, headers);
  const body = { wait_ms: 600_000 };
  const waiting = operator.http.post(`${url}/v1/locks/app%2Fearly/acquire`, body, headers);
  await waitFor(
    'the wait',
    async () => (await operator.get('/v1/locks/app%2Fearly')).json.waiters > 0,
  );
  await operator.enable();
  const { json } = await operator.get('/v1/admin/connections', await cluster.leader());
  const forwarding = json.connections.filter((each: { waits: number }) => each.waits === 1);
  t.equal(forwarding[0].principal, 3, 'the open connection now acts for its caller');
  await operator.change('/v1/admin/locks/app%2Fearly/force-release', { any: true });
  const granted = await waiting;
  const released = await operator.http.delete(`${url}/v1/leases/${granted.json.lease_id}`, headers);
  t.equal(released.status, 200);
});

t.test('a route of the node checks the token again when the body has arrived', async (t) => {
  const headers = { ...bearer(await operator.principal('slow', 'admin')) };
  const url = `${cluster.httpUrl(await cluster.leader())}/v1/cluster/scrub`;
  const type = { 'content-type': 'application/json' };
  const request = http.request(url, { method: 'POST', headers: { ...headers, ...type } });
  request.flushHeaders();
  await audited('the request', ({ command }) => command === 'scrub-now');
  await operator.change('/v1/auth/principals/slow/remove');
  const [response] = await once(request.end('{}'), 'response');
  t.equal(response.resume().statusCode, 401);
});

async function audited(what: string, isWanted: (event: Record<string, unknown>) => boolean) {
  return waitFor(what, async () => {
    const { json } = await operator.get('/v1/audit?revision=1&limit=512');
    return json.events.find(isWanted);
  });
}

t.test('a follower accepts a token and a grant as soon as they are acknowledged', async (t) => {
  const url = cluster.httpUrl(await cluster.follower());
  for (let round = 0; round < 10; round += 1) {
    const name = `fresh-${round}`;
    await operator.grant(name, 'lock');
    const headers = bearer(await operator.principal(name, name));
    t.equal((await operator.http.post(`${url}/v1/locks/${name}/acquire`, {}, headers)).status, 200);
    await operator.grant(name, 'metrics');
    t.equal((await operator.http.get(`${url}/metrics`, { headers })).status, 200);
  }
});

t.test('a follower confirms a refusal for as long as the deadline of the request', async (t) => {
  const follower = await cluster.follower();
  const others = cluster.nodeIds.filter((nodeId) => nodeId !== follower);
  const headers = { ...bearer('unknown'), 'holdfast-deadline-ms': '60000' };
  await Promise.all(others.map((nodeId) => cluster.stop(nodeId)));
  const answer = operator.http.get(`${cluster.httpUrl(follower)}/v1/locks/app`, { headers });
  await delay(3_000);
  await Promise.all(others.map((nodeId) => cluster.cont(nodeId)));
  t.equal((await answer).status, 401);
  await cluster.leader();
});

t.test('a refusal on a follower is audited with the principal, not its own words', async (t) => {
  const follower = await cluster.follower();
  const headers = bearer(await operator.principal('mallory', 'app'));
  await operator.http.get(`${cluster.httpUrl(follower)}/v1/admin/sessions`, { headers });
  const event = await audited('the refusal', ({ type }) => type === 'refused');
  matchExactly(t, event, { command: 'inventory', cause: 'FORBIDDEN', actor_name: 'mallory' });
  t.equal(event.detail.node_id, follower);
  const change = await audited('the change', ({ command }) => command === 'role_grant');
  t.strictSame(change.detail, {
    role: 'app',
    verbs: 'lock',
    prefix: 'app/',
    by_address: '127.0.0.1',
  });
});

t.test('the client retries at the pace of a rate limit', async (t) => {
  const authToken = await operator.principal('paced', 'app');
  await operator.change('/v1/quotas', { scope: 'principal', subject: 'paced', rate: 2 });
  const client = await connect({ endpoints: cluster.endpoints, authToken });
  t.teardown(() => client.close({ releaseAll: true }));
  const leases = await Promise.all([1, 2, 3].map((at) => client.acquire(`app/paced/${at}`)));
  t.equal(new Set(leases.map(({ token }) => token)).size, 3);
});

t.test('a backup needs its verb, and is audited', async (t) => {
  await operator.grant('backup', 'backup');
  const backUp = async (name: string, roles: string) => {
    const environment = {
      HOLDFAST_ENDPOINTS: cluster.endpointList,
      HOLDFAST_AUTH_TOKEN: await operator.principal(name, roles),
    };
    return new Cli(t, ['backup', '--to', path.join(cluster.directory, name)], environment).ended;
  };
  await operator.grant('reader', 'status,read');
  t.not((await backUp('reader', 'reader')).status, 0);
  matchExactly(t, await backUp('saver', 'backup'), { status: 0 });
  const event = await audited(
    'the backup',
    ({ type, command }) => type === 'read' && command === 'backup',
  );
  t.equal(event.actor_name, 'saver');
});

t.test('a node that restarts without a quorum stays closed', async (t) => {
  await operator.applied();
  for (const nodeId of cluster.nodeIds) await cluster.kill(nodeId);
  cluster.launchOnly(1);
  const url = cluster.httpUrl(1);
  await waitFor('the HTTP port', () => operator.http.get(`${url}/livez`));
  const { status } = await operator.http.get(`${url}/v1/locks?stale=true`);
  t.ok(status === 401 || status === 503, `status ${status}`);
  for (const nodeId of [2, 3]) cluster.launchOnly(nodeId);
  await cluster.leader();
});

t.test('a lost administrator token is replaced through a data directory', async (t) => {
  const follower = await cluster.follower();
  await cluster.terminate(follower);
  const token = writeRecoveryToken(cluster.dataDirectory(follower));
  await cluster.restart(follower);
  await waitFor('the recovery', () => cluster.output(follower).includes('recovery token is valid'));
  operator.token = token;
  const { json } = await operator.get('/v1/auth/whoami', follower);
  matchExactly(t, json, { principal: 'recovery', roles: ['admin'] });
  const event = await audited(
    'the recovery',
    ({ reason, type }) => reason === 'auth recover' && type === 'access',
  );
  t.equal(event.asked_by, `node ${follower}`);
  t.equal(event.detail.login, 'token', 'no certificate can name this administrator');
});
