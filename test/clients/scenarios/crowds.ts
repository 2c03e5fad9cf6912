/** Many waits in one client. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { LONG } from '../../cluster/shards/sharded.js';
import { type Adapter, type Operation, orNull } from '../adapter.js';
import { LONG_MS, PATIENCE_MS, PATIENT, type Scenario, type Scene } from '../scene.js';

const ABORTS = 100;
/** A client that cancels one wait at a time needs ABORTS round trips. */
const ROUNDS_MAX = ABORTS / 4;
/** Lets the cancels of one round arrive. A client that is slower only has more in the next. */
const ROUND_MS = 50;
const WAITERS = 1_000;
const SERVED = 5;
const CONNECTIONS_MAX = 16;
const THREADS_MAX = 32;
const SET_NAMES_MAX = 50;

export async function abortAll(client: Adapter, waits: readonly Operation[]): Promise<void> {
  await Promise.all(waits.map(({ id }) => client.call('abort', { target: id })));
  for (const { result } of waits) {
    await assert.rejects(result, { code: /^(CANCELLED|UNKNOWN_OUTCOME)$/ });
  }
}

/** Takes the locks for another holder, in sets, and returns the leases. */
function takeAll(scene: Scene, names: readonly string[]) {
  const sets = Array.from({ length: Math.ceil(names.length / SET_NAMES_MAX) }, (_, at) =>
    names.slice(at * SET_NAMES_MAX, (at + 1) * SET_NAMES_MAX),
  );
  return Promise.all(sets.map((set) => scene.direct.acquireAll(set, LONG)));
}

async function waitersOf(scene: Scene): Promise<number> {
  let count = 0;
  for await (const lock of scene.direct.list(scene.prefix, PATIENT)) count += lock.waiters;
  return count;
}

/** Half of the waiters want one lock, and each of the others wants a lock of its own. */
async function crowd(scene: Scene, abortable: boolean): Promise<void> {
  const client = await scene.connect();
  const checkBounds = (): void => {
    const { connectionsMax } = scene.traffic;
    assert.ok(connectionsMax <= CONNECTIONS_MAX, `the client had ${connectionsMax} connections`);
    const threads = abortable ? readdirSync(`/proc/${client.pid}/task`).length : 0;
    assert.ok(threads <= THREADS_MAX, `the client has ${threads} threads`);
  };
  // A run in real time is slow anyway, so there each half has the full number.
  const waiters = scene.isRealTime ? 2 * WAITERS : WAITERS;
  const own = Array.from({ length: waiters / 2 }, (_, at) => `${scene.name}-${at}`);
  const [rival, [firstSet]] = await Promise.all([scene.rival(), takeAll(scene, own)]);
  await scene.acquire(client, { abortable }, `${scene.name}-long`);
  const held = await scene.acquire(
    client,
    { abortable, ttl_ms: scene.shortMs },
    `${scene.name}-short`,
  );
  const wait = (name: string, at: number) =>
    scene.request(client, { names: [name], wait_ms: LONG_MS, metadata: `${at}`, abortable });
  const onOne = own.map((_, at) => wait(scene.name, at));
  const onMany = own.map(wait);
  const isCrowded = () => scene.traffic.connectionsMax > CONNECTIONS_MAX;
  const sent = () => new Set(scene.traffic.of('acquire').map(({ key }) => key)).size;
  const isQueued = async () => sent() >= waiters && (await waitersOf(scene)) === waiters;
  await waitFor('all to queue', () => isCrowded() || isQueued(), 2 * PATIENCE_MS);
  checkBounds();
  const isBatched = scene.traffic.calls.some((call) => call.isBatched);
  assert.ok(isBatched || !scene.subject.features.includes('batches'), 'no batch was sent');
  await scene.caughtUp(client);
  await scene.renewed(held);

  const { queue } = await scene.lock();
  await rival.release(PATIENT);
  for (const { metadata } of queue.slice(0, SERVED)) {
    const grant = await scene.granted(client, onOne[Number(Buffer.from(metadata!))]!);
    assert.ok(await scene.claim(grant), 'the first in the queue does not hold the lock');
    await scene.release(grant);
  }
  await firstSet!.release(PATIENT);
  for (const [at, request] of onMany.slice(0, SET_NAMES_MAX).entries()) {
    await scene.granted(client, request, own[at]);
  }
  assert.ok(await scene.claim(held), 'the lease was lost');
  checkBounds();
  await client.call('close', { release_all: true }).catch(orNull);
}

export const CROWDS: readonly Scenario[] = [
  {
    id: 'many-aborts',
    rule: 'waits that are aborted together are cancelled together, and leave no lease',
    async run(scene) {
      const client = await scene.connect();
      const rival = await scene.rival();
      const fields = { wait_ms: LONG_MS, abortable: true };
      const waits = Array.from({ length: ABORTS }, () => scene.request(client, fields));
      await scene.queued(ABORTS);
      let replies = scene.traffic.hold('reply', 'cancel');
      await abortAll(client, waits);
      await rival.release(PATIENT);
      for (let rounds = 0; ; rounds += 1) {
        await scene.until('a cancel', (lock) => replies.calls.length > 0 || lock.waiters === 0);
        await delay(ROUND_MS);
        const { waiters } = await scene.lock();
        if (waiters === 0) break;
        assert.ok(rounds < ROUNDS_MAX, `${waiters} waits are left after ${rounds} round trips`);
        replies.open();
        replies = scene.traffic.hold('reply', 'cancel');
      }
      replies.open();
      await scene.free();
    },
  },
  {
    id: 'many-waiters',
    rule: '1,000 waiters share 16 connections, are served in order, and cost no lease',
    passesTime: true,
    isExclusive: true,
    run: (scene) => crowd(scene, false),
  },
  {
    id: 'many-tasks',
    rule: 'so do 1,000 asynchronous tasks, which also share a few threads',
    passesTime: true,
    isExclusive: true,
    async run(scene) {
      scene.needs('tasks');
      await crowd(scene, true);
    },
  },
];
