/** The safety rules about request ids, replays and cancels. */
import assert from 'node:assert/strict';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { WHY } from '../../cluster/shards/sharded.js';
import { orNull } from '../adapter.js';
import { BRIEF_MS, LONG_MS, PATIENT, type Scenario, type Scene } from '../scene.js';

function keysOf(scene: Scene): Set<string> {
  const keys = new Set(scene.traffic.of('acquire').map(({ key }) => key));
  assert.ok(!keys.has(''), 'an acquire has no request id');
  return keys;
}

/** Lets an acquire run out of its deadline at the relay, and waits for the client's cancel. */
async function abandon(scene: Scene, stage: 'request' | 'reply') {
  const client = await scene.connect({ deadline_ms: scene.shortDeadlineMs });
  // A client that lists its session's leases could find the grant without the cancel.
  scene.traffic.hold('request', 'leases');
  const gate = scene.traffic.hold(stage, 'acquire');
  const { result } = scene.request(client);
  await scene.reached(gate);
  await scene.pass(scene.shortDeadlineMs);
  await assert.rejects(result, { code: 'UNKNOWN_OUTCOME' });
  await waitFor('a cancel', () => scene.traffic.answered('cancel').length > 0);
  return gate;
}

export const REQUESTS: readonly Scenario[] = [
  {
    id: 'new-key',
    rule: 'each acquire has a new request id, also in another process',
    async run(scene) {
      const [one, other] = await Promise.all([scene.connect(), scene.connect()]);
      await scene.acquire(one);
      for (const client of [one, other]) {
        const second = await scene.request(client).result.catch(orNull);
        assert.equal(second, null, 'a second acquire got the lock that the first holds');
      }
      assert.ok(keysOf(scene).size >= 3, 'two acquires share a request id');
    },
  },
  {
    id: 'same-key',
    rule: 'a retry after a lost request or reply keeps the request id',
    async run(scene) {
      const client = await scene.connect();
      scene.traffic.dropNext('request', 'acquire');
      // Two replies, because an HTTP library may retry once by itself.
      scene.traffic.dropNext('reply', 'acquire');
      scene.traffic.dropNext('reply', 'acquire');
      const grant = await scene.acquire(client).catch(orNull);
      assert.equal(keysOf(scene).size, 1, 'a retry has another request id');
      assert.ok(grant, 'the acquire failed');
      scene.traffic.dropNext('reply', 'release');
      await scene.release(grant);
      await scene.free();
    },
  },
  {
    id: 'duplicates',
    rule: 'repeated requests and replies have one effect',
    async run(scene) {
      const client = await scene.connect();
      scene.traffic.faults.add(() => 'repeat');
      const grant = await scene.acquire(client, { mode: 'shared' });
      assert.equal((await scene.lock()).holderCount, 1);
      await scene.release(grant);
      await scene.free();
    },
  },
  {
    id: 'cancel-unknown',
    rule: 'an acquire with an unknown outcome is cancelled, and its grant is released',
    passesTime: true,
    async run(scene) {
      await abandon(scene, 'reply');
      await scene.free();
      assert.ok((await scene.lock()).revision > 0, 'the acquire was never granted');
    },
  },
  {
    id: 'late-request',
    rule: 'an acquire that arrives after the client gave up leaves no lease',
    passesTime: true,
    async run(scene) {
      const gate = await abandon(scene, 'request');
      gate.open();
      const isDecided = () => gate.calls.some((call) => call.isAnswered);
      // A binary request is lost with its connection, which a client may have replaced by now.
      if (scene.subject.protocol === 'http') await waitFor('a reply', isDecided);
      else await waitFor('a reply', isDecided, BRIEF_MS).catch(() => false);
      await scene.free();
    },
  },
  {
    id: 'abort-wait',
    rule: 'an aborted acquire leaves the queue',
    async run(scene) {
      const client = await scene.connect();
      await scene.rival();
      const request = scene.request(client, { wait_ms: LONG_MS, abortable: true });
      await scene.queued();
      await client.call('abort', { target: request.id });
      await assert.rejects(request.result, { code: /^(CANCELLED|UNKNOWN_OUTCOME)$/ });
      await waitFor('a cancel', () => scene.traffic.of('cancel').length > 0);
      await scene.until('an empty queue', (lock) => lock.waiters === 0);
    },
  },
  {
    id: 'abort-granted',
    rule: 'a grant that won against an abort is released as unused',
    async run(scene) {
      const client = await scene.connect();
      scene.traffic.hold('request', 'leases');
      scene.traffic.hold('reply', 'acquire');
      const delays = { hold_ms_min: LONG_MS, lock_delay_ms: LONG_MS };
      const request = scene.request(client, { wait_ms: LONG_MS, abortable: true, ...delays });
      await scene.until('the grant', (lock) => lock.holderCount === 1);
      await client.call('abort', { target: request.id });
      await assert.rejects(request.result, { code: /^(CANCELLED|UNKNOWN_OUTCOME)$/ });
      await scene.free();
      assert.equal((await scene.lock()).delay, undefined, 'an unused grant delays the lock');
    },
  },
  {
    id: 'replay-expired',
    rule: 'the replay of a grant that has expired is not trusted',
    async run(scene) {
      const client = await scene.connect();
      const renewals = scene.traffic.hold('request', 'renew');
      const replies = scene.traffic.hold('reply', 'acquire');
      const request = scene.request(client, { ttl_ms: BRIEF_MS });
      await scene.until('the grant', (lock) => lock.revision > 0);
      await scene.rival();
      replies.open('drop');
      renewals.open();
      await scene.granted(client, request).catch(orNull);
    },
  },
  {
    id: 'replay-ended',
    rule: 'the replay of a lease that has ended is not trusted, although its TTL has not passed',
    async run(scene) {
      if (scene.subject.protocol !== 'http') scene.needs('checked_replays');
      const client = await scene.connect();
      const replies = scene.traffic.hold('reply', 'acquire');
      const request = scene.request(client);
      await scene.until('the grant', (lock) => lock.revision > 0);
      await scene.direct.admin.forceRelease(scene.name, { any: true }, { ...WHY, ...PATIENT });
      await scene.rival();
      await scene.reached(replies);
      replies.open('drop');
      await scene.granted(client, request).catch(orNull);
    },
  },
];
