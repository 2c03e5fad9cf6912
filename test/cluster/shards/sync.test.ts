/** Real shards with TLS and authentication keep each other up to date, also after an outage. */
import { writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import https from 'node:https';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import t from 'tap';
import { connect, isHoldfastError } from '../../../src/client/index.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { joiningWords } from '../harness/member-cli.js';
import { waitFor } from '../harness/wait-for.js';
import { Sharded, WHY } from './sharded.js';

t.setTimeout(0);
const shards = await Sharded.start({ test: t, tls: 'required', auth: true }, 2);
const root = await shards.connect();
const tls = shards.main.credentials.tls!;
const [main, s1] = [shards.main, shards.at('s1')];
await root.auth.setPrincipal('ann', {}, WHY);

async function accepts(shard: string, authToken: string): Promise<boolean> {
  const options = { endpoints: shards.at(shard).endpoints, tls, authToken, deadlineMs: 60_000 };
  try {
    await (await connect(options)).close();
    return true;
  } catch (error) {
    if (isHoldfastError(error, 'UNAUTHENTICATED')) return false;
    throw error;
  }
}

async function request(shard: string, route: string, body?: object) {
  const headers = {
    authorization: `Bearer ${shards.token}`,
    'content-type': 'application/json',
    'holdfast-deadline-ms': 60_000,
  };
  const url = shards.at(shard).httpUrl(1) + route;
  const options = { ca: tls.ca, headers, method: body ? 'POST' : 'GET', agent: false };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    https
      .request(url, options as never, resolve)
      .on('error', reject)
      .end(body && JSON.stringify({ ...body, ...WHY }));
  });
  return { status: response.statusCode, text: await text(response) };
}

async function linksAreUp(): Promise<void> {
  await waitFor('the links', async () => {
    const { sync } = await shards.json('shard', 'list');
    return sync.every(({ peers }: { peers: { answers: boolean }[] }) => peers[0]?.answers);
  });
}

t.test('a change over HTTP, or with --shard, reaches every shard', async (t) => {
  await linksAreUp();
  const made = await request('s1', '/v1/auth/principals/ann/tokens', {});
  const { token, token_id } = JSON.parse(made.text);
  await waitFor('main has the token', () => accepts('main', token));
  const revoked = await shards.run(
    'auth',
    'token',
    'revoke',
    token_id,
    '--shard',
    'main',
    '--timeout',
    '60s',
  );
  t.ok(revoked.status !== 0 || !(await accepts('s1', token)), 'success means that s1 has it');
  await waitFor('s1 has the revocation', async () => !(await accepts('s1', token)));
});

t.test('a shard that is down is named, and gets the changes when it is back', async (t) => {
  const [leaked, other] = [
    await root.auth.createToken('ann', {}, WHY),
    await root.auth.createToken('ann', {}, WHY),
  ];
  await main.kill(1);
  const at = ['--endpoints', s1.endpointList, '--timeout', '5s'];
  const pending = /the shard main does not have it yet/;
  matchExactly(t, await shards.run('auth', 'token', 'revoke', leaked.id, ...at), {
    status: 69,
    err: pending,
  });
  matchExactly(t, await shards.run('auth', 'principal', 'add', 'bob', ...at), {
    status: 0,
    err: pending,
  });
  const created = await shards.json('auth', 'token', 'create', 'bob', ...at);
  t.strictSame(created.pending_shards, ['main']);
  const overHttp = await request('s1', `/v1/auth/tokens/${other.id}/revoke`, {});
  matchExactly(t, JSON.parse(overHttp.text).error, {
    code: 'UNKNOWN_OUTCOME',
    pending_shards: ['main'],
  });
  const status = () => shards.run('status', '--require-healthy', '--shard', 's1', ...at);
  await waitFor('the difference lasts', async () => (await status()).status === 1);
  t.match((await status()).out, new RegExp(`main lacks changes that s1 has: token ${leaked.id}`));
  t.match(
    (await request('s1', '/metrics')).text,
    /config_differs_seconds\{shard="s1",peer="main"\} [1-9]/,
  );

  await main.restart(1);
  await main.leader();
  await waitFor('main has caught up', async () => (await status()).status === 0);
  await shards.json('shard', 'sync', '--config-from', 'main', '--rotate-secrets');
  for (const name of ['main', 's1']) {
    const tokens = [leaked.token, other.token, created.token];
    t.strictSame(await Promise.all(tokens.map((each) => accepts(name, each))), [
      false,
      false,
      true,
    ]);
  }
});

t.test('a recovery token from one shard makes a token for all', async (t) => {
  const recovery = await runInProcess(['auth', 'recover', '--data', s1.dataDirectory(1)]);
  await s1.terminate(1);
  await s1.restart(1);
  await s1.leader();
  await waitFor('the recovery token', () => accepts('s1', recovery.out.trim()));
  const file = path.join(s1.directory, 'recovery.token');
  writeFileSync(file, recovery.out);
  const flags = [
    '--endpoints',
    s1.endpointList,
    '--tls-ca',
    path.join(main.certsDirectory, 'ca.crt'),
    '--auth-token-file',
    file,
  ];
  const made = await runInProcess(['auth', 'token', 'create', 'ann', ...flags, '--timeout', '60s']);
  t.equal(made.status, 0, made.err);
  await waitFor('main has the token', () => accepts('main', made.out.trim()));
});

t.test('the layout follows a change of members, with their HTTP addresses', async (t) => {
  const words = ['--shard', 's1', '--timeout', '60s', '--reason', 'a test'];
  await shards.json('member', 'add', '2', ...joiningWords(await s1.join(2)), ...words);
  await shards.json('member', 'promote', '2', ...words);
  const layoutAtMain = async () => JSON.parse((await request('main', '/v1/shards')).text).shards[1];
  await waitFor('the new node', async () => (await layoutAtMain()).http.length === 2);
  await shards.json('transfer', '2', ...words.slice(0, -2));
  await shards.json('member', 'remove', '1', ...words);
  await waitFor('the old node to go', async () => (await layoutAtMain()).addresses.length === 1);
  const http = [new URL(s1.httpUrl(2)).host];
  matchExactly(t, await layoutAtMain(), { addresses: [s1.endpoint(2)], http });
});
