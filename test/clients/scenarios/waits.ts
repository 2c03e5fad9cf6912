/** Waits at nodes that fall silent or lose a connection. */

import assert from 'node:assert/strict';
import { waitFor } from '../../cluster/harness/wait-for.js';
import type { Adapter } from '../adapter.js';
import {
  BRIEF_MS,
  LONG_MS,
  NotApplicable,
  PATIENCE_MS,
  PATIENT,
  type Scenario,
  type Scene,
} from '../scene.js';

function needsHttp(scene: Scene): void {
  if (scene.subject.protocol === 'http') return;
  throw new NotApplicable('in the binary protocol only the leader serves an acquire');
}

/** Queues the client behind one rival and ahead of another. */
async function queueBetween(scene: Scene, client: Adapter, name: string) {
  const ahead = await scene.rival(name);
  const request = scene.request(client, { names: [name], wait_ms: LONG_MS });
  await scene.queued(1, name);
  scene.rival(name).catch(() => undefined);
  await scene.queued(2, name);
  /** The rival behind never releases, so a client that lost its place would wait for ever. */
  const served = async (): Promise<void> => {
    assert.ok(await scene.claim(await scene.granted(client, request, name)));
    assert.equal((await scene.lock(name)).waiters, 1);
  };
  return { ahead, served };
}

export const WAITS: readonly Scenario[] = [
  {
    id: 'silent-wait',
    rule: 'a wait at a node that falls silent keeps its place, and gets a grant that was lost',
    async run(scene) {
      needsHttp(scene);
      const { traffic } = scene;
      const client = await scene.connect();
      const granted = await queueBetween(scene, client, `${scene.name}-granted`);
      const waiting = await queueBetween(scene, client, scene.name);
      // A client that opens no stream waits on the acquire itself.
      const streaming = waitFor('a stream', () => traffic.answered('results').at(-1), BRIEF_MS);
      const silent = (await streaming.catch(() => traffic.of('acquire').at(-1)!)).nodeId;
      traffic.faults.add((_, { nodeId }) =>
        nodeId === silent ? new Promise(() => undefined) : 'pass',
      );
      await granted.ahead.release(PATIENT);
      await granted.served();
      await waiting.ahead.release(PATIENT);
      await waiting.served();
    },
  },
  {
    id: 'silent-acquire',
    rule: 'an acquire that may wait leaves a silent node as soon as a try does',
    async run(scene) {
      needsHttp(scene);
      const client = await scene.connect();
      await scene.acquire(client, {}, `${scene.name}-first`);
      const gate = scene.traffic.hold('request', 'acquire');
      const request = scene.request(client, { wait_ms: LONG_MS });
      await scene.reached(gate);
      // The try is the clock: it starts later, and gives up on two nodes in turn.
      scene.request(client, { names: [`${scene.name}-try`] });
      const { key } = gate.calls[0]!;
      const tries = () => gate.calls.filter((call) => call.key !== key).length;
      const nodes = () =>
        new Set(gate.calls.filter((call) => call.key === key).map(({ nodeId }) => nodeId));
      await waitFor(
        'another node to be asked',
        () => tries() >= 3 || nodes().size > 1,
        PATIENCE_MS,
      );
      assert.ok(nodes().size > 1, 'it is still at the first node when a try has left two');
      gate.open();
      assert.ok(await scene.claim(await scene.granted(client, request)));
    },
  },
  {
    id: 'broken-wait',
    rule: 'a wait whose connection breaks at the grant gets it, and other waits keep their place',
    async run(scene) {
      const client = await scene.connect();
      const granted = await queueBetween(scene, client, `${scene.name}-granted`);
      const waiting = await queueBetween(scene, client, scene.name);
      const replies = scene.traffic.hold('reply', 'acquire');
      await granted.ahead.release(PATIENT);
      await scene.reached(replies);
      replies.open('drop');
      await granted.served();
      await waiting.ahead.release(PATIENT);
      await waiting.served();
    },
  },
];
