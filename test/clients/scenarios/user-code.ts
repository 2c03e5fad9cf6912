/** Callbacks and sources of credentials that never return. */
import { execFileSync } from 'node:child_process';
import { renameSync } from 'node:fs';
import { waitFor } from '../../cluster/harness/wait-for.js';
import type { Operation } from '../adapter.js';
import { type Grant, PATIENCE_MS, type Scenario, type Scene } from '../scene.js';
import { createTenant } from '../tenant.js';

async function delivered(what: string, { items }: Operation, count: number): Promise<void> {
  await waitFor(what, () => items.length >= count, PATIENCE_MS);
}

/** Lets the leases fall due, and waits until each has been renewed. */
async function allRenewed(scene: Scene, grants: ReadonlyMap<string, Grant>): Promise<void> {
  const beyondMs = scene.nowMs() + scene.shortMs;
  await scene.passRenewal();
  for (const [what, grant] of grants) {
    const isRenewed = async () => (await scene.claim(grant)) > beyondMs;
    await waitFor(`a renewal while ${what} hangs`, isRenewed, PATIENCE_MS);
  }
}

export const USER_CODE: readonly Scenario[] = [
  {
    id: 'hung-callbacks',
    rule: 'a callback that never returns delays no renewal, and not the news of another loss',
    passesTime: true,
    async run(scene) {
      scene.needs('callbacks');
      const client = await scene.connect({ hung_hook: true });
      const kept = await scene.acquireShort(client);
      const terms = { name: `${scene.name}-led`, value: 'v', ttl_ms: scene.shortMs, wait_ms: 0 };
      const leader = scene.subject.features.includes('lead') && client.start('lead', terms);
      if (leader) await delivered('the work of the leader', leader, 1);
      const limits = { ttl_ms: scene.shortMs * 0.3, hold_ms_max: scene.shortMs * 0.3 };
      const brief = await scene.acquire(client, limits, `${scene.name}-brief`);
      const first = client.start('hang_on_lost', { lease: brief.lease });
      const second = client.start('hang_on_lost', { lease: kept.lease });
      for (const each of [first, second]) await delivered('a callback to be set', each, 1);
      const grants = new Map([['a callback', kept]]);
      await allRenewed(scene, grants);
      await delivered('the callback of the first loss', first, 2);
      await allRenewed(scene, grants);
      scene.traffic.hold('request', 'renew');
      await scene.pass(scene.shortMs);
      await delivered('the callback of the second loss', second, 2);
      if (leader) await delivered('the leader to be told of its loss', leader, 2);
    },
  },
  {
    id: 'hung-credentials',
    rule: 'while the source of the token hangs, the last token renews, also on a new connection',
    isSecured: true,
    isExclusive: true,
    passesTime: true,
    async run(scene) {
      scene.needs('token_function');
      const { withToken } = await createTenant(scene.shards, scene.direct, scene.prefix);
      const client = await scene.connect({ ...withToken, token_function: true });
      const grants = new Map([['the token function', await scene.acquireShort(client)]]);
      await client.call('hang_token');
      if (scene.subject.features.includes('threads')) {
        const reader = await scene.connect(withToken);
        const grant = await scene.acquire(reader, { ttl_ms: scene.shortMs }, `${scene.name}-2`);
        grants.set('the token file', grant);
        // A pipe without a writer blocks its reader, as a dead network file system does.
        execFileSync('mkfifo', [`${withToken.token_file}.new`]);
        renameSync(`${withToken.token_file}.new`, withToken.token_file);
      }
      const { main } = scene.shards;
      await main.kill(1);
      await main.restart(1);
      await main.leader();
      await allRenewed(scene, grants);
    },
  },
];
