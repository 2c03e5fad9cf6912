/** The safety rules about keeping, losing and releasing leases. */
import assert from 'node:assert/strict';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { WHY } from '../../cluster/shards/sharded.js';
import { orNull } from '../adapter.js';
import { LONG_MS, PATIENCE_MS, PATIENT, type Scenario } from '../scene.js';

export const LEASES: readonly Scenario[] = [
  {
    id: 'one-renewal',
    rule: 'one renewal keeps all leases past their TTL',
    passesTime: true,
    async run(scene) {
      const client = await scene.connect();
      const acquire = (_: unknown, at: number) =>
        scene.acquire(client, { ttl_ms: scene.shortMs }, `${scene.name}-${at}`);
      const grants = await Promise.all(Array.from({ length: 40 }, acquire));
      const before = scene.traffic.of('renew').length;
      for (let round = 0; round < 3; round += 1) await scene.renewed(grants[0]!);
      for (const grant of grants) assert.ok(await scene.claim(grant), 'a lease was lost');
      const renewals = scene.traffic.of('renew').length - before;
      assert.ok(renewals < grants.length, `${grants.length} leases took ${renewals} renewals`);
    },
  },
  {
    id: 'lost-unfinished',
    rule: 'a lease without confirmed renewals is lost for good, and released as unfinished',
    passesTime: true,
    async run(scene) {
      const grant = await scene.acquireShort(await scene.connect(), { lock_delay_ms: LONG_MS });
      // The renewals take effect, so the lease outlives the client's safe deadline.
      const replies = scene.traffic.hold('reply', 'renew');
      await scene.passRenewal();
      await scene.reached(replies);
      await scene.pass(0.6 * scene.shortMs);
      await scene.lost(grant);
      replies.open();
      await waitFor('a release', () => scene.traffic.answered('release').length > 0);
      await scene.free();
      assert.equal((await scene.lock()).delay, 'lock_delay', 'no lock delay follows');
      assert.equal(await scene.claim(grant), 0, 'a late renewal revived the lease');
    },
  },
  {
    id: 'forced-release',
    rule: 'a forced release is noticed, although the session is still renewed',
    passesTime: true,
    async run(scene) {
      const grant = await scene.acquireShort(await scene.connect());
      await scene.direct.admin.forceRelease(scene.name, { any: true }, { ...WHY, ...PATIENT });
      await scene.passRenewal();
      await scene.lost(grant);
    },
  },
  {
    id: 'session-ended',
    rule: 'the end of a session loses its leases, and the next acquire opens another',
    passesTime: true,
    isExclusive: true,
    async run(scene) {
      const client = await scene.connect();
      const grant = await scene.acquireShort(client);
      // Only the list of waits ties a lock's name to a session.
      const name = `${scene.name}-busy`;
      await scene.rival(name);
      scene.request(client, { names: [name], ttl_ms: scene.shortMs, wait_ms: LONG_MS });
      await scene.until('the client to queue', (lock) => lock.waiters === 1, name);
      for await (const wait of scene.direct.admin.waits(PATIENT)) {
        if (wait.name !== name) continue;
        await scene.direct.admin.expireSession(wait.sessionId!, { ...WHY, ...PATIENT });
      }
      await scene.passRenewal();
      await scene.lost(grant);
      await scene.acquire(client);
    },
  },
  {
    id: 'close-keeps',
    rule: 'closing the client ends its waits, and frees a held lease only at its release',
    async run(scene) {
      const client = await scene.connect();
      const grant = await scene.acquire(client);
      const request = scene.request(client, { wait_ms: LONG_MS });
      await scene.queued();
      await client.call('close').catch(orNull);
      assert.equal(await request.result.catch(orNull), null, 'a closed client got a lease');
      assert.equal(await scene.claim(grant), 0);
      await scene.queued(0);
      const { holder } = await scene.lock();
      assert.equal(holder?.token, grant.token, 'the close has freed a lease that may be in use');
      await scene.release(grant).catch(orNull);
      await scene.free();
    },
  },
  {
    id: 'close',
    rule: 'a close that is told that all work has stopped releases held leases as unfinished',
    async run(scene) {
      const client = await scene.connect();
      const grant = await scene.acquire(client, { lock_delay_ms: LONG_MS });
      const request = scene.request(client, { wait_ms: LONG_MS });
      await scene.queued();
      await client.call('close', { release_all: true }).catch(orNull);
      assert.equal(await request.result.catch(orNull), null, 'a closed client got a lease');
      assert.equal(await scene.claim(grant), 0);
      await scene.free();
      assert.equal((await scene.lock()).delay, 'lock_delay', 'no lock delay follows');
    },
  },
  {
    id: 'close-under-work',
    rule: 'closing the client tells running work, and frees its lock only when it has returned',
    async run(scene) {
      scene.needs('blocks');
      const client = await scene.connect();
      const terms = { name: scene.name, ttl_ms: LONG_MS, wait_ms: 0, lock_delay_ms: LONG_MS };
      const block = client.start('block', terms);
      await waitFor('the work', () => block.items.length > 0, PATIENCE_MS);
      const plain = await scene.acquire(client, {}, `${scene.name}-plain`);
      const request = scene.request(client, { wait_ms: LONG_MS });
      await scene.queued();
      await client.call('close', { release_all: true }).catch(orNull);
      await waitFor('the work to be told', () => block.items.length > 1, PATIENCE_MS);
      assert.equal(await request.result.catch(orNull), null, 'a closed client got a lease');
      await scene.queued(0);
      await scene.free(plain.name);
      const { holder } = await scene.lock();
      assert.equal(holder?.token, block.items[0]?.token, 'the lock was freed under its work');
      await client.call('end_blocks');
      assert.equal(await block.result.catch(orNull), null, 'the block hides the close');
      await scene.free();
      assert.equal((await scene.lock()).delay, 'lock_delay', 'no lock delay follows');
    },
  },
];
