/** Watches and elections. */
import assert from 'node:assert/strict';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { orNull } from '../adapter.js';
import type { Gate } from '../relay/traffic.js';
import { LONG_MS, PATIENT, type Scenario, type Scene } from '../scene.js';

/** Resolves with the function by which a new leader changes its value. */
async function lead(scene: Scene) {
  scene.needs('proclaims');
  const client = await scene.connect();
  const terms = { name: scene.name, value: 'first', ttl_ms: LONG_MS, wait_ms: 0 };
  const { lease } = await scene.granted(client, client.start('elect', terms));
  return (value: string) => client.call('proclaim', { lease, value });
}

async function proclaimed(scene: Scene): Promise<string> {
  return Buffer.from((await scene.lock()).holder?.metadata ?? []).toString();
}

export const STREAMS: readonly Scenario[] = [
  {
    id: 'watch',
    rule: 'a watch delivers each event once and in order across broken connections',
    async run(scene) {
      const client = await scene.connect();
      const revision = (await scene.lock()).stateRevision + 1;
      const { items } = client.start('watch', { name: scene.name, revision });
      const expected: string[] = [];
      for (let round = 0; round < 4; round += 1) {
        const gate = scene.traffic.hold('reply', 'watch');
        const rival = await scene.rival();
        await rival.release(PATIENT);
        expected.push(`granted ${rival.token}`, `ended ${rival.token}`);
        await scene.reached(gate);
        gate.open(round % 2 === 0 ? 'pass' : 'drop');
        await waitFor('the events', () => items.length >= expected.length);
      }
      assert.deepEqual(
        items.map(({ type, token }) => `${type} ${token}`),
        expected,
      );
    },
  },
  {
    id: 'election',
    rule: 'candidates lead in turn, and an observer follows them across a broken connection',
    async run(scene) {
      const client = await scene.connect();
      const { name } = scene;
      const campaign = (value: string) =>
        client.start('elect', { name, value, ttl_ms: LONG_MS, wait_ms: LONG_MS });
      const first = await scene.granted(client, campaign('first'));
      const { items } = client.start('observe', { name });
      const sees = async (token: number, value: string) => {
        await waitFor(`the leader "${value}"`, () => items.at(-1)?.token === token);
        assert.equal(items.at(-1)?.value, value);
      };
      await sees(first.token, 'first');
      const candidate = campaign('second');
      await scene.queued();
      scene.traffic.dropNext('reply', 'watch');
      await scene.release(first);
      const second = await scene.granted(client, candidate);
      await sees(second.token, 'second');
      await scene.release(second);
      await sees(0, '');
    },
  },
  {
    id: 'proclaim',
    rule: 'a leader changes its value',
    async run(scene) {
      const proclaim = await lead(scene);
      await proclaim('new');
      assert.equal(await proclaimed(scene), 'new');
    },
  },
  {
    id: 'late-proclaim',
    rule: 'a late copy of a proclaim does not undo a later one',
    async run(scene) {
      const proclaim = await lead(scene);
      const gate: Gate = scene.traffic.holdAll(
        ({ kind }, stage) => kind === 'renew' && stage === 'request' && gate.calls.length === 0,
      );
      const first = proclaim('old').catch(orNull);
      await scene.reached(gate);
      await proclaim('new');
      gate.open();
      const [late] = gate.calls;
      await waitFor('the late copy', () => late!.isAnswered || late!.connection?.destroyed);
      await first;
      assert.equal(await proclaimed(scene), 'new', 'the earlier value has come back');
    },
  },
];
