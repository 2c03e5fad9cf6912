/** TLS, authentication and shards. Every client here is a tenant with only the verb `lock`. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { TestCa } from '../../cluster/harness/tls.js';
import { orNull } from '../adapter.js';
import { LONG_MS, PATIENT, type Scenario, type Scene } from '../scene.js';
import { createTenant } from '../tenant.js';
import { firstError } from './failures.js';

function tenantOf(scene: Scene) {
  return createTenant(scene.shards, scene.direct, scene.prefix);
}

/** The client knows only the endpoints of `main`, while its lock moves away and back. */
async function followMoves(scene: Scene, login: object): Promise<void> {
  const client = await scene.connect(login);
  const staying = await scene.acquire(client, {}, `${scene.prefix}staying`);
  let last = await scene.acquire(client);
  for (const shard of ['s1', 'main']) {
    await scene.release(last);
    await scene.shards.json('shard', 'move', scene.name, '--to', shard);
    const rival = await scene.rival();
    assert.equal(rival.shard, shard);
    const request = scene.request(client, { wait_ms: LONG_MS });
    await Promise.race([scene.queued(), request.result]);
    await rival.release(PATIENT);
    const grant = await scene.granted(client, request);
    assert.ok(grant.token > last.token);
    assert.deepEqual((await client.call('get', { name: scene.name })).tokens, [grant.token]);
    last = grant;
    if (shard === 'main') break;
    const names = [scene.name, staying.name];
    await assert.rejects(scene.acquire(client, { names }), { code: 'CROSS_SHARD' });
    await scene.release(grant);
    last = await scene.acquireShort(client);
    for (let round = 0; round < 3; round += 1) await scene.renewed(last);
    await scene.release(last);
    last = await scene.acquire(client);
  }
  assert.ok(await scene.claim(staying));
  await client.call('close', { release_all: true }).catch(orNull);
  for (const { name } of [last, staying]) await scene.free(name);
}

const SCENARIOS: readonly Scenario[] = [
  {
    id: 'wrong-ca',
    rule: 'the error for a node that another CA signed names the certificate',
    async run(scene) {
      const { withToken } = await tenantOf(scene);
      writeFileSync(withToken.ca_file, (await TestCa.create()).pair.cert);
      const { message } = await firstError(scene, withToken);
      assert.match(message, /certificate/i);
    },
  },
  {
    id: 'refused-token',
    rule: 'the error for a refused token says so',
    async run(scene) {
      const tenant = await tenantOf(scene);
      await tenant.revokeFirstToken();
      const { code, message } = await firstError(scene, tenant.withToken);
      assert.equal(code, 'UNAUTHENTICATED');
      assert.match(message, /token|credential/i);
    },
  },
  {
    id: 'token-file',
    rule: 'a replaced token file is read again, and leases are kept',
    async run(scene) {
      const tenant = await tenantOf(scene);
      const client = await scene.connect(tenant.withToken);
      const grant = await scene.acquire(client);
      await tenant.writeToken();
      await tenant.revokeFirstToken();
      await scene.acquire(client, {}, `${scene.name}-2`);
      assert.ok(await scene.claim(grant));
      await scene.release(grant);
    },
  },
  {
    id: 'tenant',
    rule: 'a tenant is refused outside its prefix, and keeps working inside it',
    async run(scene) {
      const client = await scene.connect((await tenantOf(scene)).withToken);
      await assert.rejects(scene.acquire(client, {}, 'other/lock'), { code: 'FORBIDDEN' });
      await assert.rejects(client.call('watch', { name: scene.name, revision: 1 }), {
        code: 'FORBIDDEN',
      });
      await scene.release(await scene.acquire(client));
    },
  },
  {
    id: 'shards-token',
    rule: 'a client with a token holds leases in two shards and follows moves',
    passesTime: true,
    isExclusive: true,
    run: async (scene) => followMoves(scene, (await tenantOf(scene)).withToken),
  },
  {
    id: 'shards-certificate',
    rule: 'a client with a certificate, which no node can pass on, does the same',
    passesTime: true,
    isExclusive: true,
    run: async (scene) => followMoves(scene, (await tenantOf(scene)).withCertificate),
  },
];

export const SECURED = SCENARIOS.map((scenario): Scenario => ({ ...scenario, isSecured: true }));
