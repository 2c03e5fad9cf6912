/** Waits, elections and streams without a limit, when their cluster is down or was replaced. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import type { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import type { Sharded } from '../../cluster/shards/sharded.js';
import type { Adapter, Operation } from '../adapter.js';
import { endpointsOf } from '../relay/relays.js';
import { LONG_MS, PATIENCE_MS, PATIENT, type Scenario, type Scene } from '../scene.js';

const UNLIMITED = { wait_ms: 0, forever: true };
const WAITERS = 50;
const WARNINGS_PER_MINUTE_MAX = 5;
const OTHER_CLUSTER = /(other|is of|is of the|client's) cluster/i;
const strangers = new WeakMap<Sharded, Promise<Cluster>>();

/** The endpoint of a node of another cluster. */
async function strangerOf({ shards, subject }: Scene): Promise<string> {
  if (!strangers.has(shards)) strangers.set(shards, shards.startAnother({ nodes: 1 }));
  return endpointsOf(subject.protocol, await strangers.get(shards)!)[0]!;
}

/** It is below PATIENCE_MS, so a client that misses a skip still reaches it in real time. */
function timeoutOf(scene: Scene): number {
  return Math.min(scene.shortDeadlineMs, 30_000);
}

/** Waits for what a client owes after a call timeout. The skips only shorten that wait. */
async function afterTimeout(scene: Scene, owed: [what: string, isSo: () => boolean][]) {
  const done = Promise.all(owed.map(([what, isSo]) => waitFor(what, isSo, PATIENCE_MS)));
  for (let skips = 0; skips < 8 && !scene.isRealTime; skips += 1) {
    if (await Promise.race([done, delay(500)])) return;
    // A whole timeout would end a call before the attempt at which it warns.
    await scene.pass(0.55 * timeoutOf(scene));
  }
  await done;
}

/** Returns a test of whether each of these relays has been tried several times from now on. */
function revisits({ traffic }: Scene, nodeIds: readonly number[], callers = 1): () => boolean {
  const from = traffic.calls.length;
  return () =>
    nodeIds.every(
      (id) => traffic.calls.slice(from).filter((call) => call.nodeId === id).length > 3 * callers,
    );
}

async function startStream(scene: Scene, client: Adapter, op: string): Promise<Operation> {
  const stream = client.start(op, {
    name: scene.name,
    revision: (await scene.lock()).holder!.token,
  });
  await waitFor(`the first item of ${op}`, () => stream.items.length > 0, PATIENCE_MS);
  return stream;
}

function stand(scene: Scene, client: Adapter): Operation {
  const op = scene.subject.features.includes('lead') ? 'lead' : 'elect';
  return client.start(op, { name: scene.name, value: 'v', ttl_ms: LONG_MS, ...UNLIMITED });
}

async function allRefused(scene: Scene, operations: Record<string, Operation>): Promise<void> {
  const haveEnded = () => Object.values(operations).every(({ hasEnded }) => hasEnded);
  // Over HTTP each call tries the endpoints for itself, and a skip must not cut that short.
  const callers = scene.subject.protocol === 'http' ? Object.keys(operations).length : 1;
  const hasTriedAll = revisits(scene, scene.shards.main.nodeIds, callers);
  await waitFor('attempts at every endpoint', () => haveEnded() || hasTriedAll(), PATIENCE_MS);
  const named = Object.entries(operations);
  await afterTimeout(
    scene,
    named.map(([what, each]) => [`the end of ${what}`, () => each.hasEnded]),
  );
  for (const [what, operation] of named) {
    const { code, field, message } = await operation.result.catch((error) => error);
    const how = `${what} ended with ${code}, field ${field}: ${message}`;
    assert.ok(code === 'BAD_REQUEST' && (field ?? 'endpoints') === 'endpoints', how);
  }
}

