/** The leader treats a relayed connection as its caller's own, and never as the follower's. */
import { setTimeout as sleep } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { connectWith } from '../../../src/client/connect.js';
import { dialWith } from '../../../src/client/connection/tcp.js';
import { SystemClock } from '../../../src/client/time/clock.js';
import { REPLACED_SILENCE_MS } from '../../../src/replica/limits.js';
import { Commands } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { decodeHandshake, helloOperation } from '../../../src/wire/client/handshake.js';
import { type Dial, formatEndpoint } from '../../../src/wire/client/transport.js';
import { Cluster } from '../harness/cluster.js';
import { TestCa, tlsFlags, writePem } from '../harness/tls.js';
import { waitFor } from '../harness/wait-for.js';
import { Operator } from './operator.js';
import { Wire } from './wire.js';

const RELAY = operationOf(Commands.Relay, {});
const ca = await TestCa.create();
const directory = t.testdir();
const files = await Promise.all(
  [1, 2, 3].map(async (id) => writePem(`${directory}/${id}`, await ca.node(id))),
);
const cluster = await Cluster.start({
  test: t,
  nodes: 3,
  nodeArguments: (id) => tlsFlags(files[id - 1]!),
});
const operator = await Operator.of(t, cluster);
await operator.grant('worker', 'lock,watch');
const token = await operator.principal('worker', 'worker');
await operator.enable();
const [leader, follower] = [await cluster.leader(), await cluster.follower()];

async function greeted(t: Test, nodeId: number, credential: string | null, pem = {}) {
  const wire = Wire.tcp(cluster.endpoint(nodeId), ca.pair.cert, pem);
  t.teardown(wire.close);
  t.equal((await wire.hello(credential)).code, ErrorCode.Ok);
  return wire;
}

/** The leader has not been greeted yet. */
async function relayed(t: Test, credential: string | null = operator.token, pem = {}) {
  const wire = await greeted(t, follower, credential, pem);
  t.equal((await wire.relay()).code, ErrorCode.Ok);
  return wire;
}

const readiness = async (nodeId: number) => (await operator.get('/readyz', nodeId)).json;

const nameOf = async (wire: Wire) =>
  JSON.stringify((await wire.call(operationOf(Commands.WhoAmI, {}))).fields);

function relaysAre(count: number): Promise<unknown> {
  const line = new RegExp(`^holdfast_relays(\\{.*\\})? ${count}$`, 'm');
  return waitFor(`${count} relays`, async () =>
    line.test((await operator.get('/metrics', follower)).text),
  );
}

t.test('the leader answers, and knows nothing of the hello at the follower', async (t) => {
  const wire = await relayed(t);
  t.equal((await wire.call(operationOf(Commands.Status, {}))).code, ErrorCode.Unauthenticated);
  t.equal(decodeHandshake(await wire.hello(token))?.nodeId, leader);
  t.equal((await wire.call(RELAY)).code, ErrorCode.BadRequest, 'a relay is not relayed again');
  await relaysAre(1);
  wire.close();
  await relaysAre(0);
});

t.test('neither a first nor a second hello can claim what only members may', async (t) => {
  for (const claim of [{ asNode: true }, { certificate: 'root' }]) {
    t.equal((await (await relayed(t)).hello(null, claim)).code, ErrorCode.Unauthenticated);
    const wire = await relayed(t, null, await ca.client('worker'));
    for (const more of [{}, claim, { ...claim, renews: true }]) {
      await wire.hello(null, more);
      t.match(await nameOf(wire), /"worker"/);
      t.equal((await wire.call(operationOf(Commands.Status, {}))).code, ErrorCode.Forbidden);
    }
  }
});

t.test('a member is not relayed, nor a connection with an open request', async (t) => {
  const member = await greeted(t, follower, token, await ca.node(leader));
  t.equal((await member.call(RELAY)).code, ErrorCode.BadRequest);
  const watching = await greeted(t, follower, token);
  await watching.call(operationOf(Commands.Watch, { name: 'a' }));
  t.equal((await watching.call(RELAY)).code, ErrorCode.BadRequest);
});

