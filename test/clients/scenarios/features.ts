/** The kinds of locks, their options and their names. */
import assert from 'node:assert/strict';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { LONG_MS, PATIENT, type Scenario } from '../scene.js';

const BUSY = { code: 'LOCK_BUSY' };
const NAMES = [
  ...['a/b', '/a//b/', 'a%2Fb', '100%', ' a b ', 'a+b', 'a?b=c&d#e', 'a\\b;"c"'],
  ...['.', '..', '...', '%2E', 'a/../b', './a', '-', 'a/acquire'],
  ...['北京', 'замок', 'قفل', '🔒', '\u00e9', 'e\u0301', 'a\u2028b', 'ü'.repeat(256)],
];
const BAD_ARGUMENTS = [
  { names: [''] },
  { names: [] },
  { names: ['a\nb'] },
  { names: ['ü'.repeat(257)] },
  { names: Array.from({ length: 65 }, (_, at) => `name-${at}`) },
  { ttl_ms: -1_000 },
  { wait_ms: -1_000 },
  { lock_delay_ms: -1_000 },
  { metadata: 'x'.repeat(1_025) },
  { mode: 'semaphore', permits: 3, capacity: 2 },
];

export const FEATURES: readonly Scenario[] = [
  {
    id: 'try-and-wait',
    rule: 'a try fails on a busy lock, a wait times out or is granted, and get shows the queue',
    async run(scene) {
      const client = await scene.connect();
      const get = async () => {
        const { tokens, waiters } = await client.call('get', { name: scene.name });
        return { tokens, waiters };
      };
      assert.deepEqual(await get(), { tokens: [], waiters: 0 });
      const rival = await scene.rival();
      await assert.rejects(scene.acquire(client), BUSY);
      await assert.rejects(scene.acquire(client, { wait_ms: 100 }), { code: 'WAIT_TIMEOUT' });
      const request = scene.request(client, { wait_ms: LONG_MS });
      await scene.queued();
      assert.deepEqual(await get(), { tokens: [rival.token], waiters: 1 });
      await rival.release(PATIENT);
      const grant = await scene.granted(client, request);
      assert.ok(grant.token > rival.token);
      await scene.release(grant);
      assert.equal((await scene.lock()).holderCount, 0);
      assert.equal(await scene.claim(grant), 0);
    },
  },
  {
    id: 'shared',
    rule: 'readers share a lock and keep a writer out',
    async run(scene) {
      const client = await scene.connect();
      const read = () => scene.acquire(client, { mode: 'shared' });
      for (const reader of [await read(), await read()]) {
        await assert.rejects(scene.acquire(client), BUSY);
        await scene.release(reader);
      }
      await scene.acquire(client);
    },
  },
  {
    id: 'semaphore',
    rule: 'a semaphore grants permits up to its capacity',
    async run(scene) {
      const client = await scene.connect();
      const take = (permits: number, capacity = 3) =>
        scene.acquire(client, { mode: 'semaphore', permits, capacity });
      await take(2);
      await assert.rejects(take(2), BUSY);
      await assert.rejects(take(2, 4), BUSY);
      await assert.rejects(take(1, 2), BUSY);
      await assert.rejects(scene.acquire(client), { code: 'MODE_MISMATCH' });
      await take(1, 4);
      assert.equal((await scene.lock()).permitsTaken, 3);
    },
  },
  {
    id: 'set',
    rule: 'a set takes all of its locks or none',
    async run(scene) {
      const client = await scene.connect();
      const second = `${scene.name}-2`;
      const names = [scene.name, second];
      const rival = await scene.rival(second);
      await assert.rejects(scene.acquire(client, { names }), BUSY);
      assert.equal((await scene.lock()).holderCount, 0);
      await rival.release(PATIENT);
      const grant = await scene.acquire(client, { names });
      assert.equal((await scene.lock(second)).holder?.token, grant.token);
      await scene.release(grant);
      for (const name of names) await scene.free(name);
    },
  },
  {
    id: 'options',
    rule: 'metadata, holds and the lock delay reach the cluster; a release starts no lock delay',
    async run(scene) {
      const client = await scene.connect();
      await scene.release(await scene.acquire(client, { lock_delay_ms: LONG_MS }));
      const options = { hold_ms_min: 500_000, hold_ms_max: 700_000, lock_delay_ms: 1_500 };
      const grant = await scene.acquire(client, { ...options, metadata: 'wörker' });
      const { holdMsMin, holdMsMax, lockDelayMs, metadata } = (await scene.lock()).holder!;
      assert.deepEqual([holdMsMin, holdMsMax, lockDelayMs], Object.values(options));
      assert.equal(Buffer.from(metadata ?? []).toString(), 'wörker');
      await scene.release(grant);
      assert.equal((await scene.lock()).delay, 'hold_ms_min');
    },
  },
  {
    id: 'names',
    rule: 'acquire, get and watch reach the lock of exactly the given name',
    async run(scene) {
      const client = await scene.connect();
      for (const name of NAMES) {
        const grant = await scene.acquire(client, {}, name);
        assert.deepEqual((await client.call('get', { name })).tokens, [grant.token], name);
        const { revision } = await scene.lock(name);
        const watch = client.start('watch', { name, revision });
        const event = await waitFor(`an event of "${name}"`, () => watch.items[0]);
        assert.equal(event.token, grant.token, name);
        await scene.release(grant);
      }
    },
  },
  {
    id: 'bad-arguments',
    rule: 'a bad argument is an error before anything is sent',
    async run(scene) {
      const client = await scene.connect();
      // A client that opens a session before it checks the arguments gets no answer.
      scene.traffic.hold('request', 'other');
      for (const fields of BAD_ARGUMENTS) {
        const given = JSON.stringify(fields).slice(0, 60);
        await assert.rejects(scene.request(client, fields).result, { code: 'BAD_REQUEST' }, given);
        assert.equal(scene.traffic.of('acquire').length, 0, `the client sent ${given}`);
      }
    },
  },
];