export const OUTAGES: readonly Scenario[] = [
  {
    id: 'replaced-cluster',
    rule: 'every call, wait, election and stream ends while all endpoints are of another cluster',
    passesTime: true,
    async run(scene) {
      scene.needs('standby');
      const [stranger, client, rival] = await Promise.all([
        strangerOf(scene),
        scene.connect({ deadline_ms: timeoutOf(scene) }),
        scene.rival(),
      ]);
      const begun = {
        'a queued wait': scene.request(client, UNLIMITED),
        'a queued abortable wait': scene.request(client, { ...UNLIMITED, abortable: true }),
        'a queued candidate': stand(scene, client),
        'a watch': await startStream(scene, client, 'watch'),
        'an observer': await startStream(scene, client, 'observe'),
      };
      await scene.queued(3);
      await scene.reroute(() => stranger);
      await allRefused(scene, begun);
      await allRefused(scene, {
        'a new wait': scene.request(client, UNLIMITED),
        'a new candidate': stand(scene, client),
        'a new observer': client.start('observe', { name: scene.name }),
        'a try': scene.request(client),
        'a read': client.start('get', { name: scene.name }),
      });
      await scene.reroute((own) => own);
      // The waits that have ended must not keep the lock.
      await rival.release(PATIENT);
      await scene.free();
      await scene.acquire(client);
    },
  },
  {
    id: 'outage-warnings',
    rule: 'a standby outlasts an outage and a foreign endpoint, and warns briefly of each cause',
    passesTime: true,
    async run(scene) {
      scene.needs('standby');
      scene.needs('warnings');
      const connect = () => scene.connect({ deadline_ms: timeoutOf(scene) });
      const [stranger, follower, rival, waiter, candidate, observer] = await Promise.all([
        strangerOf(scene),
        scene.shards.main.follower(),
        scene.rival(),
        connect(),
        connect(),
        connect(),
      ]);
      const logs = Object.entries({ waiter, candidate, observer }).map(([who, client]) => ({
        who,
        lines: client.start('warnings').items,
      }));
      const allWarn = (cause: RegExp) =>
        afterTimeout(
          scene,
          logs.map(({ who, lines }) => [
            `a warning of the ${who} that matches ${cause}`,
            () => lines.some(({ message }) => cause.test(message)),
          ]),
        );
      const shared = { ...UNLIMITED, mode: 'shared' };
      const waits = Array.from({ length: WAITERS }, () => scene.request(waiter, shared));
      await scene.queued(WAITERS);
      const stream = await startStream(scene, observer, 'observe');
      await candidate.call('get', { name: scene.name });
      const startMs = scene.nowMs();
      await scene.reroute(() => null);
      const standbys = [...waits, stream, stand(scene, candidate)];
      const outlast = async (): Promise<void> => {
        await allWarn(/refused/i);
        await scene.reroute((_, nodeId) => (nodeId === follower ? stranger : null));
        await allWarn(OTHER_CLUSTER);
        await scene.pass(timeoutOf(scene));
        await waitFor('further attempts', revisits(scene, [follower]), PATIENCE_MS);
        await scene.reroute((own, nodeId) => (nodeId === follower ? stranger : own));
        await scene.queued(WAITERS + 1);
      };
      const ended = Promise.race(standbys.map(({ result }) => result));
      await Promise.race([outlast(), ended.then(() => assert.fail('a standby has returned'))]);
      const linesMax = WARNINGS_PER_MINUTE_MAX * Math.ceil((scene.nowMs() - startMs) / 60_000);
      for (const { who, lines } of logs) {
        const text = lines.map(({ message }) => message).join('\n');
        assert.ok(lines.length <= linesMax, `the ${who} has flooded its log:\n${text}`);
      }
      const seen = stream.items.length;
      await rival.release(PATIENT);
      await waitFor('the observer to go on', () => stream.items.length > seen, PATIENCE_MS);
      const isServed = ({ hasEnded, items }: Operation) => hasEnded || items.length > 0;
      await waitFor(
        'a grant',
        () => waits.some(isServed) || isServed(standbys.at(-1)!),
        PATIENCE_MS,
      );
      await Promise.all(standbys.filter(({ hasEnded }) => hasEnded).map(({ result }) => result));
    },
  },
];
