/** Nodes that are dead or silent. */
import assert from 'node:assert/strict';
import { createServer } from 'node:net';
import { reservePorts } from '../../cluster/harness/ports.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { ClientError } from '../adapter.js';
import { endpointAt } from '../relay/relays.js';
import { LONG_MS, PATIENT, type Scenario, type Scene } from '../scene.js';

/** The error of the connect or else of the first acquire, since a client may connect lazily. */
export async function firstError(scene: Scene, fields: object): Promise<ClientError> {
  try {
    await scene.acquire(await scene.connect(fields));
  } catch (error) {
    if (error instanceof ClientError) return error;
    throw error;
  }
  assert.fail('the client got a lease');
}

export const FAILURES: readonly Scenario[] = [
  {
    id: 'silent-endpoint',
    rule: 'a node that accepts connections and never answers is passed over',
    async run(scene) {
      // Any node serves HTTP, so the client's first choice is silenced. Otherwise a follower is.
      const isHttp = scene.subject.protocol === 'http';
      let silent = isHttp ? undefined : await scene.shards.main.follower();
      scene.traffic.faults.add((_, { nodeId }) => {
        silent ??= nodeId;
        return nodeId === silent ? new Promise(() => undefined) : 'pass';
      });
      await scene.release(await scene.acquire(await scene.connect()));
    },
  },
  {
    id: 'unreachable',
    rule: 'the error for an unreachable cluster names the address and the cause',
    passesTime: true,
    async run(scene) {
      const [port = 0, witnessPort = 0] = await reservePorts(2);
      const endpoints = [port, witnessPort].map((each) => endpointAt(scene.subject.protocol, each));
      // A client that keeps coming back to the second endpoint has tried the first one too.
      let visits = 0;
      const witness = createServer((socket) => {
        visits += 1;
        socket.resetAndDestroy();
      }).listen(witnessPort, '127.0.0.1');
      const failed = firstError(scene, { endpoints, deadline_ms: scene.shortDeadlineMs });
      try {
        await Promise.race([failed, waitFor('several rounds of attempts', () => visits > 3)]);
        await scene.pass(scene.shortDeadlineMs);
        await failed;
      } finally {
        witness.close();
      }
      const { code, message } = await failed;
      assert.match(message, /refused/i);
      assert.ok(message.includes(`127.0.0.1:${port}`), message);
      assert.equal(code, 'NO_QUORUM');
    },
  },
  {
    id: 'failover',
    rule: 'a lease, a place in the queue, a watch and an unanswered acquire survive the leader',
    isExclusive: true,
    async run(scene) {
      const cluster = scene.shards.main;
      const client = await scene.connect();
      const kept = await scene.acquire(client, {}, `${scene.name}-kept`);
      const rival = await scene.rival();
      const revision = (await scene.lock()).stateRevision + 1;
      const { items } = client.start('watch', { name: scene.name, revision });
      const waiting = scene.request(client, { wait_ms: LONG_MS });
      await scene.queued();
      const name = `${scene.name}-unanswered`;
      const replies = scene.traffic.hold('reply', 'acquire');
      const unanswered = scene.request(client, { names: [name] });
      await scene.until('the grant', (lock) => lock.holderCount === 1, name);
      const leader = await cluster.leader();
      await cluster.kill(leader);
      try {
        replies.open('drop');
        assert.ok(await scene.claim(await scene.granted(client, unanswered, name)));
        await rival.release(PATIENT);
        assert.ok(await scene.claim(await scene.granted(client, waiting)));
        assert.ok(await scene.claim(kept));
        await waitFor('the events', () => items.length >= 3);
        assert.deepEqual(
          items.map(({ type }) => type),
          ['queued', 'ended', 'granted'],
        );
      } finally {
        await cluster.restart(leader);
      }
    },
  },
];
