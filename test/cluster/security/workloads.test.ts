/** Workloads log in with JSON Web Tokens. The nodes' wall clock moves only when a test moves it. */

import { existsSync, readdirSync, renameSync, writeFileSync } from 'node:fs';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { tokenIdOf } from '../../../src/net/bearer-token.js';
import { askHello } from '../../../src/net/peers/bootstrap-client.js';
import { NO_CREDENTIALS } from '../../../src/net/peers/node-socket.js';
import { PeerCall } from '../../../src/net/peers/peer-call.js';
import { checksum } from '../../../src/net/peers/peer-socket.js';
import { Commands, FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { splitAddress } from '../../../src/wire/client/transport.js';
import {
  decodePeerHelloReply,
  encodePeerHello,
  PeerKind,
  PeerVerdict,
} from '../../../src/wire/peer/messages.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { compiledFile } from '../../repo/paths.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { serveKeys, TERMS, TestIssuer } from '../harness/issuer.js';
import { waitFor } from '../harness/wait-for.js';
import { bearer, Operator } from './operator.js';
import { Wire } from './wire.js';

let nowMs = Date.now();
const issuer = new TestIssuer();
const directory = t.testdir({ clock: `=${nowMs}`, jwks: issuer.jwks });
const provider = await serveKeys(t, issuer.jwks);
const cluster = await Cluster.start({
  test: t,
  nodes: 3,
  nodeFlags: [`--import=${compiledFile('test/cluster/harness/shifted-clock.ts')}`],
  nodeEnvironment: () => ({ TEST_CLOCK_FILE: `${directory}/clock` }),
});
const { endpoints } = cluster;
const operator = await Operator.of(t, cluster);
await operator.grant('jobs', 'lock,watch', 'jobs/');
await operator.change('/v1/auth/principals/worker', { roles: 'jobs' });
await operator.enable();

function pass(ms: number): void {
  nowMs += ms;
  writeFileSync(`${directory}/clock.new`, `=${nowMs}`);
  renameSync(`${directory}/clock.new`, `${directory}/clock`);
}

function lasting(ms: number, sub = 'job:1'): string {
  return issuer.token(sub, { exp: (nowMs + ms) / 1_000 });
}

function cli(line: string, token = operator.token) {
  writeFileSync(`${directory}/token`, token);
  const words = [...line.split(' '), '--auth-token-file', `${directory}/token`];
  return runInProcess(words, cluster.endpointList);
}

function whoAmI(token: string) {
  return operator.http.get(`${cluster.httpUrl(1)}/v1/auth/whoami`, { headers: bearer(token) });
}

async function logIn(token: string): Promise<Wire> {
  const wire = Wire.tcp(cluster.endpoint(1));
  const { code, message } = await wire.hello(token);
  if (code !== ErrorCode.Ok) throw new Error(message);
  return wire;
}

t.test('the commands add an issuer and bind its claims', async (t) => {
  const add = `auth issuer add ci --issuer ${TERMS.issuer} --audience holdfast`;
  matchExactly(t, await cli(`${add} --jwks-url ftp://127.0.0.1/`), {
    err: /must begin with https/,
  });
  t.equal((await cli(`${add} --jwks-file ${directory}/jwks`)).status, 0);
  matchExactly(t, await cli(`${add} --jwks-url ${provider.url}`), { status: 1, err: /ci exists/ });
  matchExactly(t, await cli('auth whoami', lasting(1e6)), { status: 77, err: /bound to no/ });
  t.equal((await cli('auth bind worker --issuer ci --prefix job:')).status, 0);
  t.equal((await cli('auth bind root --issuer ci --value job:admin')).status, 0);
  t.match((await cli('auth bind root --issuer ci --prefix job:')).err, 'bound to worker');
  t.match((await cli('auth bindings')).out, /worker +tokens of ci whose sub begins with job:/);
  t.match((await cli('auth issuer ls')).out, /holdfast +1 +stored/);
  t.match((await cli('auth whoami', lasting(1e6))).out, /worker.*subject +job:1/s);
  const backup = await cli(`backup --to ${directory}/backup`, lasting(1e6, 'job:admin'));
  t.equal(backup.status, 0, backup.err);
});

t.test('a refusal names its cause over HTTP and TCP, and is counted', async (t) => {
  const cases = [
    ['expired', /has expired/, lasting(-1)],
    ['audience', /another audience/, issuer.token('job:1', { aud: 'other' })],
    ['algorithm', /unsigned/, issuer.token('job:1', {}, { alg: 'none' })],
    ['oversized', /longer than 8192/, issuer.token('job:1', { padding: 'x'.repeat(9_000) })],
  ] as const;
  for (const [reason, text, token] of cases) {
    matchExactly(t, await whoAmI(token), { status: 401, text });
    await t.rejects(logIn(token), text);
    t.match((await operator.get('/metrics')).text, `jwt_refused_total{reason="${reason}"} 2`);
  }
  t.notMatch(cluster.output(1), /eyJ/);
});

t.test('a renewal keeps a watch, and a connection ends with its last token', async (t) => {
  const wire = await logIn(lasting(600_000));
  const watch = await wire.call(operationOf(Commands.Watch, { prefix: 'jobs/' }));
  const codes = [];
  for (const token of [lasting(-1), lasting(1e7, 'job:admin'), lasting(900_000)]) {
    codes.push((await wire.hello(token, { renews: true })).code);
  }
  t.strictSame(codes, [ErrorCode.Unauthenticated, ErrorCode.Forbidden, ErrorCode.Ok]);
  pass(700_000);
  await using client = await connect({ endpoints, authToken: lasting(1e7) });
  await client.acquire('jobs/watched');
  await waitFor('the event', () =>
    wire.replies.some(({ correlation, fields }) => {
      return correlation === watch.correlation && JSON.stringify(fields).includes('jobs/watched');
    }),
  );
  pass(200_001);
  await waitFor('the end', () => wire.isClosed);
  t.match(wire.replies.at(-1)?.message, 'it has expired');
});

t.test(
  'a lease outlasts an hour of tokens, a leader restart and a provider’s outage',
  async (t) => {
    await cli(`auth issuer set ci --jwks-url ${provider.url}`);
    for (const nodeId of cluster.nodeIds) {
      const keys = `${cluster.dataDirectory(nodeId)}/issuer-keys`;
      await waitFor(
        'stored keys',
        () => existsSync(keys) && readdirSync(keys)[0]?.endsWith('.json'),
      );
    }
    provider.status = 503;
    // 100 ms stand for a minute: a token lasts eight minutes, and is replaced every five.
    let token = lasting(800);
    await using client = await connect({ endpoints, authToken: () => token, deadlineMs: 60_000 });
    const lease = await client.acquire('jobs/held', { ttlMs: 600_000 });
    for (let minute = 5; minute <= 60; minute += 5) {
      pass(500);
      token = lasting(800);
      await waitFor(
        'the renewal',
        async () => (await client.auth.whoAmI()).tokenId === tokenIdOf(token),
      );
      if (minute !== 30) continue;
      t.equal(client.counters.connectionsLost, 0, 'renewals need no new connection');
      for (const nodeId of cluster.nodeIds) await cluster.restart(nodeId);
      await cluster.leader();
      await lease.renew();
    }
    await lease.renew();
    t.equal((await client.get('jobs/held')).holder?.token, lease.token);
    await waitFor('the warning', () => /issuer ci cannot be fetched.*503/.test(cluster.output(1)));
  },
);

t.test('the connection of a backup ends with its token, of either kind', async (t) => {
  const address = splitAddress(cluster.peerEndpoint(1));
  const stored = await operator.change('/v1/auth/principals/root/tokens', {
    expires_at: nowMs + 150_000,
  });
  await operator.applied();
  for (const token of [lasting(50_000, 'job:admin'), stored.token]) {
    const credentials = { ...NO_CREDENTIALS, token: Buffer.from(token) };
    const hello = { ...(await askHello(address, credentials)), featureLevel: FEATURE_LEVEL_MAX };
    const call = await PeerCall.open(address, {
      credentials,
      answerMsMax: 60_000,
      errorPrefix: '',
    });
    const greet = () =>
      call.ask(
        (out) => encodePeerHello(out, hello, checksum, PeerKind.BackupHello),
        decodePeerHelloReply,
      );
    t.equal((await greet()).verdict, PeerVerdict.Welcome);
    pass(100_000);
    const refusal = await waitFor('the end', () => greet().then(() => null, String));
    t.match(refusal, 'may take backups');
  }
});

t.test('a holder learns why its renewals fail', async (t) => {
  await using client = await connect({ endpoints, authToken: lasting(1e7) });
  const session = await client.openSession({ ttlMs: 600_000 });
  const lease = await client.acquire('jobs/revoked', { session, ttlMs: 600_000 });
  await operator.grant('jobs', 'lock', 'other/');
  await operator.change('/v1/auth/roles/jobs/revoke', { prefix: 'jobs/' });
  // A client renews at once when it has found a leader.
  await cli(`transfer ${await cluster.follower()}`);
  t.ok(await waitFor('the cause', () => lease.renewalFault.includes('has lost the verb lock')));
  t.equal(lease.state, 'jeopardy');
});

t.test('a withdrawn key, binding, login or issuer ends its connections', async (t) => {
  const next = new TestIssuer();
  const old = await logIn(lasting(1e7));
  matchExactly(t, await whoAmI(next.token('job:1')), { status: 429, text: /could not fetch/ });
  Object.assign(provider, { status: 200, body: next.jwks });
  const token = next.token('job:1', {}, { jku: `${provider.url}/other` });
  await waitFor('the new key', async () => (await whoAmI(token)).status === 200);
  await waitFor('the end of the old key', () => old.isClosed);
  t.strictSame([...provider.paths], ['/keys']);
  for (const [change, undo] of [
    ['unbind worker --issuer ci --prefix job:', 'bind worker --issuer ci --prefix job:'],
    ['principal set worker --login certificate', 'principal set worker --login token'],
    ['issuer remove ci', 'status'],
  ]) {
    const wire = await logIn(token);
    await cli(`auth ${change}`);
    await waitFor(`the effect of ${change}`, () => wire.isClosed);
    t.equal((await whoAmI(token)).status, 401);
    await cli(`auth ${undo}`);
  }
  t.strictSame((await operator.get('/v1/auth/bindings')).json.bindings, []);
  t.match((await cli('auth principal set root --login certificate')).err, 'no administrator');
});

t.test(
  'a token’s last use is listed, and a change is audited with its token and address',
  async (t) => {
    const token = await operator.principal('second', 'admin');
    t.match((await cli('auth token ls second')).out, /never expires +-\n/);
    const body = { actor: 'a', reason: 'r' };
    const url = `${cluster.httpUrl(await cluster.follower())}/v1/auth/principals/by-http`;
    const { revision } = (await operator.http.post(url, body, bearer(token))).json;
    await cli('auth principal add by-cli', token);
    await operator.applied();
    const { events } = (await operator.get(`/v1/audit?revision=${revision}`)).json;
    const by = { by_token_id: tokenIdOf(token), by_address: '127.0.0.1' };
    const changes = events.filter(({ type }: { type: string }) => type === 'access');
    t.strictSame(
      changes.map(({ detail }: { detail: object }) => detail),
      [
        { principal: 'by-http', ...by },
        { principal: 'by-cli', ...by },
      ],
    );
    const minute = new Date(nowMs).toISOString().slice(0, 16);
    await waitFor('the use', async () => (await cli('auth token ls second')).out.includes(minute));
  },
);
