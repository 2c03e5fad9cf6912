/**
 * Every guard against its real server: first fifty raw writers race on one condition, then the
 * conformance suite and what is particular to the store, then the case of record with a real
 * cluster and a real process, in both forms; last the documentation's examples.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Test } from 'tap';
import { Cluster } from '../cluster/harness/cluster.js';
import { barrierCases, commandCases, plainCommandCases } from './commands.js';
import { conform } from './conformance.js';
import { exampleCases } from './examples.js';
import { PLANTED } from './planted.js';
import type { Kind, Resource } from './resource.js';
import { startResource } from './resources/open.js';
import { SPECIAL_CASES } from './special-cases.js';
import { faultsOf, tellOfDelay, tellOfPause } from './timeline.js';

const RACERS = 50;
/** Short, to keep `npm test` fast; the long runs take the defaults. */
const TTL_MS = 600;

/** Starts these stores and declares their tests. Resolves with the stores that have started. */
export async function testStores(t: Test, kinds: readonly Kind[]): Promise<Resource[]> {
  const scratch = mkdtempSync(path.join(tmpdir(), 'holdfast-guards-'));

  function directoryOf(kind: Kind): string {
    const directory = path.join(scratch, kind);
    mkdirSync(directory);
    return directory;
  }

  const starting = kinds.map((kind) => startResource(kind, directoryOf(kind)));
  const started = await Promise.allSettled(starting);

  const resources = started.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : []));

  t.teardown(async () => {
    for (const resource of resources) await resource.close();
    rmSync(scratch, { recursive: true, force: true });
  });

  for (const [at, kind] of kinds.entries()) {
    t.test(kind, async (t) => {
      // A server that is missing or does not start fails here, with its own words.
      const resource: Resource = await (starting[at] as Promise<Resource>);
      t.comment(`${kind}: ${resource.server}`);
      const winners = await resource.race(RACERS);
      t.ok(winners.length > 0 && winners.every((each) => each === 1), `winners: ${winners}`);
      await conform(t, resource);
      await SPECIAL_CASES[kind](t, resource);
      await commandCases(t, resource);
      const planted = PLANTED[kind];
      if (planted === undefined) return;
      await t.test('planted faults are seen', (t) => planted(t, resource));
    });
  }

  t.test('guard commands without a store', (t) => plainCommandCases(t, scratch));

  t.test('a holder that was stopped past its TTL, and a write that was held', async (t) => {
    const cluster = await Cluster.start({ test: t, nodes: 3, settings: { leaseTtlMsLeast: 100 } });
    const plan = { endpoints: cluster.endpoints, ttlMs: TTL_MS, pauseMs: 1.5 * TTL_MS };
    const timelines = resources.flatMap((resource) => {
      const { kind } = resource.place;
      return [
        { name: `${kind}: stopped`, record: tellOfPause(resource, plan) },
        { name: `${kind}: held in the network`, record: tellOfDelay(resource, plan) },
      ];
    });
    await Promise.allSettled(timelines.map(({ record }) => record));
    for (const { name, record } of timelines) t.same(faultsOf(await record), [], name);
    await t.test('guard raise asks the cluster for the barrier', async (t) => {
      for (const resource of resources) await barrierCases(t, resource, cluster.endpoints);
    });
    await t.test('the examples of the documentation', (t) =>
      exampleCases(t, resources, cluster.endpoints),
    );
  });
  return resources;
}
