/** Client processes that fork, die or are paused. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { LONG_MS, PATIENCE_MS, PATIENT, type Scenario, type Scene } from '../scene.js';

/** Longer than a client keeps a session that it does not use. */
const IDLE_MS = 35_000;
/** A client looks at its clock more often than this. Too short a time can only hide a fault. */
const NOTICE_MS = 600;
const WAITS = 9;

async function fork(scene: Scene, isFromC: boolean): Promise<void> {
  scene.needs(isFromC ? 'fork_from_c' : 'fork');
  const parent = await scene.connect();
  await scene.release(await scene.acquire(parent));
  const ofIdleParent = await scene.fork(parent, isFromC);
  const held = await scene.acquire(parent);
  const busy = `${scene.name}-busy`;
  const rival = await scene.rival(busy);
  const waiting = scene.request(parent, { names: [busy], wait_ms: LONG_MS });
  await scene.queued(1, busy);
  await scene.caughtUp(parent);
  const ofBusyParent = await scene.fork(parent, isFromC);

  // While the parent is stopped, only a child can send in its session or read from its sockets.
  await scene.halt(parent, 'SIGSTOP');
  const secrets = new Set(scene.traffic.of('acquire').map(({ secret }) => secret));
  const callsBefore = scene.traffic.calls.length;
  const checkSilence = (): void => {
    const sent = scene.traffic.calls.slice(callsBefore);
    const kinds = sent
      .filter(({ secret }) => secret && secrets.has(secret))
      .map(({ kind }) => kind);
    assert.equal(kinds.length, 0, `a child sent these in its parent's session: ${kinds}`);
  };
  await rival.release(PATIENT);
  await scene.pass(Math.max(IDLE_MS, 0.8 * scene.shortMs));
  await delay(NOTICE_MS);
  checkSilence();
  assert.equal(await scene.claim({ ...held, client: ofBusyParent }), 0, 'the child claims a lease');
  for (const child of [ofIdleParent, ofBusyParent]) {
    const own = `${scene.name}-child`;
    const grant = await scene.acquire(child, {}, own).finally(checkSilence);
    await scene.release(grant);
    await scene.free(own);
    await child.call('close');
    checkSilence();
    assert.deepEqual(child.inheritedResults, [], "a child returned its parent's grant");
  }

  parent.signal('SIGCONT');
  assert.ok(await scene.claim(await scene.granted(parent, waiting, busy)), 'the wait was lost');
  assert.ok(await scene.claim(held), 'the parent lost its lease');
}

/** Halts a client that holds the lock and has many waits for it, until a rival has the lock. */
async function outlast(scene: Scene, signal: 'SIGKILL' | 'SIGSTOP') {
  const client = await scene.connect();
  // This lease gives the client's session a longer TTL than the waits have.
  await scene.acquire(client, {}, `${scene.name}-other`);
  const held = await scene.acquireShort(client);
  const fields = { ttl_ms: scene.shortMs, wait_ms: LONG_MS, metadata: 'halted' };
  const waits = Array.from({ length: WAITS }, () => scene.request(client, fields));
  await scene.queued(WAITS);
  await scene.caughtUp(client);
  await scene.halt(client, signal);
  const taking = scene.rival();
  await scene.queued(WAITS + 1);
  const { clusterTimeMs: haltedByMs } = await scene.lock();
  await scene.pass(scene.shortMs);
  await scene.until('the end of the lease', ({ holder }) => holder?.token !== held.token);
  const { holder } = await scene.lock();
  const delayMs = holder?.metadata?.length ? holder.deadlineMs - haltedByMs : 0;
  assert.ok(delayMs < 1.5 * scene.shortMs, `its waits keep the lock for ${delayMs} ms or more`);
  return { client, held, waits, rival: await taking };
}

const SCENARIOS: readonly Scenario[] = [
  {
    id: 'fork',
    rule: "a child leaves its parent's session alone, and takes locks of its own",
    run: (scene) => fork(scene, false),
  },
  {
    id: 'fork-from-c',
    rule: "the same holds for a fork that runs none of the language's hooks",
    run: (scene) => fork(scene, true),
  },
  {
    id: 'dead-process',
    rule: 'a dead process delays a rival by one TTL, however many waits it had',
    async run(scene) {
      await outlast(scene, 'SIGKILL');
    },
  },
  {
    id: 'paused-waits',
    rule: 'so does a paused process, whose waits are served when it continues',
    async run(scene) {
      const { client, held, waits, rival } = await outlast(scene, 'SIGSTOP');
      client.signal('SIGCONT');
      await scene.lost(held);
      const served = Promise.all(
        waits.map(async (wait) => scene.release(await scene.granted(client, wait))),
      );
      const isQueued = async () => (await scene.lock()).waiters === WAITS;
      await Promise.race([served, waitFor('the waits to queue again', isQueued, PATIENCE_MS)]);
      await Promise.all([served, rival.release(PATIENT)]);
      await scene.free();
    },
  },
];

export const PROCESSES = SCENARIOS.map((each): Scenario => ({ ...each, passesTime: true }));
