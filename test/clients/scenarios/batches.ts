/** Overlapping calls that a client sends together. Each must fare as it would have alone. */
import assert from 'node:assert/strict';
import { waitFor } from '../../cluster/harness/wait-for.js';
import type { Adapter, Operation } from '../adapter.js';
import type { Call } from '../relay/traffic.js';
import { PATIENCE_MS, type Scenario, type Scene } from '../scene.js';
import { abortAll } from './crowds.js';

/** More than a client has connections, so that calls queue while the relay delays the first. */
const CALLS = 40;

interface Overlap {
  readonly client: Adapter;
  readonly names: readonly string[];
  readonly requests: readonly Operation[];
}

/** Starts acquires of free locks, and resolves when the relay has seen a batch. */
async function overlap(scene: Scene): Promise<Overlap> {
  scene.needs('batches');
  const client = await scene.connect();
  await scene.acquire(client);
  const gate = scene.traffic.holdAll(
    (call, stage) => stage === 'request' && call.kind === 'acquire' && !call.isBatched,
  );
  const names = Array.from({ length: CALLS }, (_, at) => `${scene.name}-${at}`);
  const requests = names.map((name) => scene.request(client, { names: [name], abortable: true }));
  await waitFor('a batch', () => batchedOf(scene).length > 0, PATIENCE_MS);
  gate.open();
  return { client, names, requests };
}

function batchedOf(scene: Scene): Call[] {
  return scene.traffic.of('acquire').filter(({ isBatched }) => isBatched);
}

/** Every call gets its own lock with one request id, and frees it again. */
async function checkServed(scene: Scene, { client, names, requests }: Overlap): Promise<void> {
  const grants = await Promise.all(
    requests.map((each, at) => scene.granted(client, each, names[at])),
  );
  for (const grant of grants) assert.ok(await scene.claim(grant), `${grant.name} is not held`);
  const keys = new Set(scene.traffic.of('acquire').map(({ key }) => key));
  assert.ok(keys.size <= CALLS + 1, 'a retry has another request id');
  await Promise.all(grants.map((grant) => scene.release(grant)));
  for (const { name } of grants) await scene.free(name);
}

export const BATCHES: readonly Scenario[] = [
  {
    id: 'batch-lost',
    rule: 'after a batch has lost its reply, each call gets its own grant with the same id',
    async run(scene) {
      scene.traffic.faults.add((stage, call) =>
        stage !== 'request' && call.isBatched ? 'drop' : 'pass',
      );
      await checkServed(scene, await overlap(scene));
    },
  },
  {
    id: 'batch-aborted',
    rule: 'calls that are aborted in a batch leave no lease, and end none of the others',
    async run(scene) {
      const replies = scene.traffic.holdAll(
        ({ kind }, stage) =>
          stage !== 'request' && kind === 'acquire' && batchedOf(scene).length > 0,
      );
      const { client, names, requests } = await overlap(scene);
      const isAborted = (_: unknown, at: number): boolean => at % 2 === 0;
      const isKept = (_: unknown, at: number): boolean => at % 2 === 1;
      await abortAll(client, requests.filter(isAborted));
      replies.open();
      await checkServed(scene, {
        client,
        names: names.filter(isKept),
        requests: requests.filter(isKept),
      });
      for (const name of names.filter(isAborted)) await scene.free(name);
    },
  },
  {
    id: 'batch-unknown',
    rule: 'behind a proxy that refuses batches, every call goes alone',
    async run(scene) {
      scene.traffic.refusesBatches = true;
      await checkServed(scene, await overlap(scene));
    },
  },
];
