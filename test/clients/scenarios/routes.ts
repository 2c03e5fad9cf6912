/** A leader that falls silent, is only slow, or can be reached only through a follower. */
import assert from 'node:assert/strict';
import { Hopeless, waitFor } from '../../cluster/harness/wait-for.js';
import type { Adapter } from '../adapter.js';
import type { Call } from '../relay/traffic.js';
import {
  LONG_MS,
  NotApplicable,
  PATIENCE_MS,
  PATIENT,
  type Scenario,
  type Scene,
} from '../scene.js';

/** A client leaves a silent leader that nobody has replaced after about five seconds. */
const BACKSTOP_MS_MIN = 4_000;
/** During so many questions to followers, a client also tries other routes. */
const POLLS = 20;

function needsBinary(scene: Scene): void {
  if (scene.subject.protocol === 'binary') return;
  throw new NotApplicable('over HTTP a client has no single connection to the leader');
}

/**
 * Gives the client a lease, a watch, and a wait between two rivals. The returned function checks
 * that all three go on. It makes the client send nothing that could reveal a fault sooner.
 */
async function occupy(scene: Scene, client: Adapter): Promise<() => Promise<void>> {
  const kept = await scene.acquire(client, {}, `${scene.name}-kept`);
  const ahead = await scene.rival();
  const revision = (await scene.lock()).stateRevision + 1;
  const { items } = client.start('watch', { name: scene.name, revision });
  const waiting = scene.request(client, { wait_ms: LONG_MS });
  await scene.queued(1);
  scene.rival().catch(() => undefined);
  await waitFor('both waits to be watched', () => items.length >= 2, PATIENCE_MS);
  return async () => {
    await ahead.release(PATIENT);
    await waitFor('the wait to end', () => waiting.hasEnded, PATIENCE_MS);
    assert.ok(await scene.claim(await scene.granted(client, waiting)), 'the wait was lost');
    await waitFor('the events', () => items.length >= 4, PATIENCE_MS);
    const types = items.map(({ type }) => type);
    assert.deepEqual(types, ['queued', 'queued', 'ended', 'granted']);
    assert.ok(await scene.claim(kept), 'the lease was lost');
  };
}

/** Takes and releases a lock, and returns the request that was granted. */
async function lockOnce(scene: Scene, client: Adapter): Promise<Call> {
  await scene.release(await scene.acquire(client, {}, `${scene.name}-once`));
  return scene.traffic.answered('acquire').at(-1)!;
}

async function untilDirect(scene: Scene, client: Adapter, leader: number): Promise<void> {
  const isDirect = () =>
    lockOnce(scene, client).then(
      ({ nodeId }) => nodeId === leader,
      (error: Error) => Promise.reject(new Hopeless(error.message)),
    );
  await waitFor('a request that goes straight to the leader', isDirect, PATIENCE_MS);
}

export const ROUTES: readonly Scenario[] = [
  {
    id: 'lost-route',
    rule: 'a lease, a wait and a watch outlast the route to the leader, which is later used again',
    async run(scene) {
      const leader = await scene.shards.main.leader();
      const client = await scene.connect();
      await untilDirect(scene, client, leader);
      const goesOn = await occupy(scene, client);
      const silence = scene.traffic.holdAll(({ nodeId }) => nodeId === leader);
      await goesOn();
      await lockOnce(scene, client);
      silence.open('drop');
      await untilDirect(scene, client, leader);
    },
  },
  {
    id: 'silent-follower',
    rule: 'a client that cannot reach the leader goes from a silent follower to another one',
    async run(scene) {
      const leader = await scene.shards.main.leader();
      scene.traffic.holdAll(({ nodeId }) => nodeId === leader);
      const client = await scene.connect();
      const goesOn = await occupy(scene, client);
      const used = await lockOnce(scene, client);
      scene.traffic.holdAll(({ nodeId }) => nodeId === used.nodeId);
      await Promise.all([lockOnce(scene, client), goesOn()]);
    },
  },
  {
    id: 'slow-leader',
    rule: 'a client asks followers about a late answer, and stays while the leader is the same',
    async run(scene) {
      needsBinary(scene);
      const { traffic } = scene;
      const leader = await scene.shards.main.leader();
      const client = await scene.connect();
      await untilDirect(scene, client, leader);
      // The client hears from the leader after this time, so its silence is never longer.
      const sinceMs = scene.nowMs();
      const { connection } = await lockOnce(scene, client);
      const own = traffic.holdAll((call) => call.connection === connection);
      traffic.holdAll(
        (call) =>
          call.connection !== connection && (call.nodeId === leader || call.kind === 'relay'),
      );
      const request = scene.request(client);
      const polls = traffic.of('members').length + POLLS;
      const hasLeft = () => connection!.destroyed;
      const hasAsked = () => traffic.of('members').length >= polls;
      await waitFor('questions to the followers', () => hasLeft() || hasAsked(), PATIENCE_MS);
      own.open();
      await waitFor('the grant', () => hasLeft() || request.hasEnded, PATIENCE_MS);
      const silentMs = Math.round(scene.nowMs() - sinceMs);
      if (hasLeft()) assert.ok(silentMs >= BACKSTOP_MS_MIN, `it has left within ${silentMs} ms`);
      else assert.ok(await scene.claim(await scene.granted(client, request)));
    },
  },
  {
    id: 'frozen-leader',
    rule: 'a call, a lease, a wait and a watch go on when a silent leader is replaced',
    isExclusive: true,
    async run(scene) {
      const cluster = scene.shards.main;
      const leader = await cluster.leader();
      const client = await scene.connect();
      const goesOn = await occupy(scene, client);
      await cluster.stop(leader);
      try {
        await Promise.all([lockOnce(scene, client), goesOn()]);
      } finally {
        await cluster.cont(leader);
        await cluster.settled();
      }
    },
  },
  {
    id: 'only-a-follower',
    rule: 'a client that reaches one follower gets and renews locks, also under the next leader',
    isExclusive: true,
    passesTime: true,
    async run(scene) {
      const cluster = scene.shards.main;
      const leader = await cluster.leader();
      const [follower, next] = cluster.nodeIds.filter((nodeId) => nodeId !== leader);
      await scene.reroute((own, nodeId) => (nodeId === follower ? own : null));
      const client = await scene.connect();
      const short = await scene.acquire(client, { ttl_ms: scene.shortMs }, `${scene.name}-short`);
      await scene.renewed(short);
      const goesOn = await occupy(scene, client);
      await scene.shards.json('transfer', `${next}`, '--timeout', '60s');
      await goesOn();
      assert.ok(await scene.claim(short), 'the renewed lease was lost');
    },
  },
];