t.test('a revoked token ends its relay', async (t) => {
  const added = await operator.change('/v1/auth/principals/worker/tokens');
  const wire = await relayed(t);
  t.equal((await wire.hello(added.token)).code, ErrorCode.Ok);
  await operator.change(`/v1/auth/tokens/${added.token_id}/revoke`);
  await waitFor('the end', () => wire.isClosed);
  t.equal(wire.replies.at(-1)?.code, ErrorCode.Unauthenticated);
});

t.test('a relay counts against its tenant at the leader and at the follower', async (t) => {
  const own = await operator.principal('shop', 'worker', 'shop');
  await operator.change('/v1/quotas', { scope: 'tenant', subject: 'shop', connections: 1 });
  await operator.applied();
  await greeted(t, leader, own);
  const wire = await relayed(t, own);
  t.equal((await (await greeted(t, follower, own)).call(RELAY)).code, ErrorCode.Limit);
  t.equal((await wire.hello(own)).code, ErrorCode.Limit);
});

t.test('an operator is relayed beyond a quota', async (t) => {
  const own = await operator.principal('second-admin', 'admin');
  await operator.change('/v1/quotas', {
    scope: 'principal',
    subject: 'second-admin',
    connections: 0,
  });
  await operator.applied();
  t.equal((await (await relayed(t, own)).hello(own)).code, ErrorCode.Ok);
});

t.test('only its own principal can replace a silent connection, even in a tenant', async (t) => {
  const own = await operator.principal('till', 'worker', 'tills');
  const other = await operator.principal('other-till', 'worker', 'tills');
  await operator.change('/v1/quotas', { scope: 'tenant', subject: 'tills', connections: 1 });
  await operator.applied();
  const hello = async (credential: string, replaces?: string) => {
    const wire = Wire.tcp(cluster.endpoint(leader), ca.pair.cert);
    t.teardown(wire.close);
    const reply = await wire.call(helloOperation('test', Buffer.from(credential), replaces));
    return { wire, code: reply.code, key: decodeHandshake(reply)?.connectionKey };
  };
  const silent = await hello(own);
  await sleep(2 * REPLACED_SILENCE_MS);
  t.equal((await hello(other, silent.key)).code, ErrorCode.Limit);
  t.equal((await hello(token, silent.key)).code, ErrorCode.Ok);
  t.equal((await hello(own, `${silent.key}0`)).code, ErrorCode.Limit);
  t.notOk(silent.wire.isClosed);
  t.equal((await hello(own, silent.key)).code, ErrorCode.Ok);
  await waitFor('the end of the replaced connection', () => silent.wire.isClosed);
});

t.test('the leader frees the places of a frozen follower, and names it', async (t) => {
  const own = await operator.principal('kiosk', 'worker');
  await operator.change('/v1/quotas', { scope: 'principal', subject: 'kiosk', connections: 1 });
  await operator.applied();
  t.equal((await (await relayed(t, own)).hello(own)).code, ErrorCode.Ok);
  await cluster.stop(follower);
  await waitFor('a free place', () => {
    const wire = Wire.tcp(cluster.endpoint(leader), ca.pair.cert);
    return wire
      .hello(own)
      .then(({ code }) => code === ErrorCode.Ok)
      .finally(wire.close);
  });
  t.ok((await readiness(leader)).silent_followers.includes(follower));
  await cluster.cont(follower);
  await waitFor('its return', async () => (await readiness(leader)).silent_followers.length === 0);
  await cluster.settled();
});

t.test('a client that reaches one node keeps its lease while the leader changes', async (t) => {
  const endpoints = [cluster.endpoint(follower)];
  const direct = dialWith({ authToken: token, tls: { ca: ca.pair.cert } });
  const nowhere = { write: () => true, close: () => undefined };
  const dial: Dial = (to, events) =>
    formatEndpoint(to) === endpoints[0] ? direct(to, events) : nowhere;
  const patient = { deadlineMs: 60_000 };
  const client = await connectWith({ endpoints, ...patient }, { clock: new SystemClock(), dial });
  t.teardown(() => client.close());
  const lease = await client.acquire('kept', { ttlMs: 600_000, ...patient });
  const idle = await relayed(t);
  await idle.hello(token);
  const third = cluster.nodeIds.find((id) => id !== leader && id !== follower);
  await (await greeted(t, leader, operator.token)).call(
    operationOf(Commands.Transfer, { nodeId: third! }),
  );
  await waitFor('the end of the relay to the former leader', () => idle.isClosed);
  await t.resolves(lease.release(patient));
});
